/** What stays on the list after a theft, and what takes it off. The rows are written in this process. */

import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { signInTrust } from '../../src/base/aws/sign-in-trust.ts';
import { DAY_MS } from '../../src/base/clock.ts';
import { FIRST_ACCOUNT } from '../../src/base/ids.ts';
import { Collector } from '../../src/custody-report/collect/collector.ts';
import { contentsOf } from '../../src/custody-report/collect/shared/objects.ts';
import { theftReport } from '../../src/custody-report/evaluate/theft/report.ts';
import { securingSteps } from '../../src/custody-report/evaluate/theft/securing.ts';
import { findExternalPermissions } from '../../src/lockholm-api/index.ts';
import { accountTable } from '../../src/platform/auth/accounts.ts';
import { reportTheft } from '../../src/platform/auth/theft.ts';
import { RENEWAL_ROW } from '../../src/platform/database/pending-renewal.ts';
import { recount } from '../../src/platform/database/recount.ts';
import { bucketTable } from '../../src/s3/index.ts';
import { newUploadId } from '../../src/s3/model/multipart/upload-ids.ts';
import { endStolenSeal } from '../../src/seal-rotation/stolen.ts';
import { policyOf } from '../support/any-service.ts';
import { ACCOUNT, OTHER_ACCOUNT, REGION, startKms } from '../support/kms.ts';
import { deleteRow, overwriteRow } from '../support/rows.ts';
import { type Given, sourcesOf, withCredential } from './collected.ts';

const kms = await startKms();
after(() => kms.stop());
const { rows, clock } = kms;
const account = { id: ACCOUNT, name: 'shop', created: clock.time };
await overwriteRow(rows, 'account', ACCOUNT, account);

const nextDay = (): number => (clock.time += DAY_MS);
const report = async () => rows.commit(await reportTheft(rows, nextDay()));
const rotate = () => endStolenSeal(rows, nextDay());
const secure = () => overwriteRow(rows, 'account', ACCOUNT, { ...account, secured: nextDay() });
const steal = () => report().then(rotate);

async function listed(given?: Given): Promise<readonly string[]> {
  const { theft } = await Collector.open(sourcesOf(kms, given));
  return (await theftReport(theft ?? assert.fail())).remaining.map(({ name }) => name);
}

function addInRegion(
  table: 'hsm-cluster' | 'volume' | 'snapshot' | 'key-store',
  id: string,
  more: object,
): Promise<void> {
  const value = { id, account: ACCOUNT, region: REGION, created: nextDay(), tags: [], ...more };
  return overwriteRow(rows, table, `${ACCOUNT}/${REGION}/${id}`, value);
}

test('a cluster from before the account was secured is listed, also after later thefts', async () => {
  const addCluster = (id: string) =>
    addInRegion('hsm-cluster', id, { family: id, state: 'ACTIVE', start: 'locked', hsms: [] });
  const clusters = async () => (await listed()).filter((name) => name.startsWith('cluster-'));
  await steal();
  await addCluster('cluster-suspect');
  await secure();
  await addCluster('cluster-own');
  assert.deepEqual(await clusters(), ['cluster-suspect']);
  for (const step of [report, report, rotate, secure, steal, secure]) {
    await step();
    assert.deepEqual(await clusters(), ['cluster-suspect']);
  }
});

test('a rotated key is listed while its new material waits for the backup', async () => {
  const { Arn: KeyId } = (await kms.call('CreateKey')).KeyMetadata;
  await steal();
  await secure();
  await kms.call('RotateKeyOnDemand', { KeyId });
  const { CurrentKeyMaterialId } = (await kms.call('DescribeKey', { KeyId })).KeyMetadata;
  const isMaterialWithheld = (id: string) => id.endsWith(CurrentKeyMaterialId);
  assert.ok((await listed({ sources: { isMaterialWithheld } })).includes(KeyId));
  assert.ok(!(await listed()).includes(KeyId));
});

