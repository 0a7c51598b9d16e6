/** The steps after a theft, if they come too early or are repeated. */

import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { generateX25519Identity, identityToRecipient } from 'age-encryption';
import { describeRecovery } from '../../src/backup/operations/describe-recovery.ts';
import { Succession } from '../../src/backup/restore/succession.ts';
import type { SecureAccountResponse } from '../../src/base/aws/shapes/lockholm.ts';
import { signInTrust } from '../../src/base/aws/sign-in-trust.ts';
import { connectionKeyRenewer } from '../../src/ebs/operator/seal-rotation.ts';
import { createRecoveryKey, secureAccount } from '../../src/lockholm-api/theft/secure-account.ts';
import { announceRootRecipient } from '../../src/operator/accounts/announce-root-recipient.ts';
import { accessKeyTable } from '../../src/platform/auth/access-keys.ts';
import { accountTable } from '../../src/platform/auth/accounts.ts';
import {
  planResumption,
  RESTORE_ROW,
  type RestoreRecord,
  restoreTable,
} from '../../src/platform/auth/suspension/restore-record.ts';
import { Suspension } from '../../src/platform/auth/suspension/suspension.ts';
import { findUnsecuredAccounts, recordStolenSealEnded, reportTheft } from '../../src/platform/auth/theft.ts';
import { isConflict } from '../../src/platform/database/conflict.ts';
import { RowError, type RowsChange } from '../../src/platform/database/rows-contract.ts';
import { ClockGuard } from '../../src/platform/jobs/clock-guard.ts';
import { requireRecipient } from '../../src/platform/service/custodians/recipients.ts';
import { loadSettings } from '../../src/settings/settings.ts';
import { ignore, memoryServer } from '../backup/in-memory.ts';
import { temporaryDatabase, temporaryRows } from '../platform/database/temporary.ts';
import { newCall } from '../support/calls.ts';
import { ACCOUNT, root } from '../support/kms.ts';
import { localEngine } from '../support/local-engine.ts';
import { damageRow, overwriteRow } from '../support/rows.ts';

const account = ACCOUNT;
const code = 'ValidationException';
const issuer = 'https://id.example';
const settings = loadSettings({ flags: { signIn: issuer, signInClient: 'lockholm' }, env: {}, cwd: '/' });

/** The theft is reported at time 2, and the rotation is at time 3. No call may change anything. */
async function setUp(t: TestContext, secured?: number) {
  const rows = await temporaryRows(t);
  await overwriteRow(rows, 'account', account, {
    id: account,
    created: 1,
    secured,
  });
  await overwriteRow(rows, 'access-key', 'key', { account, type: 'Root', status: 'Active', created: 5 });
  await rows.commit(await reportTheft(rows, 2));
  if (secured !== undefined) await recordStolenSealEnded(rows, async () => ({ rotated: 3 }));
  const call = newCall({ account, caller: { ...root(account), accessKeyId: 'key' } });
  const parts = {
    rows,
    engine: localEngine(),
    clock: Date,
    guard: new ClockGuard({ rows, lastTime: () => 0 }),
    live: { current: settings },
  };
  return async ({ bind }: Pick<typeof secureAccount, 'bind'>) =>
    bind(parts, '').run({}, call, () => undefined);
}

test('an account cannot be secured while the stolen seal is in use', async (t) => {
  const run = await setUp(t);
  for (const operation of [createRecoveryKey, secureAccount])
    await assert.rejects(run(operation), { code, message: /stolen seal is still in use/ });
});

test('a secured account gets no recovery key, and securing it again ends no session', async (t) => {
  const run = await setUp(t, 4);
  await assert.rejects(run(createRecoveryKey), { code, message: /secured already/ });
  assert.partialDeepStrictEqual(await run(secureAccount), { IsSecured: true });
});

test('a mistyped recipient for new root keys is refused', async () => {
  await assert.rejects(requireRecipient(`age1${'q'.repeat(58)}`), { code, message: /not an age recipient/ });
});

