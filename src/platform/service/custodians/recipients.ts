/**
 * Stores each account's recipient: a public key in the age encryption format. On a server with *custodians*,
 * who must jointly approve sensitive operations, the account's new root access keys are encrypted to this
 * key. The custodians can *announce* a replacement, which takes effect unless the account objects in time.
 */

import { isAgeRecipient } from '@lockholm/base/crypto/age';
import { validationError } from '@lockholm/base/errors';
import type { AccountId } from '@lockholm/base/ids';
import { toAccountOfId } from '../../database/charges.ts';
import type { Rows } from '../../database/rows-contract.ts';
import { defineTable } from '../../database/table.ts';
import type { TrustedTime } from '../../jobs/clock-guard.ts';
import { listActions } from './actions.ts';

/** How long an account can object to a recipient that a quorum of custodians has announced. */
export const NOTICE_DAYS = 7;

export interface RootRecipient {
  readonly recipient?: string;
  /**
   * The latest announced recipient to which the account did not object in time, or else the recipient that
   * the account was created with. It is absent before the first announcement.
   */
  readonly confirmed?: string;
  /**
   * A replacement that a quorum of custodians has announced. It applies from `effective`, in milliseconds
   * since the epoch.
   */
  readonly announced?: { readonly recipient: string; readonly effective: number };
}

/** Recipients, keyed by account id. */
export const recipientTable = defineTable<RootRecipient>({
  name: 'root-recipient',
  sinceSchema: 16,
  secret: 'none',
  backup: 'sync',
  isDeciding: true,
  onReset: 'clear',
  token: 'none',
  files: 'none',
  charges: toAccountOfId,
});

/** Returns the record as it applies at `time`: an announcement that is due has become the recipient. */
export const recipientAt = (record: RootRecipient | undefined, time: TrustedTime): RootRecipient =>
  record?.announced !== undefined && record.announced.effective <= time
    ? { recipient: record.announced.recipient, confirmed: record.announced.recipient }
    : (record ?? {});

export const ageRecipient = { type: 'string', max: 2048, pattern: 'age1[a-z0-9]+' } as const;

/** Rejects with ValidationException unless secrets can be encrypted to the text. */
export async function requireRecipient(text: string): Promise<void> {
  if (!(await isAgeRecipient(text)))
    throw validationError('That is not an age recipient. To print yours: age-keygen -y KEY-FILE');
}

/**
 * Returns the account's recipient at `time`, but only if it is the last recipient that custodians confirmed.
 * Any access key of the account can set another recipient, so after a theft only the confirmed recipient is
 * known to be the owner's.
 */
export async function findConfirmedRecipient(
  rows: Rows,
  account: AccountId,
  time: TrustedTime,
): Promise<string | undefined> {
  const record = recipientAt((await rows.get(recipientTable, account))?.value, time);
  const confirmed = record.confirmed ?? (await findFirstRecipient(rows, account));
  return record.recipient === confirmed ? confirmed : undefined;
}

/** Returns the recipient that the account was created with, if custodians approved its creation. */
export async function findFirstRecipient(rows: Rows, account: AccountId): Promise<string | undefined> {
  const actions = await listActions(rows, account);
  const creation = actions.findLast(({ statement }) => statement.operation === 'CreateAccount');
  const recipient = creation?.statement.input.Recipient;
  return typeof recipient === 'string' ? recipient : undefined;
}
