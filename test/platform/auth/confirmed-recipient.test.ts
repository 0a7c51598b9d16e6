/** After a theft, the thief can set any recipient. Only the last that custodians gave the account counts. */

import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { DAY_MS } from '../../../src/base/clock.ts';
import { FIRST_ACCOUNT } from '../../../src/base/ids.ts';
import type { TrustedTime } from '../../../src/platform/jobs/clock-guard.ts';
import { actionTable } from '../../../src/platform/service/custodians/actions.ts';
import {
  findConfirmedRecipient,
  type RootRecipient,
  recipientAt,
  recipientTable,
} from '../../../src/platform/service/custodians/recipients.ts';
import { overwriteRow } from '../../support/rows.ts';
import { temporaryRows } from '../database/temporary.ts';

const NOW = (30 * DAY_MS) as TrustedTime;
const rows = await temporaryRows({ after });
await overwriteRow(rows, actionTable.name, '1', {
  accounts: [FIRST_ACCOUNT],
  time: 0,
  statement: { operation: 'CreateAccount', input: { Recipient: 'first' } },
});

async function confirmedWith(value: RootRecipient): Promise<string | undefined> {
  await overwriteRow(rows, recipientTable.name, FIRST_ACCOUNT, value);
  return findConfirmedRecipient(rows, FIRST_ACCOUNT, NOW);
}

test('a recipient to which the account objected is never confirmed', async () => {
  assert.equal(await confirmedWith({ recipient: 'announced', confirmed: 'first' }), undefined);
  assert.equal(await confirmedWith({ recipient: 'first', confirmed: 'first' }), 'first');
});

test('before the first announcement, only the recipient that the account was created with is confirmed', async () => {
  assert.equal(await confirmedWith({ recipient: 'first' }), 'first');
  assert.equal(await confirmedWith({ recipient: 'other' }), undefined);
});

test('an announcement that took effect ends the confirmation of the earlier recipient', async () => {
  const due = { recipient: 'first', announced: { recipient: 'announced', effective: 7 * DAY_MS } };
  assert.equal(await confirmedWith(due), 'announced');
  assert.equal(await confirmedWith({ ...recipientAt(due, NOW), recipient: 'first' }), undefined);
});
