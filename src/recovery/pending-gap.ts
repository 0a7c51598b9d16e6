/**
 * Stores a gap (a period in which a rollback lost audit events) in the database's `head` row until a node has
 * recorded it in the audit log. The gap has a MAC, so that an attacker with write access to the database
 * cannot change its times.
 */

import type { Gap } from '@lockholm/audit-tree/history/gaps';
import type { StoredHistory } from '@lockholm/audit-tree/history/history';
import { entryTime } from '@lockholm/audit-verifier/log/entry';
import { macFacts, macOf } from '@lockholm/platform/audit/journal/format';
import type { LogParts } from '@lockholm/platform/audit/journal/head';
import type { LogSnapshot } from '@lockholm/platform/audit/journal/transfer';
import type { InsideGate } from '@lockholm/platform/database/postgres/failover';
import type { RowAuthenticator } from '@lockholm/platform/database/rows-contract';

const MAC_MAX = 64;

/** Returns the data that a gap's MAC covers. */
const factsOf = ({ number, from, to, isRolledForward, leaves }: Gap) =>
  macFacts('log/gap', 'pending', Buffer.from(JSON.stringify([number, from, to, isRolledForward, leaves])));

/**
 * Returns the pending gap, or null if there is none or it is forged. Ignoring a forged gap is safe, because
 * any node that has detected the loss stores the gap again.
 */
export async function readPendingGap(
  { head }: InsideGate,
  authenticator: RowAuthenticator,
): Promise<Gap | null> {
  if (head.gap === null) return null;
  const { number, from, to, isRolledForward, leaves } = head.gap;
  const gap = { number, from, to, isRolledForward, ...(leaves !== undefined && { leaves }) };
  const mac = Buffer.from(String(head.gap.mac), 'base64').subarray(0, MAC_MAX);
  return mac.length > 0 && (await authenticator.verify([{ ...factsOf(gap), mac }]))[0] ? gap : null;
}

/**
 * Stores `found` as the pending gap, merging it with a gap that is already pending. Returns the stored gap.
 */
export async function noteGap(
  {
    inside,
    gaps,
    pendingGap,
    parts,
  }: StoredHistory & { readonly inside: InsideGate; readonly parts: LogParts },
  found: Omit<Gap, 'number'>,
): Promise<Gap> {
  const number = (gaps.at(-1)?.number ?? 0) + 1;
  const pending = pendingGap?.number === number ? pendingGap : found;
  const gap = {
    ...pending,
    ...found,
    number,
    from: Math.min(found.from, pending.from),
    isRolledForward: found.isRolledForward || pending.isRolledForward,
  };
  const mac = Buffer.from(await macOf(parts.authenticator, factsOf(gap))).toString('base64');
  await inside.query('UPDATE lockholm.head SET gap = $1', [JSON.stringify({ ...gap, mac })]);
  return gap;
}

/**
 * Returns the approximate time of the last event at or before `time`. That need not be the audit log's last
 * event, because other nodes may have kept writing after the loss.
 */
export async function lastEventUpTo(journal: LogSnapshot, time: number): Promise<number> {
  let low = journal.first;
  let high = journal.size;
  let found = 0;
  while (low < high) {
    const middle = Math.floor((low + high) / 2);
    const { value } = await journal
      .read(middle, undefined, () => undefined)
      [Symbol.asyncIterator]()
      .next();
    if (value === undefined || entryTime(value) > time) high = middle;
    else [low, found] = [middle + 1, entryTime(value)];
  }
  return found;
}
