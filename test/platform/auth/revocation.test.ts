/** What a commit checks about its caller's credential. The calls to KMS are internal ones. */

import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import type { Call, Caller, SessionClaims } from '../../../src/base/aws/call.ts';
import { accessKeyTable, callerOf } from '../../../src/platform/auth/access-keys.ts';
import { accountTable } from '../../../src/platform/auth/accounts.ts';
import { consoleKeyTable } from '../../../src/platform/auth/console-sessions.ts';
import { deletionRecords } from '../../../src/platform/auth/deleted-access-keys.ts';
import { personId, personTable } from '../../../src/platform/auth/people.ts';
import { checkCredential } from '../../../src/platform/auth/revocation.ts';
import { sessionCaller } from '../../../src/platform/auth/session.ts';
import type { Rows, RowsChange } from '../../../src/platform/database/rows-contract.ts';
import { settingTable } from '../../../src/platform/database/table.ts';
import { withFaults } from '../../support/faults.ts';
import { ACCOUNT, root, startKms } from '../../support/kms.ts';
import { deleteRow, overwriteRow } from '../../support/rows.ts';

/** Each runs once, between the check of a credential and its commit. */
const rivals: (() => Promise<void>)[] = [];
let lastCall: Call<RowsChange> | undefined;
const kms = await startKms({
  async checkCredential(call) {
    lastCall = call;
    const conditions = await check(call.caller);
    await rivals.shift()?.();
    return conditions;
  },
});
after(() => kms.stop());
const rows: Rows = kms.rows;
const parts = { rows, sessionKeys: () => [{ id: 1, created: 0 }], isDev: false };
const check = (caller: Caller, given: Partial<typeof parts> = {}) =>
  checkCredential({ ...parts, ...given }, caller, [ACCOUNT]);

const putAccount = (members = {}) =>
  overwriteRow(rows, accountTable.name, ACCOUNT, { id: ACCOUNT, created: 0, ...members });
async function putKey(id: string, members = {}): Promise<Caller> {
  const key = { type: 'Root', account: ACCOUNT, principal: root(ACCOUNT).arn, status: 'Active' } as const;
  const value = { ...key, created: 3000, token: '', ...members };
  await overwriteRow(rows, accessKeyTable.name, id, value);
  return callerOf(id, value);
}
/** Returns a session that was issued at this second, and has long expired. */
function sessionOf(issued: number, more: Partial<SessionClaims> = {}): Caller {
  const owner = { type: 'Root', account: ACCOUNT, source: '' } as const;
  const claims: SessionClaims = { ...owner, accessKeyId: `ASIA${issued}`, key: 1, issued, expires: 900 };
  return sessionCaller({ ...claims, ...more }, undefined);
}
const countKeys = async (): Promise<number> => (await kms.call('ListKeys')).Keys.length;

test('a credential that ends between the check and the commit changes nothing', async () => {
  await putAccount();
  await overwriteRow(rows, consoleKeyTable.name, `${ACCOUNT}/browser`, {});
  const inConsole = { ...(await putKey('console')), consoleKeyRow: `${ACCOUNT}/browser` };
  const person = { issuer: 'https://id.example.com', subject: 'ana', name: 'ana@example.com' };
  const putPerson = (validFrom: number) =>
    overwriteRow(rows, personTable.name, personId(person), { account: ACCOUNT, validFrom, validFromIn: {} });
  await putPerson(0);
  const cases: readonly (readonly [Caller, () => Promise<unknown>])[] = [
    [await putKey('deactivated'), () => putKey('deactivated', { status: 'Inactive' })],
    [await putKey('deleted'), () => deleteRow(rows, accessKeyTable.name, 'deleted')],
    [await putKey('reused'), () => putKey('reused', { type: 'IAMUser', user: 'AIDA' })],
    [inConsole, () => deleteRow(rows, consoleKeyTable.name, inConsole.consoleKeyRow)],
    [sessionOf(3, { person, generation: 0 }), () => putPerson(1)],
    [sessionOf(3), () => putAccount({ sessionsSince: 4000 })],
  ];
  const before = await countKeys();
  for (const [caller, revoke] of cases) {
    rivals.push(async () => void (await revoke()));
    assert.equal((await kms.error('CreateKey', {}, { caller })).code, 'UnrecognizedClientException');
    assert.equal(rivals.length, 0);
  }
  assert.equal(await countKeys(), before);
});

test('a call commits although its key was renamed, or its session has expired', async () => {
  const before = await countKeys();
  const caller = await putKey('renamed');
  rivals.push(async () => void (await putKey('renamed', { name: 'laptop' })));
  await kms.call('CreateKey', {}, { caller });
  await kms.call('CreateKey', {}, { caller: sessionOf(5) });
  assert.equal(await countKeys(), before + 2);
});

test('a step before the commit is checked in the same way', async () => {
  await kms.call('CreateKey', {}, { caller: await putKey('stepping') });
  const step = async () => lastCall?.commitStep({});
  await step();
  await putKey('stepping', { status: 'Inactive' });
  await assert.rejects(step(), { code: 'UnrecognizedClientException' });
});

test('with --dev, only a root access key may lack its row', async () => {
  const caller = { ...root(ACCOUNT), accessKeyId: 'test' };
  await check(caller, { isDev: true });
  await assert.rejects(check({ ...caller, type: 'IAMUser' }, { isDev: true }), {
    code: 'UnrecognizedClientException',
  });
});

test('with --dev, a root access key that was deleted during a call cannot commit', async () => {
  await rows.commit(await deletionRecords(rows, ['deleted']));
  await assert.rejects(check({ ...root(ACCOUNT), accessKeyId: 'deleted' }, { isDev: true }), {
    code: 'UnrecognizedClientException',
  });
});

test('without a theft, the check reads only rows that exist, and so are cached', async () => {
  await putAccount();
  const get: Rows['get'] = async (table, id) => (await rows.get(table, id)) ?? assert.fail(id);
  const anonymous = { ...root(ACCOUNT), type: 'Anonymous' } as const;
  for (const caller of [await putKey('plain'), sessionOf(5), anonymous])
    await check(caller, { rows: withFaults(rows, { get }) });
});

test('while an account is being secured, only its new access keys and the operator can change it', async () => {
  const putTheft = (reported: number, rotated: number) =>
    overwriteRow(rows, settingTable.name, 'theft', { reported, rotated });
  const recovery = await putKey('new', { operatorCredential: 'new' });
  const other = await putKey('other');
  for (const caller of [other, sessionOf(4), { ...root(ACCOUNT), type: 'WebIdentityUser' } as const]) {
    await putTheft(1000, 2000);
    await putAccount({ sessionsSince: 4000 });
    await check(recovery);
    await check({ ...root(ACCOUNT), type: 'Operator' });
    await assert.rejects(check(caller), { code: 'AccessDeniedException' });
    await putAccount({ sessionsSince: 4000, secured: 4000 });
    await check(caller);
    // After a second theft, the owner has not begun again yet.
    await putAccount({ sessionsSince: 4000 });
    await putTheft(5000, 6000);
    await check(caller);
  }
});
