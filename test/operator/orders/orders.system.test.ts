import assert from 'node:assert/strict';
import { hash, randomBytes } from 'node:crypto';
import { appendFileSync, mkdirSync, readdirSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { after, test } from 'node:test';
import { databasePath, orderArchivePath } from '../../../src/base/files/data-files.ts';
import { FIRST_ACCOUNT } from '../../../src/base/ids.ts';
import { MIB } from '../../../src/base/lru-cache.ts';
import { callUnchecked } from '../../../src/cli/client/operator-client.ts';
import { describeOrder } from '../../../src/cli/commands/orders/show.ts';
import { wrapForImport } from '../../../tools/tour/tenant/importing.ts';
import { pathTo } from '../../s3/s3-raw.ts';
import { policyOf } from '../../support/any-service.ts';
import { lockholm } from '../../support/command-line.ts';
import { approvedRequest, establishCustodians, runApproved, runFile } from '../../support/custodians.ts';
import { waitFor } from '../../support/polling.ts';
import { requirePrograms } from '../../support/programs.ts';
import { allowOnDemandBackups, startServer } from '../../support/server.ts';
import { eventBytes, readFiles } from '../../system/chaos/files.ts';
import { eventsOf } from '../custodians/tenant.ts';
import { openStage, underKey } from './stage.ts';

allowOnDemandBackups();

await requirePrograms('age', 'tar');

const stage = await openStage();
after(stage.close);
const { data, s3, call, open, produce, results, newKey } = stage;
const { AccessKey: created } = await callUnchecked<{
  AccessKey: Record<'AccessKeyId' | 'SecretAccessKey', string>;
}>(data, 'CreateAccount', {
  Name: 'other',
});
const asOther = {
  credentials: { accessKeyId: created.AccessKeyId, secretAccessKey: created.SecretAccessKey },
};
const key = await newKey();
await s3('PUT', '/mail');

const files = (): readonly string[] =>
  readdirSync(data, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath, entry.name));

/** Returns a key, and functions that import and delete its material. */
async function importedKey() {
  const KeyId = await newKey({ Origin: 'EXTERNAL' });
  const material = randomBytes(32);
  const algorithm = 'RSAES_OAEP_SHA_256' as const;
  const load = async () => {
    const wanted = { KeyId, WrappingAlgorithm: algorithm, WrappingKeySpec: 'RSA_2048' };
    const { PublicKey, ImportToken } = await call('kms:GetParametersForImport', wanted);
    const wrapping = { algorithm, publicKey: Buffer.from(PublicKey, 'base64'), token: ImportToken };
    const EncryptedKeyMaterial = wrapForImport(wrapping, material).toString('base64');
    await call('kms:ImportKeyMaterial', {
      KeyId,
      ImportToken,
      EncryptedKeyMaterial,
      ExpirationModel: 'KEY_MATERIAL_DOES_NOT_EXPIRE',
    });
  };
  await load();
  return { KeyId, load, destroy: () => call('kms:DeleteImportedKeyMaterial', { KeyId }) };
}

test('a server without custodians takes no orders', async (t) => {
  t.after(() => establishCustodians(data));
  await assert.rejects(open(['s3://mail']), /discloses nothing/);
});

test('bad terms are refused with their reason', async () => {
  await s3('PUT', '/theirs', asOther);
  for (const scope of ['s3://theirs', 's3://missing', 'mail', await newKey({}, asOther)])
    await assert.rejects(open([scope]), /Account 0+ has no /);
  await assert.rejects(open([]), /Name what the order covers/);
  for (const [more, reason] of [
    [{ Recipient: 'age1nothing' }, /age-keygen/],
    [{ AccountId: '123456789012' }, /no account/],
    [{ Authority: 'two\nlines' }, /pattern/],
    [{ NoticeDate: '2999-01-01' }, /delayed by 0 days/],
    [{ NoticeDate: '2001-01-01' }, /must be after/],
    [{ NoticeDate: '2999-02-30' }, /Give the date/],
    [{ Ciphertexts: [{ KeyId: key, CiphertextBlob: 'AAAA' }] }, /malformed/],
    [
      {
        Ciphertexts: [
          { KeyId: `${key}. No`, CiphertextBlob: 'AAAA', EncryptionAlgorithm: 'RSAES_OAEP_SHA_1' },
        ],
      },
      /malformed/,
    ],
  ] as const)
    await assert.rejects(open(['s3://mail'], more), reason);
});

