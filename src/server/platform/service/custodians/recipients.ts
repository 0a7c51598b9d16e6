/** The age recipients of accounts. On a server with custodians, new root secrets are encrypted to them. */

import { isAgeRecipient } from '../../../../base/crypto/age.ts';
import { validationError } from '../../../../base/errors.ts';
import { toAccountOfId } from '../../database/charges.ts';
import { defineTable } from '../../database/table.ts';

export interface RootRecipient {
  readonly recipient?: string;
  /** A quorum's replacement. It applies from `effective`, in milliseconds since the epoch. */
  readonly announced?: { readonly recipient: string; readonly effective: number };
}

/** The id of a row is that of its account. */
export const recipientTable = defineTable<RootRecipient>({
  name: 'root-recipient',
  sinceSchema: 9,
  secret: 'none',
  backup: 'sync',
  isDeciding: true,
  onReset: 'clear',
  token: 'none',
  files: 'none',
  charges: toAccountOfId,
});

/** Returns the record as it applies at `time`: an announcement that is due has become the recipient. */
export const recipientAt = (record: RootRecipient | undefined, time: number): RootRecipient =>
  record?.announced !== undefined && record.announced.effective <= time
    ? { recipient: record.announced.recipient }
    : (record ?? {});

export const ageRecipient = { type: 'string', max: 2048, pattern: 'age1[a-z0-9]+' } as const;

/** Rejects with ValidationException unless secrets can be encrypted to the text. */
export async function requireRecipient(text: string): Promise<void> {
  if (!(await isAgeRecipient(text)))
    throw validationError('That is not an age recipient. To print yours: age-keygen -y KEY-FILE');
}