test('an upload from before the account was secured is listed, and its object counts as that old', async () => {
  await steal();
  const created = nextDay();
  const { Arn: keyArn, CurrentKeyMaterialId: materialId } = (await kms.call('CreateKey')).KeyMetadata;
  const wrap = { by: 'kms', keyArn, materialId };
  const bucket = { account: ACCOUNT, region: REGION, created, encryption: { algorithm: 'AES256' } };
  await overwriteRow(rows, 'bucket', 'files', bucket);
  await overwriteRow(rows, 'bucket-by-account', `${ACCOUNT}/files`, {});
  await secure();
  assert.ok((await listed()).includes('s3://files'), 'a bucket that is not counted yet is listed');
  await recount({ ...kms, tables: { allTables: [bucketTable] } });
  for (const [times, isListed] of [
    [{ created }, true],
    [{ created, rekeyed: created }, true],
    [{ created, rekeyed: nextDay() }, false],
    [{ created: nextDay() }, false],
  ] as const) {
    await overwriteRow(rows, 'upload', 'files/large', { wrap, ...times });
    assert.equal((await listed()).includes('s3://files'), isListed, JSON.stringify(times));
  }
  const parts = { upload: newUploadId(created) };
  await overwriteRow(rows, 'object', 'files/large', { wrap, parts, modified: nextDay(), earlier: [] });
  assert.equal((await contentsOf(rows, 'files', 'large'))?.written, created);
});

test('an access key in the data folder is listed, although it is new', async () => {
  await withCredential(kms);
  assert.ok((await listed()).includes('credentials file'));
  assert.ok(!(await listed({ machine: { accessKeysInFolder: [] } })).includes('credentials file'));
});

test('the steps for a suspended account begin with a new access key, because the old ones are refused', async (t) => {
  const first = { id: FIRST_ACCOUNT, name: 'first', created: account.created };
  const before = (await rows.get(accountTable, FIRST_ACCOUNT))?.value;
  t.after(() =>
    before ? overwriteRow(rows, 'account', FIRST_ACCOUNT, before) : deleteRow(rows, 'account', FIRST_ACCOUNT),
  );
  async function stepsOf(value: object): Promise<string> {
    await overwriteRow(rows, 'account', FIRST_ACCOUNT, value);
    const { theft } = await Collector.open(sourcesOf(kms));
    return (await securingSteps(theft ?? assert.fail(), FIRST_ACCOUNT)).join('\n');
  }
  assert.equal(await stepsOf(first), 'lockholm account secure');
  assert.match(
    await stepsOf({ ...first, suspendedBy: 'restore' }),
    /create-access-key 0{12} .*\nlockholm login .*\nlockholm account secure --profile new-root-0{12}$/,
  );
});

test('a new volume is listed if it is not encrypted', async () => {
  await addInRegion('volume', 'vol-plain', { pool: 'pool', state: 'available', earlier: [] });
  assert.ok((await listed()).includes('vol-plain'));
});

test('an unfinished renewal is listed', async () => {
  await overwriteRow(rows, 'setting', RENEWAL_ROW, { pending: { done: [] } });
  assert.ok((await listed()).includes('renewal'));
  await deleteRow(rows, 'setting', RENEWAL_ROW);
  assert.ok(!(await listed()).includes('renewal'));
});

test('each audience of an OIDC provider is a right to confirm', async () => {
  await overwriteRow(rows, 'iam', 'AOPA1', { account: ACCOUNT, name: 'id.example', clientIds: ['a', 'b'] });
  const reasons = (await findExternalPermissions(rows, ACCOUNT)).map(({ Why }) => Why);
  assert.match(reasons.join(), /audience a\..*audience b\./);
});

test('a statement for everybody admits the other accounts that its conditions name', async () => {
  const Condition = { StringEquals: { 'aws:PrincipalAccount': [ACCOUNT, OTHER_ACCOUNT] } };
  const trust = policyOf({ Effect: 'Allow', Principal: '*', Action: 'sts:AssumeRole', Condition });
  await overwriteRow(rows, 'iam', 'AROA1', { account: ACCOUNT, name: 'door', path: '/', trust });
  const right = (await findExternalPermissions(rows, ACCOUNT)).find(({ Name }) => Name.endsWith('role/door'));
  assert.deepEqual(right?.admits, ['*', OTHER_ACCOUNT]);
});

