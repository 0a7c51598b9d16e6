/** The operations behind the console's custody pages. Each simulated change is compared with the real one. */
import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import type { Reader, WhatIf } from '../../src/base/aws/shapes/lockholm.ts';
import { callUnchecked } from '../../src/cli/client/operator-client.ts';
import { isYes } from '../../src/custody-rules/levels.ts';
import type { CustodyInput, CustodyOperation, CustodyOutput } from '../../src/lockholm-api/index.ts';
import { s3Caller } from '../s3/s3-raw.ts';
import { anyCaller, policyOf, succeeded } from '../support/any-service.ts';
import { HsmUser } from '../support/cloudhsm.ts';
import { startHsmMachine, withHsmsAt } from '../support/hsm-machine.ts';
import { temporaryFolder } from '../support/temporary-folder.ts';
import { keyInStore, storeReaches } from './key-in-store.ts';
import { commandOnly, type RunningServer, startRunning } from './running.ts';

const RIVAL = '222222222222';
const SSE = 'x-amz-server-side-encryption';
const declared = [
  { fact: 'party', party: 'Example', kind: 'tenant', owner: 'tenant' },
  { fact: 'jurisdiction', party: 'Example', jurisdiction: 'DE' },
  { fact: 'root', party: 'Example', host: 'localhost' },
  { fact: 'provider', party: 'Example', host: 'localhost' },
].map((fact) => ({ ...fact, 'declared-by': 'A', 'declared-at': '2026-11-24' }));

const closing = new AsyncDisposableStack();
let server: RunningServer;
let plain = '';
let inStore = { arn: '', store: '' };
let rival = { credentials: { accessKeyId: '', secretAccessKey: '' } };

const call = async (action: string, input?: object) => succeeded(await anyCaller(server)(action, input));
const createKey = async (input = {}): Promise<string> =>
  JSON.parse(await call('kms:CreateKey', input)).KeyMetadata.Arn;
const custody = async <N extends CustodyOperation>(
  name: N,
  input: CustodyInput<N>,
): Promise<CustodyOutput<N>> => JSON.parse(await call(`lockholm:${name}`, input));
const answersOf = (readers: readonly Reader[]) =>
  Object.fromEntries(readers.map(({ Actor, Answer }) => [Actor, Answer]));
const answers = async (Subject: string, ...WhatIf: readonly WhatIf[]) =>
  answersOf((await custody('DescribeCustody', { Subject, WhatIf })).Readers);

before(async () => {
  const folder = await temporaryFolder();
  closing.defer(() => folder.remove());
  const machine = await startHsmMachine(join(folder.path, 'hsms'));
  closing.defer(async () => void (await machine.stop()));
  server = await startRunning([...commandOnly, ...declared], () => withHsmsAt(machine));
  closing.defer(() => server.stop());
  const user = new HsmUser(server);
  closing.defer(() => user.close());
  const { id, hsm } = await user.active();
  await user.join(id, hsm);
  inStore = await keyInStore(server, user, id, hsm);
  plain = await createKey();
  const { AccessKey } = await callUnchecked<{ AccessKey: Record<'AccessKeyId' | 'SecretAccessKey', string> }>(
    server.data,
    'CreateAccount',
    { Name: 'rival', AccountId: RIVAL },
  );
  rival = { credentials: { accessKeyId: AccessKey.AccessKeyId, secretAccessKey: AccessKey.SecretAccessKey } };
});
after(() => closing.disposeAsync());

test('simulated HSMs and a simulated disconnect get the answers of real ones', async () => {
  const connected = await answers(inStore.arn);
  assert.equal(connected.provider, 'Yes, until revoked');
  // The simulated cluster has a backup, which the real one does not have yet.
  const backedUp = { 'attacker-with-backup': 'Only through you' };
  assert.deepEqual(await answers(plain, 'own-hsms'), { ...connected, ...backedUp });
  const predicted = [
    await answers(inStore.arn, 'disconnected'),
    await answers(plain, 'own-hsms', 'disconnected'),
  ];
  assert.deepEqual(await answers(inStore.arn), connected, 'a question changes nothing');

  await call('kms:DisconnectCustomKeyStore', { CustomKeyStoreId: inStore.store });
  await storeReaches(server, inStore.store, 'DISCONNECTED');
  const real = await answers(inStore.arn);
  assert.equal(real.provider, 'Only through you');
  assert.deepEqual(predicted, [real, { ...real, ...backedUp }]);

  const { Parties, Options } = await custody('CompareEncryption', {});
  const expected = {
    'customer-managed-key': await answers(plain),
    'own-hsms': connected,
    'own-hsms-disconnected': real,
  };
  for (const [id, ofRealKey] of Object.entries(expected))
    assert.deepEqual(
      Options.find(({ Id }) => Id === id)?.Ratings.map(({ Answer }) => Answer),
      Parties.map(({ Actor }) => ofRealKey[Actor]),
      id,
    );
  assert.deepEqual(
    Options.map(({ MonthlyCents }) => MonthlyCents),
    [0, 100, 100, 100, 233_700, 100, 100, 0],
  );
});

