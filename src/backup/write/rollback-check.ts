/**
 * Detects a rollback, by comparing a server with the newest recovery point of its repository.
 *
 * A server whose disk was rolled back, or that another has replaced, lacks changes that the repository has.
 * If it continued to write, it would bury those changes, and revoked permissions would work again. So the
 * server writes only if the server has everything in the repository's newest point (`requireCurrentHead`).
 *
 * If that point is damaged, the one before it is compared. An attacker gains nothing from this, because an
 * attacker who can damage the point can also remove it.
 *
 * A *timeline* is a server's history since its last restore. A *successor* is a server that was restored from
 * the repository, and has continued it on a new timeline. The *head* is the newest intact recovery point.
 * Each rotation of the seal changes the key of the MACs, so a server can authenticate only the points of its
 * current seal.
 */

import { isoTime } from '@lockholm/base/aws/operator-shapes';
import type { LogSnapshot } from '@lockholm/platform/audit/journal/transfer';
import type { ClockGuard } from '@lockholm/platform/jobs/clock-guard';
import {
  BackupError,
  damagedFile,
  ignoreDamage,
  OutdatedError,
  ReplacedError,
  RolledBackError,
} from '../errors.ts';
import type { LastCopies } from '../last-copies/list.ts';
import { getBackup } from '../record.ts';
import type { RepositoryPlace } from '../repository/access.ts';
import { type Archive, isOutline, readRecords } from '../repository/archive.ts';
import { readIdentity } from '../repository/identity.ts';
import { findNewestRecoveryPoint } from '../repository/newest.ts';
import type { RecoveryPoint } from '../repository/recovery-point.ts';
import type { Repository } from '../repository/repository.ts';
import { pointNumberOf, requireRepository } from '../repository/repository.ts';
import { unnumberedIn } from '../repository/unnumbered.ts';
import { refuseCopiedFolder } from './copied-folder.ts';
import type { BackupSource } from './source.ts';
import { isOfEarlierSeal, requireAuthentic } from './verify-macs.ts';

export interface SessionParts extends RepositoryPlace {
  readonly source: BackupSource;
  /** Without it, nothing is recorded about last copies. */
  readonly lastCopies?: LastCopies;
  readonly days: () => number;
  readonly guard: Pick<ClockGuard, 'check'>;
  /**
   * Returns the hash of the recovery point after which this server writes, if the operator has promoted it to
   * continue the repository.
   */
  readonly continues: () => string | undefined;
}

/**
 * How a repository relates to this server.
 * - `current`: the server writes to it.
 * - `former`: the server wrote to it before a restore, or before it changed to another repository.
 * - `unknown`: the server has no record of it. It belongs to a copy or a drill, or the server's disk is older
 *   than it.
 */
type Relation = 'current' | 'former' | 'unknown';

/**
 * Returns the server's relation to the repository `id`, for the recovery point `number`. That point can come
 * from a successor only if it is not before this server's first point.
 */
async function relationTo(id: string, number: number, source: BackupSource): Promise<Relation> {
  const record = await getBackup(source.rows, id);
  if (record === undefined) return 'unknown';
  const { timeline = { id: '', from: 1 }, isLeft } = record.value;
  return !isLeft && timeline.id === source.timeline() && timeline.from <= number ? 'current' : 'former';
}

/**
 * Returns the error for a recovery point that is not in the server's history. The error stops the server. It
 * also puts the server in recovery mode, except for a former repository, whose later history proves nothing
 * about this server.
 */
const unprovenPointError = (relation: Relation, message: string): BackupError =>
  relation === 'former' ? new BackupError('behind', message) : new OutdatedError(message, false);

const otherHistoryError = (finding: string, relation: Relation): BackupError =>
  unprovenPointError(
    relation,
    `${finding} That recovery point belongs to another history: check that --backup names this server's current repository`,
  );
