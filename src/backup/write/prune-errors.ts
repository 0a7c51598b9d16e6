/**
 * Decides when damage must stop the pruning of a backup repository, and builds the messages that explain the
 * reason and the next step to the operator.
 */

import { printable } from '@lockholm/base/text/printable';
import { BackupError } from '../errors.ts';
import { isComplete } from '../repository/recovery-point.ts';
import type { KnownSnapshot } from './prune.ts';
import type { BackupSource } from './source.ts';

export const ALLOW_INCOMPLETE = 'lockholm backup prune --now --allow-incomplete';

export const ROWS_CONTRADICT_LOG = 'rows contradict the audit log';
const CORRUPT = 'the database is corrupt';
const ROWS_MISSING =
  'rows were missing from the database at the newest snapshot (unless that is resolved already, follow ' +
  'docs/operations/recovery.md#data-is-damaged: lockholm backup restore gets lost rows back)';

interface PruningState {
  readonly source: Pick<BackupSource, 'store' | 'hasRefusedRows'>;
  readonly state: {
    readonly snapshots: readonly KnownSnapshot[];
    readonly historyFrom: number;
    readonly obstacle?: { readonly reason: string } | undefined;
  };
}

/** Returns the reason why damage prevents the pruning of old recovery points, if it does. */
export function whyPruningStopped({ source, state }: PruningState): string | undefined {
  const newest = state.snapshots.at(-1);
  if (source.store.damage() !== undefined) return CORRUPT;
  if (source.hasRefusedRows()) return ROWS_CONTRADICT_LOG;
  // Leave out the names of objects, because the text goes into an alert whose readers may not be allowed to
  // see them.
  const lostRows = newest?.lostRows?.filter((row) => !/^(?:object|upload)/.test(row)) ?? [];
  return (newest?.lost ?? 0) > 0 ? describeSnapshotLoss({ ...newest, lostRows }) : state.obstacle?.reason;
}

/**
 * Whether any old recovery point may have the last copy of a database row or an object. That is so if no
 * snapshot has passed its verification, if rows contradict the audit log, or if only abandoned snapshots are
 * complete.
 */
export function needsAllPoints({ source, state: { snapshots, historyFrom } }: PruningState): boolean {
  const isNoneVerified = snapshots.length > 0 && snapshots.every(({ isVerified }) => isVerified === false);
  const isAbandoned = (snapshots.findLast(isComplete)?.number ?? historyFrom) < historyFrom;
  return source.hasRefusedRows() || isNoneVerified || isAbandoned;
}

/**
 * Whether pruning has stopped only because the newest snapshot is incomplete, although the previous one was
 * complete. Another snapshot may then fix it.
 */
export function awaitsRetry({ source, state }: PruningState): boolean {
  const [last, before] = state.snapshots.toReversed();
  return Boolean(last?.lost) && last?.isVerified !== false && !before?.lost && !source.hasRefusedRows();
}

/**
 * If the newest recovery point depends on a snapshot of a damaged database, and earlier points do not,
 * returns the time that selects the newest of those earlier points.
 */
export function findLastGoodTime(snapshots: readonly KnownSnapshot[]): number | undefined {
  const good = snapshots.findLastIndex(({ isVerified }) => isVerified !== false);
  const newChain = good < 0 ? undefined : snapshots.slice(good + 1).find(({ hasChanges }) => !hasChanges);
  return newChain && newChain.time - 1;
}

/** Throws BackupError if the database is known to be corrupt. No flag overrides this. */
export function requireIntactDatabase({ store }: Pick<BackupSource, 'store'>): void {
  if (store.damage() !== undefined)
    throw new BackupError('damaged', `${CORRUPT}, so nothing is pruned: lockholm status shows the next step`);
}

/** Rejects with BackupError if the saved seal opens only earlier recovery points. No flag overrides this. */
export async function requireSavedSeal(source: Pick<BackupSource, 'isRotationUnsaved'>): Promise<void> {
  if (await source.isRotationUnsaved())
    throw new BackupError(
      'seal',
      'the rotated seal is not known to be saved, so nothing is pruned. On the machine that has the seal, run: lockholm seal save',
    );
}

/** Rejects with BackupError if a key or another row that authorization depends on is missing or outdated. */
export async function requireCurrentRows(
  source: Pick<BackupSource, 'compareRows' | 'hasRefusedRows'>,
): Promise<void> {
  await source.compareRows();
  if (source.hasRefusedRows()) throw nothingPruned(ROWS_CONTRADICT_LOG);
}

const examplesOf = ({ lostRows }: Pick<KnownSnapshot, 'lostRows'> = {}): string =>
  lostRows?.length ? ` (${printable(lostRows.join(', '))})` : '';

export const describeSnapshotLoss = (
  snapshot: Pick<KnownSnapshot, 'lostRows' | 'isVerified'> | undefined,
): string =>
  snapshot?.isVerified === false
    ? ROWS_MISSING
    : `the newest snapshot lacks content that is lost or damaged${examplesOf(snapshot)}`;

export const nothingPruned = (reason: string): BackupError =>
  new BackupError(
    'damaged',
    `${reason}, so nothing is pruned: lockholm admin scrub names all damage, and repairs what it can; ` +
      `restore or delete the rest, or discard it with ${ALLOW_INCOMPLETE}`,
  );

/**
 * Returns the error for an incomplete snapshot, after content of the last complete recovery point was removed
 * to make space for it.
 */
export function noCompletePoint(newest: KnownSnapshot | undefined): BackupError {
  const reason = newest?.skipped
    ? 'the new snapshot still does not fit. Add space'
    : `${describeSnapshotLoss(newest)}. Run lockholm admin scrub, which names all damage, and repairs what it can`;
  return new BackupError(
    'damaged',
    `overwritten and deleted content was removed to make space, and no recovery point is complete now: ${reason}`,
  );
}