test('only grants that are in force for other accounts are permissions to confirm', async () => {
  const { Arn: KeyId } = (await kms.call('CreateKey')).KeyMetadata;
  const grantTo = (GranteePrincipal: string, Name: string) =>
    kms.call('CreateGrant', { KeyId, GranteePrincipal, Name, Operations: ['Decrypt'] });
  await grantTo(`arn:aws:iam::${ACCOUNT}:root`, 'own');
  await grantTo('s3.amazonaws.com', 'service');
  await grantTo(`arn:aws:iam::${OTHER_ACCOUNT}:root`, 'foreign');
  const { GrantId } = await grantTo(`arn:aws:iam::${OTHER_ACCOUNT}:root`, 'revoked');
  await kms.call('RevokeGrant', { KeyId, GrantId });
  const permissions = (await findExternalPermissions(rows, ACCOUNT)).filter(({ Name }) => Name === KeyId);
  assert.deepEqual(
    permissions.map(({ admits }) => admits),
    [[OTHER_ACCOUNT]],
  );
});

test('a deleted principal is no permission to confirm, unlike a user of another account', async () => {
  await overwriteRow(rows, 'iam', 'AIDALIVE0000000000000', {
    account: OTHER_ACCOUNT,
    name: 'live',
    path: '/',
  });
  for (const [name, AWS] of Object.entries({
    left: 'AIDAGONE0000000000000',
    stayed: ['AIDAGONE0000000000000', 'AIDALIVE0000000000000'],
  })) {
    const trust = policyOf({ Effect: 'Allow', Principal: { AWS }, Action: 'sts:AssumeRole' });
    await overwriteRow(rows, 'iam', `AROA${name.toUpperCase()}`, {
      account: ACCOUNT,
      name,
      path: '/',
      trust,
    });
  }
  const listed = (await findExternalPermissions(rows, ACCOUNT)).filter(({ Name }) =>
    /left|stayed/.test(Name),
  );
  assert.deepEqual(
    listed.map(({ Name, admits }) => [Name.split('/')[1], admits]),
    [['stayed', ['AIDALIVE0000000000000']]],
  );
});

test('neither a Deny nor the provider of another account is a right to confirm', async () => {
  const before = await findExternalPermissions(rows, ACCOUNT);
  const trust = policyOf({ Effect: 'Deny', Principal: '*', Action: 'sts:AssumeRole' });
  await overwriteRow(rows, 'iam', 'AROA2', { account: ACCOUNT, name: 'closed', path: '/', trust });
  await overwriteRow(rows, 'iam', 'AOPA2', { account: OTHER_ACCOUNT, name: 'id.example', clientIds: ['c'] });
  assert.deepEqual(await findExternalPermissions(rows, ACCOUNT), before);
});