/** Returns the error for a recovery point that cannot be authenticated, and may be a successor's. */
const possibleSuccessorError = (name: string, relation: Relation): BackupError =>
  unprovenPointError(
    relation,
    `${name} cannot be authenticated. Check that --backup names this server's current repository. If it does, ` +
      'either another server has replaced this one, or the recovery point was forged and this server needs a new repository',
  );

/**
 * Returns the id of a repository, its newest intact recovery point, and the damaged ones after that. Writes
 * nothing. The id comes from the point if that is authentic, because nothing protects the identity file.
 */
export async function readHead(repository: Repository, source: BackupSource) {
  const { head, damaged, isNew } = await findNewestRecoveryPoint(repository);
  const storedId = async () => (await readIdentity(repository)).id;
  if (isNew) return { id: await storedId(), head, damaged };
  if (head === undefined)
    throw new BackupError(
      'damaged',
      'its recovery points were removed, or are all damaged: use a new repository',
    );
  // The recovery point cannot be authenticated, because the key of its MAC is gone. That is safe: the next
  // point is a snapshot, and uses only this point's number and hash.
  if (isOfEarlierSeal(head.summary, source)) return { id: await storedId(), head, damaged };
  await requireAuthentic(head, source).catch(async (error: unknown) => {
    const { name } = head;
    const id = await storedId().catch(() => head.summary.repository);
    const relation = await relationTo(id, pointNumberOf(name), source);
    if (error instanceof BackupError && error.code === 'damaged' && (await awaitsNewSeal(id, source)))
      throw possibleSuccessorError(name, relation);
    if (error instanceof ReplacedError && relation !== 'current')
      throw otherHistoryError(
        `${name} was written after a rotation of the seal by another server.`,
        relation,
      );
    throw error;
  });
  return { id: head.summary.repository, head, damaged };
}

/**
 * Rejects with BackupError unless this server backs up to the repository. Another server's repository is
 * consistent in itself, so a check of its files would find no damage.
 *
 * @param writtenId The id of the repository that the writer has opened, if it has opened one.
 */
export async function requireOwnRepository(
  repository: Repository,
  source: BackupSource,
  writtenId: string | undefined,
): Promise<void> {
  await requireRepository(repository);
  const { head, isNew } = await findNewestRecoveryPoint(repository);
  if (isNew && writtenId === undefined) return;
  const id = head?.summary.repository ?? (await readIdentity(repository)).id;
  const isOwn = writtenId === undefined ? (await getBackup(source.rows, id)) !== undefined : id === writtenId;
  if (!isOwn)
    throw new BackupError(
      'target',
      'the repository is not the one that this server backs up to: mount its own, or correct the setting backup',
    );
}

/** Returns the newest recovery point. Rejects if that is damaged, because it may contain a revocation. */
export async function readNewest(repository: Repository, source: BackupSource) {
  const { head, damaged } = await readHead(repository, source);
  if (damaged[0] !== undefined) throw damagedFile(damaged[0]);
  return head;
}

/**
 * Returns whether the repository has no recovery point since this server's last rotation of the seal. In that
 * time, a point that cannot be authenticated may come from a successor, so it stops the server. At any other
 * time it must not, or a forged point could stop the server.
 */
async function awaitsNewSeal(id: string, { rows, domain }: BackupSource): Promise<boolean> {
  const { sealGeneration } = domain.inForce;
  const record = sealGeneration > 1 ? await getBackup(rows, id) : undefined;
  return record !== undefined && (record.value.seal ?? 1) < sealGeneration;
}

/**
 * Whether this server once had the state of the recovery point, or has recorded that a failover lost that
 * state.
 */
async function isInOwnHistory(
  repository: Repository,
  head: Archive<RecoveryPoint>,
  { source, continues }: SessionParts,
): Promise<boolean> {
  if (head.summary.timeline !== source.timeline()) return head.hash === continues();
  const position = await source.store.position();
  await source.journal.catchUp();
  if (await hasPoint(repository, head, position, source.journal)) return true;
  return source.deployment.isRecordedLoss(source.rows, head.hash);
}

/**
 * Whether a database at `position` in its list of changes, with the audit log `log`, has everything that a
 * recovery point of its timeline has.
 */
