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