test('the list has the roles of the company’s sign-in, but no step that locks colleagues out', async () => {
  const provider = { account: ACCOUNT, issuer: 'https://staff.example', clientId: 'lockholm' };
  const trust = signInTrust(provider, { claim: 'groups', values: ['admins'] });
  const clientIds = ['lockholm', 'planted'];
  await overwriteRow(rows, 'iam', 'AOPA3', { account: ACCOUNT, name: 'staff.example', clientIds });
  await overwriteRow(rows, 'iam', 'AROA3', { account: ACCOUNT, name: 'staff', path: '/', trust });
  await steal();
  const signIn = { signIn: provider.issuer, signInClient: 'lockholm', signInClaim: 'email' };
  const { theft } = await Collector.open(sourcesOf(kms, { machine: { signIn } }));
  const { remaining } = await theftReport(theft ?? assert.fail());
  const steps = remaining.filter(({ name }) => name.includes('/staff')).flatMap((each) => each.steps);
  assert.equal(steps.length, 2, steps.join('\n'));
  assert.match(steps.join('\n'), /^aws iam get-role --role-name staff\n.*--client-id=planted'?$/);
});

test('the step for a stolen key is a rotation if it can have one, and otherwise a new key', async () => {
  const create = async (input: object): Promise<string> =>
    (await kms.call('CreateKey', input)).KeyMetadata.Arn;
  const symmetric = await create({});
  const signing = await create({ KeySpec: 'ECC_NIST_P256', KeyUsage: 'SIGN_VERIFY' });
  const managed = (await kms.call('DescribeKey', { KeyId: 'alias/aws/s3' })).KeyMetadata.Arn;
  await steal();
  await secure();
  const { theft } = await Collector.open(sourcesOf(kms));
  const { remaining } = await theftReport(theft ?? assert.fail());
  const stepsFor = (arn: string) => String(remaining.find(({ name }) => name === arn)?.steps);
  assert.match(stepsFor(symmetric), /^lockholm key rotate /);
  assert.match(stepsFor(signing), /^Create a new key/);
  assert.match(stepsFor(managed), /^lockholm status/);
});

test('a cluster that once used automatic unlock is listed, although no backup shows that', async () => {
  await secure();
  for (const [id, more] of Object.entries({
    'once-automatic': { wasAutoUnlock: true },
    'never-automatic': {},
  }))
    await addInRegion('hsm-cluster', id, {
      family: id,
      state: 'ACTIVE',
      start: 'manual',
      hsms: [],
      ...more,
    });
  for (const step of [report, rotate]) {
    await step();
    assert.deepEqual(
      (await listed()).filter((name) => name.endsWith('-automatic')),
      ['once-automatic'],
    );
  }
});

test('a new snapshot under stolen material is listed, but not one under a new or unknown key', async () => {
  const newDataKey = async () => {
    const { Arn, CurrentKeyMaterialId } = (await kms.call('CreateKey')).KeyMetadata;
    return { keyArn: Arn, materialId: CurrentKeyMaterialId };
  };
  const stolen = await newDataKey();
  await steal();
  await secure();
  const unknown = { ...stolen, keyArn: stolen.keyArn.replace(ACCOUNT, OTHER_ACCOUNT) };
  for (const [pool, dataKey] of Object.entries({ stolen, unknown, fresh: await newDataKey() }))
    await addInRegion('snapshot', `snap-${pool}`, {
      pool,
      dataKey,
      state: 'completed',
      earlier: [],
      sharedWith: [],
    });
  const { theft } = await Collector.open(sourcesOf(kms));
  const { remaining } = await theftReport(theft ?? assert.fail());
  const snapshots = remaining.filter(({ name }) => name.startsWith('snap-'));
  assert.deepEqual(
    snapshots.map(({ name }) => name),
    ['snap-stolen'],
  );
  assert.match(String(snapshots[0]?.steps), /^aws ec2 copy-snapshot .* --kms-key-id NEW_KEY/);
});

test('the list of an account has only its own proxies, and key stores with a stolen password', async () => {
  for (const account of [ACCOUNT, OTHER_ACCOUNT]) {
    const credentials = [{ accessKeyId: `proxy-${account}`, created: 0 }];
    await overwriteRow(rows, 'xks-proxy', `${account}/${REGION}/a`, {
      account,
      region: REGION,
      name: 'a',
      keys: [],
      credentials,
    });
    await overwriteRow(rows, 'xks-credential', `proxy-${account}`, { account, region: REGION, name: 'a' });
  }
  await steal();
  for (const [name, credential] of Object.entries({
    'cks-stolen': { state: 'own', since: 0 },
    'cks-renewed': { state: 'own', since: nextDay() },
    'cks-disconnected': { state: 'none', since: 0 },
  }))
    await addInRegion('key-store', name, { name, credential, state: 'DISCONNECTED' });
  assert.deepEqual(
    (await listed()).filter((name) => /^(proxy|cks)-/.test(name)),
    [`proxy-${ACCOUNT}`, 'cks-stolen'],
  );
});