test('an export gives the operator the key, even with the key store disconnected', async () => {
  assert.equal((await answers(inStore.arn, 'exported')).provider, 'Yes, permanently');
  const all = await answers(plain, 'own-hsms', 'disconnected', 'exported');
  assert.equal(all.provider, 'Yes, permanently');
});

test('a hypothetical answer says so, also when the change does not apply', async () => {
  const { code, stdout } = await server.custody('ask', 'operator', plain, '--what-if', 'disconnected');
  assert.equal(code, 3);
  assert.match(stdout, /^Yes, .*\n\nWhat if: Disconnecting changes nothing/);
  const moved = await server.custody('ask', 'operator', plain, '--what-if', 'own-hsms', 'disconnected');
  assert.match(moved.stdout, /^Only through you\. Once you reconnect.*Nobody kept an earlier copy/s);
});

test('a hypothetical answer begins with its level', async () => {
  const changes = [['own-hsms'], ['own-hsms', 'disconnected', 'exported', '--stopped']];
  for (const who of ['provider', 'US government', 'stolen-server'])
    for (const change of changes) {
      const { stdout } = await server.custody('ask', who, plain, '--what-if', ...change);
      assert.match(stdout, /^(?:Yes|No|Only through)/);
    }
});

test('a simulated key keeps the policy of the real one', async () => {
  const owner = plain.split(':')[4];
  const allow = (AWS?: string) => ({ Effect: 'Allow', Principal: { AWS }, Action: 'kms:*', Resource: '*' });
  const Subject = await createKey({ Policy: policyOf(allow(owner), allow(RIVAL)) });
  const { Level } = await custody('AskCustody', { Who: RIVAL, Subject, WhatIf: ['own-hsms'] });
  assert.equal(Level, 'until-revoked');
  const { Findings } = await custody('ListCustodyFindings', {});
  assert.deepEqual(
    [Findings[0]?.Title, Findings[0]?.Actor, Findings[0]?.Subjects],
    ['Shared with another jurisdiction', `account ${RIVAL}`, [Subject]],
  );
});

test('every listed actor can be asked about, and reaches the data in its diagram only if it can read', async () => {
  for (const Subject of [plain, inStore.arn])
    for (const { Actor: Who, Level } of (await custody('DescribeCustody', { Subject })).Readers) {
      const answer = await custody('AskCustody', { Who, Subject, WithDiagrams: true });
      assert.equal(answer.Level, Level, Who);
      const nodes = answer.Diagrams?.[0]?.Nodes ?? [];
      const known = new Set<string>();
      for (const { Id, Needs } of nodes) {
        assert.ok(new Set(Needs).isSubsetOf(known), `${Who}: ${Id}`);
        known.add(Id);
      }
      assert.equal(
        nodes.every(({ IsReached }) => IsReached),
        isYes(Level),
        Who,
      );
    }
});

test('a diagram shows the step that the advice removes', async () => {
  const { Diagrams } = await custody('AskCustody', {
    Who: 'attacker-with-disk',
    Subject: plain,
    WithDiagrams: true,
  });
  assert.deepEqual(
    Diagrams?.[0]?.Nodes.flatMap(({ Label, CutBy }) => (CutBy ? [Label, CutBy] : [])),
    ['Get the seal', 'Require two people to unseal the server'],
  );
});

