/** After a theft, the thief can set any recipient. Only the last that custodians gave the account counts. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { DAY_MS } from '../../../../src/base/clock.ts';
import { FIRST_ACCOUNT } from '../../../../src/base/ids.ts';
import type { Rows } from '../../../../src/server/platform/database/rows-contract.ts';
import type { TrustedTime } from '../../../../src/server/platform/jobs/clock-guard.ts';
import {
  findConfirmedRecipient,
  type RootRecipient,
  recipientAt,
} from '../../../../src/server/platform/service/custodians/recipients.ts';

const NOW = (30 * DAY_MS) as TrustedTime;
const approved = (operation: string, Recipient: string) => ({
  id: operation,
  value: { accounts: [FIRST_ACCOUNT], time: 0, statement: { operation, input: { Recipient } } },
});

function confirmedWith(value: RootRecipient, time = NOW): Promise<string | undefined> {
  const actions = [approved('CreateAccount', 'first'), approved('AnnounceRootRecipient', 'announced')];
  const rows = { get: async () => ({ value }), scan: async () => actions.splice(0) };
  return findConfirmedRecipient(rows as unknown as Rows, FIRST_ACCOUNT, time);
}

test('a recipient to which the account objected is never confirmed', async () => {
  assert.equal(await confirmedWith({ recipient: 'announced', confirmed: 'first' }), undefined);
  assert.equal(await confirmedWith({ recipient: 'first', confirmed: 'first' }), 'first');
});

test('if version 0.3.0 left no record of how an announcement ended, neither recipient is confirmed', async () => {
  for (const recipient of ['first', 'announced']) assert.equal(await confirmedWith({ recipient }), undefined);
  assert.equal(await confirmedWith({ recipient: 'first' }, DAY_MS as TrustedTime), 'first');
});

test('an announcement that took effect ends the confirmation of the earlier recipient', async () => {
  const due = { recipient: 'first', announced: { recipient: 'announced', effective: 7 * DAY_MS } };
  assert.equal(await confirmedWith(due), 'announced');
  assert.equal(await confirmedWith({ ...recipientAt(due, NOW), recipient: 'first' }), undefined);
});