test('an order needs approval, and a rejection voids the approval', async () => {
  const order = await open(['s3://mail']);
  await assert.rejects(callUnchecked(data, 'ProduceOrder', order), /cannot do this alone/);
  const request = await approvedRequest(data, 'ProduceOrder', order);
  await callUnchecked(data, 'RejectOrder', { ...order, Reason: 'too wide' });
  await assert.rejects(runFile(data, request), /already rejected/);
});

test('an order yields every version in its scope, whatever the policies and the key state', async () => {
  const locked = await newKey();
  await s3('PUT', '/versions');
  await s3('PUT', '/versions/in/a', { body: 'first' });
  const versioning = '<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>';
  await s3('PUT', '/versions?versioning', { body: versioning });
  await s3('PUT', '/versions/in/a', { body: 'second', headers: underKey(locked) });
  await s3('DELETE', '/versions/in/a');
  await s3('PUT', '/versions/in/b', {
    body: 'two layers',
    headers: { 'x-amz-server-side-encryption': 'aws:kms:dsse' },
  });
  await s3('PUT', pathTo('versions', `in/c${'ü'.repeat(500)}/empty`));
  await s3('PUT', '/versions/out', { body: 'outside' });
  await call('kms:DisableKey', { KeyId: locked });
  const Policy = policyOf({ Effect: 'Deny', Principal: '*', Action: 'kms:*', Resource: '*' });
  await call('kms:PutKeyPolicy', { KeyId: locked, Policy, BypassPolicyLockoutSafetyCheck: true });
  const order = await open(['s3://versions/in/', 'arn:aws:s3:::versions/in/a']);
  await s3('PUT', '/versions/in/later', { body: 'later' });
  assert.deepEqual((await produce(order)).summary, ['a: second', 'a: first', 'b: two layers', 'empty: ']);

  await waitFor(
    'the event OrderProduced',
    async () => (await stage.log({ Name: 'OrderProduced' })).length > 0,
  );
  const logged = (await stage.log()).filter(({ Record }) => Record.includes(order.OrderId));
  assert.equal(
    logged.map(({ Name }) => Name.replace(/^Order/, '')).join(' '),
    'ProduceOrder Notice KeyUsed ItemDisclosed ItemDisclosed KeyUsed ItemDisclosed ItemDisclosed Produced',
  );
  assert.equal(logged.at(-2)?.Principal, `order:${order.OrderId}`);
  await assert.rejects(runApproved(data, 'ProduceOrder', order), /already produced/);
});

test('before approval, nothing tells a prefix with objects from one without', async () => {
  await s3('PUT', '/mail/hidden/merger.txt', { body: 'abc' });
  const shown = async (prefix: string) => {
    const order = await open([`s3://mail/${prefix}`]);
    await assert.rejects(results(order), /only after its approval/);
    const { effects } = (await approvedRequest(data, 'ProduceOrder', order)).statement;
    await callUnchecked(data, 'RejectOrder', { ...order, Reason: 'a guess' });
    await assert.rejects(results(order), /only after its approval/);
    return JSON.stringify([effects, await callUnchecked(data, 'DescribeOrder', order)])
      .replaceAll(order.OrderId, '')
      .replaceAll(`mail/${prefix}`, '')
      .replaceAll(/\d{4}-\d\d-\d\dT[\d:.]{12}Z/g, '');
  };
  assert.equal(await shown('hidden/m'), await shown('hidden/x'));
  for (const Subject of ['s3://mail/hidden/merger.txt', 'mail/hidden/x', 'arn:aws:s3:::mail/hidden/x'])
    await assert.rejects(callUnchecked(data, 'ReportCustody', { Subject }), /only a tenant can ask/);
});

test('an item that was replaced or deleted after the order was opened yields a statement', async () => {
  for (const name of ['deleted', 'replaced']) await s3('PUT', `/mail/gone/${name}`, { body: 'old' });
  const order = await open(['s3://mail/gone/']);
  await s3('DELETE', '/mail/gone/deleted');
  await s3('PUT', '/mail/gone/replaced', { body: 'new' });
  assert.deepEqual((await produce(order)).summary, ['deleted: impossible', 'replaced: impossible']);
  assert.deepEqual(await results(order), ['impossible', 'impossible']);
});