export async function hasPoint(
  repository: Repository,
  point: Archive<RecoveryPoint>,
  position: string,
  log: Pick<LogSnapshot, 'first' | 'read'> & Partial<Pick<LogSnapshot, 'unnumbered'>>,
): Promise<boolean> {
  const { size, lastEvent } = point.summary.journal;
  if (BigInt(point.summary.position) > BigInt(position)) return false;
  // The point's entries have all expired from the log, so there is nothing to compare.
  if (size <= log.first) return true;
  // Compare the events' ids, because an old copy of the database may have grown to the same size with other
  // events. The log must have the point's last entry at the same index. Each of the point's unnumbered events
  // must follow that entry, or still be unnumbered. If the point's records are damaged, only its summary is
  // compared.
  const missing = new Set(await unnumberedOf(repository, point).catch(ignoreDamage));
  for (const { id } of log.unnumbered ?? []) missing.delete(id);
  for await (const { id, index } of log.read(size - 1)) {
    if (index === size - 1 && lastEvent !== '' && id !== lastEvent) return false;
    missing.delete(id);
    if (missing.size === 0) return true;
  }
  return false;
}

/** Returns the ids of the recovery point's events that had no index in the audit log yet. */
async function unnumberedOf(
  repository: Repository,
  point: Archive<RecoveryPoint>,
): Promise<readonly string[]> {
  const ids: string[] = [];
  if (!isOutline(point))
    for await (const [head, body] of readRecords(repository, point))
      for (const { id } of unnumberedIn(head, body)) ids.push(id);
  return ids;
}

/** Returns the first sentence of every message about a recovery point that the server lacks. */
export const behindText = (path: string, { time }: RecoveryPoint): string =>
  `This server is behind its backup repository ${path}, whose recovery point of ${isoTime(time)} it does not have.`;

/**
 * Reads the newest recovery point. Rejects with BackupError `behind` if the point is ahead of this server's
 * data, or if the data folder is a copy.
 */
export async function requireCurrentHead(repository: Repository, parts: SessionParts) {
  const { source, path } = parts;
  const { id, head, damaged } = await readHead(repository, source);
  if (head?.summary.isOnDemand)
    throw new BackupError(
      'target',
      'it is an on-demand backup, which pruning would erase: create a repository with lockholm backup init',
    );
  if (head === undefined) return { id, head, damaged };
  const isAuthentic = !isOfEarlierSeal(head.summary, source);
  if (await isInOwnHistory(repository, head, parts)) {
    if (isAuthentic) await refuseCopiedFolder(head.summary, source);
    // A damaged recovery point is accepted as this server's own only in a repository that it has been
    // writing.
    if (damaged[0] !== undefined && (await relationTo(id, pointNumberOf(damaged[0]), source)) !== 'current')
      throw new BackupError(
        'damaged',
        `${damaged[0]} is damaged, and may be another server's: use a new repository`,
      );
    return { id, head, damaged };
  }
  if (!isAuthentic) {
    if (await awaitsNewSeal(id, source))
      throw possibleSuccessorError(head.name, await relationTo(id, pointNumberOf(head.name), source));
    throw new BackupError('damaged', `${head.name} was written by another server: use a new repository`);
  }
  // From here on the recovery point is authentic, unlike `id`.
  const behind = behindText(path, head.summary);
  const { timeline, number } = head.summary;
  const relation = await relationTo(head.summary.repository, number, source);
  // On the same timeline, the server's own data was rolled back. On another, a successor wrote the point, or
  // the repository is the wrong one.
  if (timeline === source.timeline())
    throw new RolledBackError(
      `${behind} Its data was put back, or it is a copy.`,
      { hash: head.hash, number },
      relation === 'current',
    );
  if (relation !== 'current') throw otherHistoryError(behind, relation);
  throw new ReplacedError(
    `${behind} Another server has replaced it. If you restored into a new folder, change the setting \`data\` to that folder. Otherwise restore the repository; to keep this state instead, run lockholm recover --keep`,
  );
}
