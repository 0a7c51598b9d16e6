/**
 * Carries out the operator's choice in `lockholm recover` for a high-availability cluster whose database was
 * rolled back: either roll the database forward from the backup, or keep it as it is.
 *
 * In both cases the database then counts as restored. A new audit log begins, and all accounts are suspended
 * until the server is promoted, which may need multi-party approval. Until then, nothing outside the database
 * is changed.
 */
import { rm } from 'node:fs/promises';
import { BackupError } from '@lockholm/backup/errors';
import type { Archive, RecoveryPoint } from '@lockholm/backup/readers';
import { findNewestTheft, lacksTheft } from '@lockholm/backup/readers';
import type { PendingRestore } from '@lockholm/backup/restore';
import { progressTable } from '@lockholm/backup/state';
import { pendingRestorePath, recoveryChoicePath } from '@lockholm/base/files/data-files';
import { replaceFileDurably } from '@lockholm/base/files/durable-file';
import { canonicalJson } from '@lockholm/base/text/canonical-json';
import type { Theft } from '@lockholm/platform/auth/theft';
import {
  closeGate,
  enterGate,
  type InsideGate,
  recordRestore,
  resetChangeFeed,
} from '@lockholm/platform/database/postgres/failover';
import { sharedSettingsTable } from '@lockholm/settings/shared-row';
import { emptiedTables } from './emptied-tables.ts';
import { findNewest, type ReconcilerParts, rollPartsFor } from './newest-point.ts';
import { acceptLostCommits, type Outcome, openGateAndClearReports } from './reconciler.ts';
import type { RecoveryChoice } from './recovery-mode.ts';
import { applyPoints, findMissed } from './roll-forward.ts';
import { readLiveNodes, readStoredState, reportedLosses, type StoredState } from './stored-state.ts';

/**
 * Applies the choice, and writes a file to the data folder `data`, which makes the next start complete the
 * restore. It is safe to repeat after a crash or an outage, because the choice's file is removed last.
 * @throws BackupError if the choice is not possible. The choice's file is then removed too.
 */
export async function applyRecoveryChoice(
  choice: RecoveryChoice,
  data: string,
  parts: ReconcilerParts,
): Promise<void> {
  const newest = choice.way === 'forward' ? await findNewest(parts, true) : undefined;
  const theft = choice.way === 'keep' ? await findTheftInRepository(parts) : undefined;
  try {
    const pending = await enterGate(parts.database, (inside) =>
      markRestored(choice, inside, { newest, theft }, parts),
    );
    await replaceFileDurably(pendingRestorePath(data), `${canonicalJson(pending)}\n`, 0o600);
  } catch (error) {
    if (error instanceof BackupError) await rm(recoveryChoicePath(data));
    throw error;
  }
  await rm(recoveryChoicePath(data));
}

/**
 * Opens the gate, which blocks all nodes until the database is checked for lost commits. It skips that check,
 * because the restore will suspend all accounts. Returns undefined if that restore was already promoted, so
 * that a leftover file cannot end recovery mode.
 */
export const openForRestore = (
  { id }: PendingRestore,
  parts: ReconcilerParts,
): Promise<Outcome | undefined> =>
  enterGate(parts.database, async (inside) => {
    const { restore } = (await readStoredState(inside, parts.postgres, parts.engine)) ?? {};
    if (restore?.id !== id || restore.promoted === 'no')
      return { is: 'open', head: await openGateAndClearReports(inside), gap: null, isIntact: false };
    if (!inside.head.isOpen) await closeGate(inside);
    return undefined;
  });

/** Returns the latest theft that the repository records. An outage must not prevent keeping the database. */
async function findTheftInRepository(parts: ReconcilerParts): Promise<Theft | undefined> {
  const isAvailable = (await findNewest(parts, false)) !== undefined;
  return isAvailable && parts.repository ? findNewestTheft(parts.repository.files) : undefined;
}

async function markRestored(
  { id, way }: RecoveryChoice,
  inside: InsideGate,
  {
    newest,
    theft,
  }: { readonly newest: Archive<RecoveryPoint> | undefined; readonly theft: Theft | undefined },
  parts: ReconcilerParts,
): Promise<PendingRestore> {
  const state = await readStoredState(inside, parts.postgres, parts.engine);
  if (state === undefined)
    throw new BackupError('target', 'the database is empty, so there is nothing to recover');
  // Refuse a reused id, with which the first start would treat the restore as complete, and suspend no
  // account.
  if (state.restore?.id === id) throw new BackupError('target', 'this choice was carried out before');
  if (inside.head.isOpen && (await readLiveNodes(inside, parts.clock.now())).length > 0)
    throw new BackupError('target', 'the database has running nodes: stop them all, and wait ten seconds');
  const point = way === 'forward' ? await rollForward(state, newest, parts) : undefined;
  const isBeforeTheft = await lacksTheft(state.rows, theft);
  const own = BigInt(inside.head.position);
  const rolled = BigInt(point?.summary.position ?? 0);
  // The repository may lack revocations that were acknowledged while it was unavailable. If a node has seen
  // such a change, the accounts stay suspended.
  const after = point && (await readStoredState(inside, parts.postgres, parts.engine));
  const isUpToDate = after !== undefined && !(await reportedLosses(after)).includes('decisions');
  // The first start cannot check the rows that are in no backup, so delete those that could affect an
  // authorization.
  await resetChangeFeed(
    inside,
    [...emptiedTables(parts.tables), sharedSettingsTable.name, progressTable.name],
    String(own > rolled ? own : rolled),
  );
  await recordRestore(inside, id);
  await acceptLostCommits(inside);
  // Close the gate instead of deleting the nodes' reports of what they have seen. The reports must stay until
  // the choice is removed, so that a retry gets the same result.
  await closeGate(inside);
  return {
    format: 2,
    id,
    store: 'in-place',
    isRecovery: true,
    clusters: [],
    proofs: [],
    backup: point?.summary.repository ?? '',
    path: parts.repository?.path ?? '',
    time: point?.summary.time ?? state.journal.lastTime,
    newestPoint: (isUpToDate && point?.hash) || null,
    ...(isBeforeTheft && { predatesTheft: true }),
  };
}

async function rollForward(
  state: StoredState,
  newest: Archive<RecoveryPoint> | undefined,
  parts: ReconcilerParts,
) {
  const roll = await rollPartsFor(parts, state, newest);
  if (roll === undefined)
    throw new BackupError(
      'unavailable',
      'the backup repository has no recovery point of this server that can be read',
    );
  const missed = await findMissed(roll);
  if (missed.points.length > 0) await applyPoints(roll, missed);
  return roll.newest;
}