test('a repeated renewal does not cut off a volume again, but the next theft does', async (t) => {
  const attachment = { state: 'attached', keyHolders: [], sealGeneration: 2 };
  const stored = { id: 'row', version: 1, value: { id: 'vol-1', account, region: 'us-east-1', attachment } };
  const commit = t.mock.fn(ignore);
  const parts = { events: { begin: () => ({ time: 1 }), commit }, wakeJobs: ignore };
  for (const [sealGeneration, commits] of [
    [2, 0],
    [3, 1],
  ] as const) {
    await connectionKeyRenewer.renew(stored as never, { isStolen: true, sealGeneration }, parts as never);
    assert.equal(commit.mock.callCount(), commits);
  }
});

test('the owner can keep the role of its administrators, and is told no step that removes it', async (t) => {
  const rows = await temporaryRows(t);
  const trust = signInTrust(
    { account, issuer, clientId: 'lockholm' },
    { claim: 'groups', values: ['admins'] },
  );
  await overwriteRow(rows, 'account', account, { id: account, created: 1 });
  await overwriteRow(rows, 'iam', 'AOPA1', { account, name: 'id.example', clientIds: ['lockholm'] });
  await overwriteRow(rows, 'iam', 'AROA1', { account, name: 'administrators', path: '/', trust });
  await rows.commit(await reportTheft(rows, 2));
  await recordStolenSealEnded(rows, async () => ({ rotated: 3 }));
  const accessKeyId = 'key';
  const key = {
    account,
    type: 'Root',
    status: 'Active',
    created: Date.now(),
    operatorCredential: accessKeyId,
  };
  await overwriteRow(rows, 'access-key', accessKeyId, key);
  const guard = new ClockGuard({ rows, lastTime: () => 0 });
  const parts = { rows, engine: localEngine(), clock: Date, guard, live: { current: settings } };
  const call = {
    ...newCall({ account, caller: { ...root(account), accessKeyId } }),
    commit: async (each: RowsChange) => void (await rows.commit(each)),
  };
  const secure = async (input: object) =>
    (await secureAccount.bind(parts, '').run(input, call, () => undefined)) as SecureAccountResponse;
  const { Permissions, PermissionsDigest } = await secure({});
  assert.deepEqual(
    Permissions.flatMap(({ Steps }) => Steps),
    ['aws iam get-role --role-name administrators'],
  );
  assert.equal((await secure({ KeepPermissions: PermissionsDigest })).IsSecured, true);
});

/** The account is not secured, and has `count` stolen access keys. */
async function withStolenKeys(t: TestContext, count: number) {
  const rows = await temporaryRows(t);
  await overwriteRow(rows, 'account', account, { id: account, created: 1 });
  await rows.commit(await reportTheft(rows, 2));
  await recordStolenSealEnded(rows, async () => ({ rotated: 3 }));
  const key = { account, type: 'Root', status: 'Active', created: 4 };
  await overwriteRow(rows, 'access-key', 'recovery', { ...key, operatorCredential: 'recovery' });
  await overwriteRow(rows, 'access-key', 'used', key);
  for (let i = 1; i < count; i++)
    await overwriteRow(rows, 'access-key', `stolen-${i}`, { ...key, status: 'Inactive', created: 1 });
  const guard = new ClockGuard({ rows, lastTime: () => 0 });
  const parts = { rows, engine: localEngine(), clock: Date, guard, live: { current: settings } };
  const call = {
    ...newCall({ account, caller: { ...root(account), accessKeyId: 'recovery' } }),
    commit: async (each: RowsChange) => void (await rows.commit(each)),
  };
  const secure = async (input: object) =>
    (await secureAccount.bind(parts, '').run(input, call, () => undefined)) as SecureAccountResponse;
  return { rows, call, secure };
}

test('an account is secured only by a call that follows the deletion of its stolen credentials', async (t) => {
  const { rows, secure } = await withStolenKeys(t, 2);
  const isUnsecured = async () => {
    const { value } = (await rows.get(accountTable, account)) ?? assert.fail();
    return (await findUnsecuredAccounts(rows, [value])).ids.has(account);
  };
  assert.ok(await isUnsecured());
  const { Deleted, PermissionsDigest } = await secure({});
  assert.equal(Deleted.length, 2);
  assert.equal(await rows.get(accessKeyTable, 'stolen-1'), undefined);
  assert.ok(await isUnsecured());
  await secure({ KeepPermissions: PermissionsDigest });
  assert.ok(!(await isUnsecured()));
});