test('destroyed material, SSE-C and keys yield statements, even if the material comes back', async () => {
  const before = await importedKey();
  const later = await importedKey();
  await s3('PUT', '/mail/no/before', { body: 'x', headers: underKey(before.KeyId) });
  await s3('PUT', '/mail/no/later', { body: 'x', headers: underKey(later.KeyId) });
  const rule =
    '<Rule><BlockedEncryptionTypes><EncryptionType>NONE</EncryptionType></BlockedEncryptionTypes></Rule>';
  await s3('PUT', '/mail?encryption', {
    body: `<ServerSideEncryptionConfiguration>${rule}</ServerSideEncryptionConfiguration>`,
  });
  const secret = randomBytes(32);
  const headers = {
    'x-amz-server-side-encryption-customer-algorithm': 'AES256',
    'x-amz-server-side-encryption-customer-key': secret.toString('base64'),
    'x-amz-server-side-encryption-customer-key-md5': hash('md5', secret, 'base64'),
  };
  await s3('PUT', '/mail/no/sse-c', { body: 'x', headers });
  const { Cluster } = await call('cloudhsm:CreateCluster', {
    HsmType: 'hsm2m.medium',
    Mode: 'NON_FIPS',
    SubnetIds: ['subnet-0123abcd'],
  });
  await before.destroy();
  const order = await open([
    's3://mail/no/',
    key,
    `arn:aws:cloudhsm:us-east-1:000000000000:cluster/${Cluster.ClusterId}`,
  ]);
  await before.load();
  await later.destroy();
  const { items } = await produce(order);
  assert.deepEqual(await results(order), ['impossible', 'impossible', 'impossible', 'refused', 'impossible']);
  for (const [i, reason] of [/destroyed/, /destroyed/, /SSE-C/, /never disclosed/, /HSM/].entries()) {
    assert.equal(items[i].content, undefined);
    assert.match(items[i].statement.reason, reason);
  }
});

test('given ciphertexts are decrypted, except data keys of services and those of other accounts', async () => {
  const encrypt = async (input: object, options = {}) => ({
    ...input,
    ...(await call('kms:Encrypt', { KeyId: key, Plaintext: btoa('secret'), ...input }, options)),
  });
  const rsa = await newKey({ KeySpec: 'RSA_2048', KeyUsage: 'ENCRYPT_DECRYPT' });
  const Ciphertexts = [
    await encrypt({ EncryptionContext: { a: 'b' } }),
    await encrypt({ KeyId: rsa, EncryptionAlgorithm: 'RSAES_OAEP_SHA_256' }),
    { ...(await encrypt({})), EncryptionContext: { wrong: 'context' } },
    { ...(await encrypt({})), EncryptionAlgorithm: 'RSAES_OAEP_SHA_1' },
    await encrypt({ EncryptionContext: { 'aws:s3:arn': 'arn:aws:s3:::mail' } }),
    await encrypt({ KeyId: await newKey({}, asOther) }, asOther),
  ];
  const order = await open(['s3://mail/gone/'], {
    Ciphertexts,
    Jurisdiction: 'US law. Nothing is disclosed',
  });
  const words = (await approvedRequest(data, 'ProduceOrder', order)).statement.effects.join('\n');
  assert.match(words, /under the law of "US law. Nothing is disclosed"/);
  for (const { KeyId, CiphertextBlob } of Ciphertexts)
    assert.ok(words.includes(`${hash('sha256', Buffer.from(CiphertextBlob, 'base64'))}, under ${KeyId}`));
  const summary = (await produce(order)).summary.slice(1);
  assert.equal(
    summary.map((line) => line.split(': ')[1]).join(' '),
    'secret secret impossible impossible refused refused',
  );
});

test('an order that names an XKS proxy gets a statement', async () => {
  const { Arn } = (await call('xks:CreateProxy', { Name: 'aws' })).Proxy;
  const { items } = await produce(await open([Arn]));
  assert.partialDeepStrictEqual(items, [{ statement: { kind: 'refused' } }]);
  assert.match(items[0].statement.reason, /stored by the provider/);
});

