import type { RowsChange } from '@lockholm/platform/database/rows-contract';
import { recipientAt, recipientTable } from '@lockholm/platform/service/custodians/recipients';
import { getRules } from '@lockholm/platform/service/custodians/rules';
import type { OperatorParts } from '../parts.ts';

/**
 * Cancels the pending announcement of a new recipient, the public key to which the account's root access keys
 * would be encrypted. Commit it with any change that may keep the account from objecting. The row is
 * written even if nothing is announced, so that a concurrent announcement conflicts.
 */
export async function withdrawAnnouncement(
  { rows, clock, clockGuard }: OperatorParts,
  account: string,
): Promise<RowsChange> {
  if ((await getRules(rows)) === undefined) return {};
  const stored = await rows.get(recipientTable, account);
  const { announced: _, ...kept } = recipientAt(stored?.value, await clockGuard.trustedTime(clock.now()));
  return recipientTable.upsert(account, stored, kept);
}