test('the audit event lists a bounded number of deleted credentials, the active ones first', async (t) => {
  const { call, secure } = await withStolenKeys(t, 301);
  await secure({});
  const { deleted, deletedCredentials: listed } = call.record.responseElements ?? {};
  assert.ok(Array.isArray(listed));
  assert.deepEqual([deleted, listed.length, listed[0]], [301, 300, { accessKeyId: 'used', wasActive: true }]);
});

async function suspendedAccount(t: TestContext, secured?: number, restored: Partial<RestoreRecord> = {}) {
  const { store, rows } = await temporaryDatabase(t);
  await overwriteRow(rows, 'account', account, {
    id: account,
    name: 'shop',
    created: 1,
    secured,
    suspendedBy: 'restore',
  });
  await overwriteRow(rows, restoreTable.name, RESTORE_ROW, {
    id: 'restore',
    time: 0,
    started: 1,
    postdatedKeys: [],
    promoted: 'rolled-back',
    ...restored,
  });
  const stored = (await rows.get(accountTable, account)) ?? assert.fail();
  const restore = (await rows.get(restoreTable, RESTORE_ROW)) ?? assert.fail();
  return {
    store,
    rows,
    plan: () => planResumption(rows, [stored], restore),
    async recordTheft() {
      await rows.commit(await reportTheft(rows, 2));
      await recordStolenSealEnded(rows, async () => ({ rotated: 3 }));
    },
  };
}

test('a resume that began before a theft was recorded does not commit', async (t) => {
  const { rows, plan, recordTheft } = await suspendedAccount(t);
  const { change, unsecured } = await plan();
  assert.equal(unsecured.size, 0);
  await recordTheft();
  await assert.rejects(rows.commit(change), isConflict);
  assert.equal((await rows.get(accountTable, account))?.value.suspendedBy, 'restore');
  assert.deepEqual([...(await plan()).unsecured], [account]);
});

test('custodians can announce a recipient to a suspended account only if it must be secured first', async (t) => {
  const { rows, recordTheft } = await suspendedAccount(t);
  const { approval } = announceRootRecipient({
    rows,
    clockGuard: new ClockGuard({ rows, lastTime: () => 0 }),
  });
  assert.ok(approval !== 'none');
  const input = { AccountId: account, Recipient: await identityToRecipient(await generateX25519Identity()) };
  await assert.rejects(async () => approval.describe(input), { code });
  await recordTheft();
  assert.match((await approval.describe(input)).effects.join(' '), /cannot object/);
});

test('a copy that is not promoted accepts no announcement, even after a theft', async (t) => {
  const { rows, recordTheft } = await suspendedAccount(t, undefined, { promoted: 'no' });
  const { approval } = announceRootRecipient({
    rows,
    clockGuard: new ClockGuard({ rows, lastTime: () => 0 }),
  });
  assert.ok(approval !== 'none');
  const input = { AccountId: account, Recipient: await identityToRecipient(await generateX25519Identity()) };
  await recordTheft();
  await assert.rejects(async () => approval.describe(input), /Promote this server first/);
});

test('a theft also ends the access keys that a suspended account got after the restore', async (t) => {
  const { rows, recordTheft } = await suspendedAccount(t);
  const suspension = new Suspension(rows, Date);
  await suspension.load();
  for (const [id, created] of [
    ['stolen', 1],
    ['new', 3],
  ] as const)
    await overwriteRow(rows, 'access-key', id, { account, type: 'Root', status: 'Active', created });
  const check = async (accessKeyId: string) =>
    suspension.check({ account, caller: { ...root(account), accessKeyId } });
  await check('stolen');
  await recordTheft();
  await assert.rejects(check('stolen'), /suspended/);
  await check('new');
});

test('a damaged record of a theft blocks a resume, but not the recovery that repairs its row', async (t) => {
  const { store, rows, plan, recordTheft } = await suspendedAccount(t, 4, {
    isRecovery: true,
    newestPoint: 'hash',
    promoted: 'up-to-date',
  });
  await recordTheft();
  await damageRow({ store, rows }, 'setting', 'theft');
  await assert.rejects(plan(), RowError);
  const suspension = new Suspension(rows, Date);
  await suspension.load();
  const described = await describeRecovery({
    rows,
    suspension,
    succession: new Succession(undefined, memoryServer().source),
  }).run({}, newCall(), null);
  assert.partialDeepStrictEqual(described, { Restore: { UpToDate: true }, Promotion: {} });
});
