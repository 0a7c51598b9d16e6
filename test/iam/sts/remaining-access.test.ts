/** The list of keys that a removal has not revoked must neither delay the removal nor hide keys silently. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { findLongTermKeys } from '../../../src/lockholm-api/people/long-term-keys.ts';
import { describeOtherKeys } from '../../../src/lockholm-api/people/remaining-access.ts';
import { accessKeyTable } from '../../../src/platform/auth/access-keys.ts';
import { temporaryRows } from '../../platform/database/temporary.ts';
import { ACCOUNT } from '../../support/kms.ts';
import { overwriteRow } from '../../support/rows.ts';

test('in a large account, the list has the root access key and counts the keys that it omits', async (t) => {
  const rows = await temporaryRows(t);
  await overwriteRow(rows, 'account', ACCOUNT, { id: ACCOUNT, created: 1 });
  const key = { account: ACCOUNT, principal: 'arn', status: 'Active', created: 0, token: '' };
  for (let index = 0; index < 103; index++)
    await overwriteRow(rows, accessKeyTable.name, `AKIAAPP${index}`, { ...key, user: 'AIDAAPP' });
  await overwriteRow(rows, accessKeyTable.name, 'AKIAROOT', key);
  const { keys } = await findLongTermKeys(rows, ACCOUNT, () => true);
  const lastUse = t.mock.fn(async () => undefined);
  const items = await describeOtherKeys({ rows, lastUse }, keys);
  assert.equal(lastUse.mock.callCount(), 101);
  assert.equal(items[0]?.Name, 'AKIAROOT');
  assert.match(items.at(-1)?.Why ?? '', /omits 3 of them/);
});