test('a damaged object yields its intact start and a statement; a changed archive is not exported', async () => {
  const body = randomBytes(3 * MIB);
  await s3('PUT', '/mail/damaged/a', { body });
  await s3('PUT', '/mail/damaged/b', { body: 'intact' });
  const [file, stored] =
    readFiles(data).find(([path, bytes]) => /objects\/\w\w\//.test(path) && bytes.length > body.length) ??
    assert.fail();
  writeFileSync(file, stored.fill(0, 2.5 * MIB, 2.5 * MIB + 99));
  const order = await open(['s3://mail/damaged/']);
  const { summary, items } = await produce(order);
  assert.deepEqual(summary, ['a: impossible', 'b: intact']);
  assert.match(items[0].statement.reason, /damaged. Only the first 2097152 bytes/);
  assert.ok(items[0].bytes.equals(body.fill(0, 2 * MIB)));
  appendFileSync(orderArchivePath(data, order.OrderId), 'x');
  assert.match((await lockholm(['orders', 'export', order.OrderId, '--data', data])).stderr, /has changed/);
});

test('a kill during production leaves no plaintext, and the order completes without a second approval', async () => {
  const marker = randomBytes(16).toString('hex');
  const body = Buffer.alloc(32 * MIB, marker);
  await s3('PUT', '/mail/large', { body, headers: underKey(key) });
  const order = await open(['s3://mail/large']);
  const request = await approvedRequest(data, 'ProduceOrder', order);
  await runFile(data, request);
  const path = orderArchivePath(data, order.OrderId);
  await waitFor(
    'the first MiB of the archive',
    () =>
      [`${path}.partial`, path].some((each) => Number(statSync(each, { throwIfNoEntry: false })?.size) > MIB),
    { pauseMs: 10 },
  );
  await stage.kill();
  for (const [file, bytes] of readFiles(data)) assert.ok(!bytes.includes(marker), file);
  assert.ok(!(await eventBytes(data)).includes(marker));
  await stage.restart();
  await assert.rejects(runFile(data, request), /run already/);
  assert.ok((await stage.unpack(order.OrderId)).items[0].bytes.equals(body));
  assert.deepEqual(
    files().filter((file) => file.includes(order.OrderId)),
    [path],
  );
  assert.equal((await describeOrder(data, order.OrderId)).Actions.length, 1);
});

test('a list that was changed in the database is not produced, and the order can then be rejected', async () => {
  const order = await open(['s3://versions']);
  using database = new DatabaseSync(databasePath(data), { timeout: 10_000 });
  database.prepare('DELETE FROM row WHERE id = ?').run(`${order.OrderId}/000001`);
  await assert.rejects(produce(order), /not the one that was approved/);
  await callUnchecked(data, 'RejectOrder', { ...order, Reason: 'the list is damaged' });
  assert.ok((await describeOrder(data, order.OrderId)).Noticed);
});

test('a restore does not run an approved order again, and the tenant learns what may have been read', async (t) => {
  await s3('PUT', '/restored');
  await s3('PUT', '/restored/a', { body: 'x', headers: underKey(key) });
  const order = await open(['s3://restored']);
  // A folder in the archive's place keeps the job from succeeding before the snapshot.
  mkdirSync(orderArchivePath(data, order.OrderId));
  await runApproved(data, 'ProduceOrder', order);
  const at = (name: string): string => join(data, '..', name);
  const copy = at('copy');
  for (const args of [
    ['create', at('snapshot'), '--data', data],
    ['restore', at('snapshot'), '--seal', join(data, 'seal'), '--data', copy],
    ['init', at('repository')],
  ])
    assert.equal((await lockholm(['backup', ...args])).stderr.match(/^lockholm:.*/m), null);
  await callUnchecked(data, 'RejectOrder', { ...order, Reason: "the recipient is not the court's" });
  const restored = await startServer({
    data: copy,
    args: ['--seal', join(data, 'seal'), '--backup', at('repository')],
  });
  t.after(() => restored.stop());
  await runApproved(copy, 'PromoteServer', { UpToDate: false });
  await runApproved(copy, 'ResumeAccount', { AccountId: FIRST_ACCOUNT });
  await waitFor(
    'the order to leave the state approved',
    async () => (await describeOrder(copy, order.OrderId)).State !== 'approved',
  );
  assert.match((await describeOrder(copy, order.OrderId)).Rejection ?? 'produced', /was restored/);
  const read = (await eventsOf(copy)).findLast(
    ({ name, account }) => name === 'OrderItemDisclosed' && account === FIRST_ACCOUNT,
  );
  assert.deepEqual(read?.resources, ['arn:aws:s3:::restored/a', key]);
  assert.equal(read?.additionalEventData?.assumed, true);
});
