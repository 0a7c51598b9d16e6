/** The recipient of an approved access key, from which its join code is derived. */
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { test } from 'node:test';
import { recipientOf } from '../../../src/server/operator/accounts/get-join-code.ts';
import type { ApprovedAction } from '../../../src/verify/approvals/actions.ts';

const { recipient, row }: { recipient: string; row: ApprovedAction } = JSON.parse(
  await readFile(new URL('../../vectors/inherited/approved-access-key.json', import.meta.url), 'utf8'),
);

test('a row of 0.4.0 has its recipient, and not the one in the name that its requester chose', () => {
  assert.match(row.statement.effects[0] ?? '', /recipient, age1forged\./);
  assert.equal(recipientOf(row), recipient);
});

test('a new row has its recipient however the sentences are worded', () => {
  const statement = { ...row.statement, effects: ['Only the owner can open it.'] };
  assert.equal(recipientOf({ ...row, statement, recipient }), recipient);
});
