/** The check of the holders of connection keys, in cases that a running server cannot easily be put into. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { FIRST_ACCOUNT } from '../../src/base/ids.ts';
import type { Ec2 } from '../../src/ebs/dependencies.ts';
import { Attachments } from '../../src/ebs/lifecycle/attachments.ts';
import { HolderChecks } from '../../src/ebs/lifecycle/holder-checks.ts';
import { leadHolderChecks, listAttached } from '../../src/ebs/lifecycle/holder-schedule.ts';
import { holdersOf, untiedHoldersOf, validKeys } from '../../src/ebs/model/key-holders.ts';
import { type Attachment, deviceTable, type VolumeRecord, volumeTable } from '../../src/ebs/model/rows.ts';
import { issueKey } from '../../src/ebs/operations/shared/key-issuance.ts';
import { rowId } from '../../src/ebs/resources.ts';
import { VolumeError } from '../../src/keys/volume-host/errors.ts';
import { CallerPermissions } from '../../src/platform/auth/permissions.ts';
import { openRows } from '../../src/platform/database/rows.ts';
import type { RowsChange } from '../../src/platform/database/rows-contract.ts';
import { setUp } from '../backup/fixture.ts';
import { HmacAuthenticator } from '../platform/database/hmac-authenticator.ts';
import { policyOf } from '../support/any-service.ts';
import { newCall, US_EAST } from '../support/calls.ts';
import { waitFor } from '../support/polling.ts';
import { damageRow, deleteRow, overwriteRow } from '../support/rows.ts';

const IAM = `arn:aws:iam::${FIRST_ACCOUNT}`;
const scope = { account: FIRST_ACCOUNT, region: US_EAST };
const ROW = rowId(scope, 'vol-00000000');
const OTHER_ACCOUNT = '222222222222';
const DEVICE = rowId(scope, 'i-1/sdf');

/** Returns a volume that 0.9.0 has attached, with a key for each of `holders`, and a host that records. */
async function withOldKeys(t: TestContext, ...holders: readonly string[]) {
  const { store } = await setUp(t);
  const rows = await openRows(store, new HmacAuthenticator());
  const keyHolders = holders.map((name) => `${IAM}:${name}`);
  const old = { id: 'a', instanceId: 'i-1', device: 'sdf', state: 'attached', keyHolders };
  const volume = { ...scope, id: 'vol-00000000', zone: 'us-east-1a', attachment: old };
  await rows.commit(volumeTable.insert(ROW, volume as unknown as VolumeRecord));
  await rows.commit(deviceTable.insert(DEVICE, { volumeId: volume.id }));
  const host = { isUp: true, revoked: [] as string[], suspended: [] as readonly string[] };
  const requireUp = () => host.isUp || assert.fail(new VolumeError('unavailable', 'down'));
  const inRecovery = new Set<string>();
  const platform = {
    rows,
    clock: { now: () => 1 },
    backup: {
      isSuspended: (account: string) => inRecovery.has(account),
      isSuspendedByOperator: () => false,
    },
    log: { warn: () => undefined },
    events: { begin: () => ({ time: 1 }), commit: (change: RowsChange) => rows.commit(change) },
    authorizer: { authorize: async () => undefined },
    permissions: new CallerPermissions(rows),
    volumeHost: {
      async call(name: string, { identity, identities }: { identity: string; identities: string[] }) {
        requireUp();
        if (name === 'revoke') host.revoked.push(identity);
        else host.suspended = identities;
      },
    },
  } as unknown as Ec2;
  const ec2 = { ...platform, attachments: new Attachments(platform) };
  const holderChecks = new HolderChecks(ec2);
  const checks = { run: async () => holderChecks.run(await listAttached(rows)) };
  return {
    store,
    rows,
    host,
    inRecovery,
    ec2,
    checks,
    checkTwice: () => checks.run().then(() => checks.run()),
    attachment: async (): Promise<Attachment> =>
      (await rows.get(volumeTable, ROW))?.value.attachment ?? assert.fail(),
    async putUser(id: string, name: string, Action = '*'): Promise<void> {
      const inline = { own: policyOf({ Effect: 'Allow', Action, Resource: '*' }) };
      const user = { id, name, path: '/', tags: [], attached: [], groups: [], boundary: null, inline };
      await overwriteRow(rows, 'iam', id, { account: FIRST_ACCOUNT, ...user });
      await overwriteRow(rows, 'iam-name', `${FIRST_ACCOUNT}/user/${name}`, { id });
    },
  };
}

test('a key from 0.9.0 ends if its principal is gone, and waits if its principal has no permission', async (t) => {
  const { host, checks, putUser } = await withOldKeys(
    t,
    'root',
    'user/ana',
    'user/gone',
    'role/gone',
    'user/ben',
  );
  await putUser('AIDAANA', 'ana');
  await putUser('AIDABEN', 'ben', 's3:*');
  await checks.run();
  assert.deepEqual([host.revoked, host.suspended], [[], []]);
  await checks.run();
  assert.deepEqual([host.revoked, host.suspended], [['a-2', 'a-3'], ['a-4']]);
  await putUser('AIDABEN', 'ben');
  await checks.run();
  assert.deepEqual(host.suspended, []);
});