test('a key’s dependents are the account’s own buckets and volumes', async () => {
  const KeyArn = await createKey();
  await call('kms:CreateAlias', { AliasName: 'alias/needed', TargetKeyId: KeyArn });
  await call('kms:CreateGrant', {
    KeyId: KeyArn,
    GranteePrincipal: `arn:aws:iam::${RIVAL}:root`,
    Operations: ['GenerateDataKey', 'Decrypt'],
  });
  const s3 = async (method: string, path: string, options = {}) =>
    succeeded(await s3Caller(server)(method, path, options));
  const headers = { [SSE]: 'aws:kms', [`${SSE}-aws-kms-key-id`]: KeyArn };
  for (const bucket of ['by-default', 'objects', 'unrelated', 'uploads']) await s3('PUT', `/${bucket}`);
  for (const name of ['a', 'b']) await s3('PUT', `/objects/${name}`, { body: 'x', headers });
  for (const bucket of ['objects', 'unrelated']) await s3('PUT', `/${bucket}/c`, { body: 'x' });
  await s3('POST', '/uploads/a?uploads', { headers });
  const body =
    '<ServerSideEncryptionConfiguration><Rule><ApplyServerSideEncryptionByDefault><SSEAlgorithm>aws:kms</SSEAlgorithm><KMSMasterKeyID>alias/needed</KMSMasterKeyID></ApplyServerSideEncryptionByDefault></Rule></ServerSideEncryptionConfiguration>';
  await s3('PUT', '/by-default?encryption', {
    body,
    headers: { 'content-md5': hash('md5', body, 'base64') },
  });
  await s3('PUT', '/rivals', rival);
  await s3('PUT', '/rivals/a', { ...rival, body: 'x', headers });
  await call('ec2:ModifyEbsDefaultKmsKeyId', { KmsKeyId: KeyArn });
  await call('ec2:CreateVolume', { AvailabilityZone: 'us-east-1a', Size: 1, Encrypted: true });

  const { Dependents, IsVolumeDefault, OtherAccounts } = await custody('ListKeyDependents', { KeyArn });
  const bucket = { Kind: 'bucket', Objects: 0, HasUploads: false, IsDefault: false };
  const volume = Dependents.at(-1)?.Name ?? '';
  assert.deepEqual(Dependents, [
    { ...bucket, Name: 'by-default', IsDefault: true },
    { ...bucket, Name: 'objects', Objects: 2 },
    { ...bucket, Name: 'uploads', HasUploads: true },
    { Kind: 'volume', Name: volume, IsAttached: false },
  ]);
  assert.deepEqual([IsVolumeDefault, OtherAccounts], [true, [RIVAL]]);
  for (const subject of ['s3://unrelated', volume])
    assert.equal((await answers(subject, 'own-hsms')).provider, 'Yes, until revoked', subject);

  const refusal = (action: string, input: object) => anyCaller(server)(action, input, rival).then(succeeded);
  await assert.rejects(
    refusal('lockholm:ListKeyDependents', { KeyArn }),
    /not the ARN of a key of your account/,
  );
  await assert.rejects(refusal('lockholm:DescribeCustody', { Subject: KeyArn }), /there is no key/);
});

test('subjects that cannot be evaluated for the account are listed as omitted', async () => {
  const page = succeeded(
    await anyCaller(server)('lockholm:ListCustodyFindings', { After: 'bucket:' }, rival),
  );
  assert.match(JSON.stringify(JSON.parse(page).Omitted), /s3:\/\/rivals.*a key of another account/);
  const moved = { Subject: 's3://rivals', WhatIf: ['own-hsms'] };
  await assert.rejects(
    anyCaller(server)('lockholm:DescribeCustody', moved, rival).then(succeeded),
    /a key of another account/,
  );
});

for (const owner of ['Contractor', 'tenant'])
  test(`own HSMs do not keep out a government that can order their administrator (${owner})`, async (t) => {
    const abroad = [
      { fact: 'party', party: 'Contractor', kind: 'hsm-administrator', owner },
      { fact: 'jurisdiction', party: 'Contractor', jurisdiction: 'US' },
    ].map((fact) => ({ ...fact, 'declared-by': 'A', 'declared-at': '2026-11-24' }));
    const other = await startRunning([...commandOnly, ...declared, ...abroad]);
    t.after(() => other.stop());
    const key = JSON.parse(succeeded(await anyCaller(other)('kms:CreateKey', {}))).KeyMetadata.Arn;
    const level = async (who: string): Promise<string> =>
      JSON.parse(
        (await other.custody('ask', who, key, '--json', '--what-if', 'own-hsms', 'disconnected')).stdout,
      ).Level;
    assert.deepEqual(
      [await level('provider'), await level('US government')],
      ['only-through', 'until-revoked'],
    );
  });
