/** The check before each commit must not cost a statement. Rows are cached, but missing ones are not. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Caller } from '../../../../src/base/aws/call.ts';
import { FIRST_ACCOUNT } from '../../../../src/base/ids.ts';
import { refuseShutOut } from '../../../../src/server/platform/auth/shut-out.ts';
import type { Rows } from '../../../../src/server/platform/database/rows-contract.ts';

test('without a theft, only the rows of existing accounts are read', async () => {
  const read: string[] = [];
  const rows = { get: async (_: unknown, id: string) => read.push(id) && { value: { id } } };
  const check = (caller: object, ...owners: readonly string[]) =>
    refuseShutOut(rows as unknown as Rows, caller as Caller, owners);
  await check({ type: 'Root', account: FIRST_ACCOUNT, accessKeyId: 'AKIA' });
  await check({ type: 'Anonymous', account: 'anonymous' }, FIRST_ACCOUNT);
  assert.deepEqual(read, [FIRST_ACCOUNT, FIRST_ACCOUNT]);
});

test('while an account is being secured, only its new access keys and the operator can change it', async () => {
  const account = FIRST_ACCOUNT;
  const key = { type: 'Root', account, status: 'Active', created: 3000 };
  const securing = {
    [account]: { id: account, created: 0, sessionsSince: 4000 },
    theft: { reported: 1000, rotated: 2000 },
    new: { ...key, operatorCredential: 'new' },
    other: key,
    ended: { ...key, status: 'Inactive' },
  };
  const check = (caller: object, changed: object = {}) => {
    const values = new Map(Object.entries({ ...securing, ...changed }));
    const rows = { get: async (_: unknown, id: string) => values.get(id) && { id, value: values.get(id) } };
    return refuseShutOut(rows as unknown as Rows, { type: 'Root', account, ...caller } as Caller, [account]);
  };
  await check({ accessKeyId: 'new', operatorCredential: 'new' });
  await check({ type: 'Operator' });
  for (const caller of [{ accessKeyId: 'ended' }, { session: { issued: 3 } }])
    await assert.rejects(check(caller), { code: 'UnrecognizedClientException' });
  for (const caller of [{ accessKeyId: 'other' }, { session: { issued: 4 } }, { type: 'WebIdentityUser' }]) {
    await assert.rejects(check(caller), { code: 'AccessDeniedException' });
    await check(caller, { [account]: { ...securing[account], secured: 4000 } });
    // After a second theft, the owner has not begun again yet.
    await check(caller, { theft: { reported: 5000, rotated: 6000 } });
  }
});