test('a key from 0.9.0 follows its renamed user, and not a new user with the old name', async (t) => {
  const { host, checks, checkTwice, putUser } = await withOldKeys(t, 'user/ana');
  await putUser('AIDAANA', 'ana');
  await checks.run();
  await putUser('AIDAANA', 'anna');
  await putUser('AIDANEW', 'ana', 's3:*');
  await checkTwice();
  assert.deepEqual([host.revoked, host.suspended], [[], []]);
});

test('a client from before the upgrade gets its old key again, and the next access key its own', async (t) => {
  const { ec2, attachment } = await withOldKeys(t, 'user/ana', 'root');
  const { caller } = newCall();
  const issue = (before: Attachment, accessKeyId: string) =>
    issueKey(ec2, newCall({ caller: { ...caller, accessKeyId } }), before, undefined);
  const first = await issue(await attachment(), 'first');
  const second = await issue(first.attachment, 'second');
  assert.deepEqual(
    [first.number, second.number, (await issue(second.attachment, 'first')).number],
    [1, 1000, 1],
  );
  // Whoever fetched the old key before the upgrade still has it.
  assert.deepEqual(
    untiedHoldersOf(second.attachment).map(({ arn }) => arn),
    [`${IAM}:user/ana`, `${IAM}:root`],
  );
});

test('a key does not resume when its deleted access key returns, but that access key gets a new key', async (t) => {
  const { rows, ec2, host, checks, checkTwice, attachment } = await withOldKeys(t);
  const call = newCall({ caller: { ...newCall().caller, accessKeyId: 'AKIAROOT' } });
  const createKey = () =>
    overwriteRow(rows, 'access-key', 'AKIAROOT', { account: FIRST_ACCOUNT, type: 'Root', status: 'Active' });
  await createKey();
  const first = await issueKey(ec2, call, await attachment(), undefined);
  const stored = (await rows.get(volumeTable, ROW)) ?? assert.fail();
  await rows.commit(volumeTable.update(stored, { ...stored.value, attachment: first.attachment }));
  await deleteRow(rows, 'access-key', 'AKIAROOT');
  await checkTwice();
  await createKey();
  await checks.run();
  assert.deepEqual([host.revoked, host.suspended], [[], ['a-1000']]);
  const second = await issueKey(ec2, call, await attachment(), 'a-1000');
  assert.deepEqual([second.number, second.attachment.suspension?.numbers], [1001, [1000]]);
});

test('a holder that cannot be checked keeps its key, and the others are still checked', async (t) => {
  const { store, rows, host, checks, putUser, attachment } = await withOldKeys(t, 'user/ana', 'user/gone');
  await putUser('AIDAANA', 'ana');
  await damageRow({ store, rows }, 'iam', 'AIDAANA');
  await damageRow({ store, rows }, deviceTable.name, DEVICE);
  for (const _ of [1, 2, 3]) await assert.rejects(checks.run(), { name: /RowError/ });
  assert.deepEqual([host.revoked, host.suspended], [['a-1'], []]);
  assert.equal(validKeys(await attachment()).length, 1);
});

test('a holder counts until the volume host has confirmed that its key has stopped', async (t) => {
  const { host, checks, checkTwice, putUser, attachment } = await withOldKeys(t, 'user/ben', 'user/gone');
  await putUser('AIDABEN', 'ben', 's3:*');
  host.isUp = false;
  await assert.rejects(checkTwice(), { code: 'unavailable' });
  assert.equal(holdersOf(await attachment()).length, 2);
  host.isUp = true;
  await checks.run();
  assert.deepEqual([holdersOf(await attachment()), host.revoked, host.suspended], [[], ['a-1'], ['a-0']]);
});

test('a key ends while the account that owns the volume’s KMS key waits for its recovery', async (t) => {
  const { rows, host, inRecovery, checkTwice } = await withOldKeys(t, 'user/gone');
  const stored = (await rows.get(volumeTable, ROW)) ?? assert.fail();
  const dataKey = { keyArn: `arn:aws:kms:${US_EAST}:${OTHER_ACCOUNT}:key/k` };
  await rows.commit(volumeTable.update(stored, { ...stored.value, dataKey } as VolumeRecord));
  inRecovery.add(OTHER_ACCOUNT);
  await checkTwice();
  assert.deepEqual(host.revoked, ['a-0']);
});

test('a slow check of one account does not delay the end of another account’s key', async (t) => {
  const { rows, host, ec2 } = await withOldKeys(t, 'user/gone');
  const { value } = (await rows.get(volumeTable, ROW)) ?? assert.fail();
  const keys = [{ number: 1000, holder: { arn: 'slow', id: 'AIDASLOW' } }];
  const attachment = { ...value.attachment, id: 'b', keyHolders: [], keys };
  const slow = { ...value, account: OTHER_ACCOUNT, attachment } as unknown as VolumeRecord;
  await rows.commit(volumeTable.insert(rowId(slow, slow.id), slow));
  await rows.commit(deviceTable.insert(rowId(slow, 'i-1/sdf'), { volumeId: slow.id }));
  const blocked = Promise.withResolvers<undefined>();
  const get = rows.get.bind(rows);
  t.mock.method(rows, 'get', (...args: Parameters<typeof get>) =>
    args[1] === 'AIDASLOW' ? blocked.promise : get(...args),
  );
  const term = new AbortController();
  const awaitEnd = leadHolderChecks(ec2, term as never, 10);
  try {
    await waitFor('the revocation', () => host.revoked.length > 0);
    assert.deepEqual(host.revoked, ['a-0']);
  } finally {
    term.abort();
    blocked.resolve(undefined);
    await awaitEnd();
  }
});
