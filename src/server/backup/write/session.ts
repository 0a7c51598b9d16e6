/**
 * A session is the use of a repository, from opening it until the first failure.
 *
 * A server whose disk was rolled back, or that another has replaced, lacks changes that the repository has.
 * If it wrote on, it would bury those changes, and revoked rights would work again. So a session opens only
 * if the server has everything in the repository's newest point (`readOwnHead`).
 *
 * An open session writes points, takes a snapshot every day, and prunes what is past the retention. It caches
 * what the repository contains. After a failure that may be wrong, so continuous.ts opens a new session.
 */

import { isoTime } from '../../../base/aws/operator-shapes.ts';
import { listGaps } from '../../log/history/gaps.ts';
import type { LogSnapshot } from '../../platform/audit/journal/transfer.ts';
import type { ClockGuard } from '../../platform/jobs/clock-guard.ts';
import { BackupError, OutdatedError, ReplacedError, RolledBackError } from '../errors.ts';
import { getBackup, leaveOtherRepositories, updateBackup, withPoint } from '../record.ts';
import { refuseCopiedFolder } from '../recover/copied-folder.ts';
import type { RepositoryPlace } from '../repository/access.ts';
import { type Archive, isOutline, openPoint, readRecords } from '../repository/archive.ts';
import { mayRepeatEvents, type Point } from '../repository/point.ts';
import type { RepositoryAccess } from '../repository/removals.ts';
import type { Repository } from '../repository/repository.ts';
import {
  firstRetained,
  listNumbered,
  pointName,
  pointNumberOf,
  readIdentity,
} from '../repository/repository.ts';
import { Reserve } from '../repository/reserve.ts';
import { unnumberedIn } from '../repository/unnumbered.ts';
import { VolumeChanges } from '../volumes/changes.ts';
import { isOfEarlierSeal, requireAuthentic } from './authentic.ts';
import { canCatchUp, freeSpace, maintain, type SessionState, type WritePoint } from './maintenance.ts';
import { PointWriter } from './point-writer.ts';
import { type KnownSnapshot, listSnapshots, Pruner, requireSoleWriter } from './prune.ts';
import type { BackupSource } from './source.ts';

export interface SessionParts extends RepositoryPlace {
  readonly source: BackupSource;
  readonly days: () => number;
  readonly guard: Pick<ClockGuard, 'check'>;
  /** Returns the hash of the point that this server was restored from, if it was promoted as up to date. */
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
 * `number` is the number of the point in question. It can come from a successor only if it is not before this
 * server's first point.
 */
async function relationTo(id: string, number: number, source: BackupSource): Promise<Relation> {
  const record = await getBackup(source.rows, id);
  if (record === undefined) return 'unknown';
  const { timeline = { id: '', from: 1 }, isLeft } = record.value;
  return !isLeft && timeline.id === source.timeline() && timeline.from <= number ? 'current' : 'former';
}

/**
 * Returns an error that causes no hold for a former repository, whose later history proves nothing about this
 * server.
 */
const doubtAbout = (relation: Relation, message: string): BackupError =>
  relation === 'former' ? new BackupError('behind', message) : new OutdatedError(message, false);

const otherHistory = (finding: string, relation: Relation): BackupError =>
  doubtAbout(
    relation,
    `${finding} That point belongs to another history: check that --backup names this server's current repository`,
  );
const unprovenSuccessor = (name: string, relation: Relation): BackupError =>
  doubtAbout(
    relation,
    `${name} cannot be authenticated. Check that --backup names this server's current repository. If it does, ` +
      'either another server has replaced this one, or the point was forged and this server needs a new repository',
  );

/** Returns the id of a repository and its newest point. Writes nothing. */
export async function readHead(repository: Repository, source: BackupSource) {
  const { id } = await readIdentity(repository);
  const name = (await listNumbered(repository, 'points')).at(-1);
  if (pointNumberOf(name ?? pointName(1)) < (await firstRetained(repository)))
    throw new BackupError('damaged', 'its points were removed: use a new repository');
  if (name === undefined) return { id, head: undefined };
  const head = await openPoint(repository, name);
  // The point cannot be authenticated, because the key of its MAC is gone. That is safe: the next point is a
  // snapshot, and uses only this one's number and hash.
  if (isOfEarlierSeal(head.summary, source)) return { id, head };
  return {
    id,
    head: await requireAuthentic(head, source).catch(async (error: unknown) => {
      const relation = await relationTo(id, pointNumberOf(name), source);
      if (error instanceof BackupError && error.code === 'damaged' && (await awaitsNewSeal(id, source)))
        throw unprovenSuccessor(name, relation);
      if (error instanceof ReplacedError && relation !== 'current')
        throw otherHistory(`${name} was written after a rotation of the seal by another server.`, relation);
      throw error;
    }),
  };
}

/**
 * Returns whether the repository has no point since this server's last rotation of the seal. In that time, a
 * point that cannot be authenticated may come from a successor, so it stops the server. At any other time it
 * must not, or a forged point could stop the server.
 */
async function awaitsNewSeal(id: string, { rows, domain }: BackupSource): Promise<boolean> {
  const { sealGeneration } = domain.inForce;
  const record = sealGeneration > 1 ? await getBackup(rows, id) : undefined;
  return record !== undefined && (record.value.seal ?? 1) < sealGeneration;
}

/** Whether this server once had the state of the point, or has recorded a gap for it. */
async function isOwnPast(
  repository: Repository,
  head: Archive<Point>,
  { source, continues }: SessionParts,
): Promise<boolean> {
  if (head.summary.timeline !== source.timeline()) return head.hash === continues();
  const position = await source.store.position();
  await source.journal.catchUp();
  if (await hasPoint(repository, head, position, source.journal)) return true;
  return source.isNode && (await listGaps(source.rows)).some(({ leaves }) => leaves === head.hash);
}

/** Whether a store at this position, with this journal, has everything that a point of its timeline has. */
export async function hasPoint(
  repository: Repository,
  point: Archive<Point>,
  position: string,
  log: Pick<LogSnapshot, 'first' | 'read'> & Partial<Pick<LogSnapshot, 'unnumbered'>>,
): Promise<boolean> {
  const { size, lastEvent } = point.summary.journal;
  if (BigInt(point.summary.position) > BigInt(position)) return false;
  if (size <= log.first) return true;
  // An old copy of the store may have grown to the same size with other events.
  const missing = new Set(await unnumberedOf(repository, point));
  for (const { id } of log.unnumbered ?? []) missing.delete(id);
  for await (const { id, index } of log.read(size - 1)) {
    if (index === size - 1 && lastEvent !== '' && id !== lastEvent) return false;
    missing.delete(id);
    if (missing.size === 0) return true;
  }
  return false;
}

async function unnumberedOf(repository: Repository, point: Archive<Point>): Promise<readonly string[]> {
  const ids: string[] = [];
  if (!isOutline(point) && !mayRepeatEvents(point.summary))
    for await (const [head, body] of readRecords(repository, point))
      for (const { id } of unnumberedIn(head, body)) ids.push(id);
  return ids;
}

/** Returns the first sentence of every message about a point that the server lacks. */
export const behindText = (path: string, { time }: Point): string =>
  `This server is behind its backup repository ${path}, whose point of ${isoTime(time)} it does not have.`;

/**
 * Reads the newest point. Rejects with BackupError `behind` if the point is ahead of this server's data, or
 * if the data folder is a copy.
 */
export async function readOwnHead(repository: Repository, parts: SessionParts) {
  const { source, path } = parts;
  const { id, head } = await readHead(repository, source);
  if (head?.summary.isLone)
    throw new BackupError(
      'target',
      'it is a lone snapshot, which pruning would erase: create a repository with lockholm backup init',
    );
  if (head === undefined) return { id, head };
  const isAuthentic = !isOfEarlierSeal(head.summary, source);
  if (await isOwnPast(repository, head, parts)) {
    if (isAuthentic) await refuseCopiedFolder(head.summary, source);
    return { id, head };
  }
  if (!isAuthentic) {
    if (await awaitsNewSeal(id, source))
      throw unprovenSuccessor(head.name, await relationTo(id, pointNumberOf(head.name), source));
    throw new BackupError('damaged', `${head.name} was written by another server: use a new repository`);
  }
  // From here on the point is authentic, unlike `id`.
  const behind = behindText(path, head.summary);
  const { timeline, number } = head.summary;
  const relation = await relationTo(head.summary.repository, number, source);
  if (timeline === source.timeline())
    throw new RolledBackError(
      `${behind} Its data was put back, or it is a copy.`,
      { hash: head.hash, number },
      relation === 'current',
    );
  if (relation !== 'current') throw otherHistory(behind, relation);
  throw new ReplacedError(
    `${behind} Another server has replaced it. Restore the repository; to keep this state instead, run lockholm recover --keep, and give it a new repository`,
  );
}

export interface BackupSession {
  /** The repository's id. */
  readonly id: string;
  readonly writer: PointWriter;
  readonly volumes: VolumeChanges;
  snapshots(): readonly KnownSnapshot[];
  /** Whether content could not be copied for the last snapshot, or since. */
  lacksContent(): boolean;
  /** Rejects if the repository cannot be written. */
  probe(): Promise<void>;
  /**
   * Takes a snapshot if one is due, and prunes by retention. With `now`, only a new snapshot is kept. The
   * writer MUST have written a point.
   */
  maintain(writePoint: WritePoint, now: boolean, allowsIncomplete?: boolean): Promise<void>;
  /** Whether content was skipped, and there is now space for it. */
  canCatchUp(): Promise<boolean>;
}

/** Rejects like `readOwnHead`. */
export async function openSession(
  parts: SessionParts,
  access: RepositoryAccess,
  failed: (error: unknown) => void,
): Promise<BackupSession> {
  const { source, days, guard } = parts;
  const pruner = prunerOf(access, source);
  const { repository } = pruner;
  const { id, head } = await readOwnHead(repository, parts);
  await repository.removeUploads();
  const state: SessionState = {
    snapshots: await listSnapshots(repository, source),
    hasLostContent: false,
    isSuccessor: head !== undefined && head.summary.timeline !== source.timeline(),
  };
  const reserve = new Reserve(repository);
  const writer: PointWriter = new PointWriter({
    source,
    repository,
    id,
    head,
    isLone: false,
    reserve,
    announce: pointRecorder(parts, id, state, () => writer.head?.summary.seal ?? 1),
    failed,
    lost() {
      state.hasLostContent = true;
    },
  });
  writer.resume();
  const volumes = trackVolumes(source, repository, reserve, writer, state);
  const maintenance = { id, source, days, guard, pruner, reserve, writer, volumes, state };
  return {
    id,
    writer,
    volumes,
    snapshots: () => state.snapshots,
    lacksContent: () => state.hasLostContent || (state.snapshots.at(-1)?.lost ?? 0) > 0,
    probe: () => repository.probe(),
    maintain: (writePoint, now, allowsIncomplete = false) =>
      maintain(maintenance, writePoint, now, allowsIncomplete),
    canCatchUp: async () => writer.incomplete === 0 && canCatchUp(maintenance, false).catch(() => false),
  };
}

/** Like `freeSpace`, for a repository that is too full for a session. No session may be open meanwhile. */
export async function freeFullRepository(
  parts: SessionParts,
  access: RepositoryAccess,
  now: boolean,
  allowsIncomplete: boolean,
): Promise<void> {
  const { source } = parts;
  const pruner = prunerOf(access, source);
  const { id, head } = await readOwnHead(access, parts);
  await access.removeUploads();
  const state = { snapshots: await listSnapshots(access, source), hasLostContent: false, isSuccessor: false };
  // This writer only checks that no other server has continued the repository.
  const unused = async () => undefined;
  const writer = new PointWriter({
    source,
    repository: access,
    id,
    head,
    isLone: false,
    announce: unused,
    failed: unused,
  });
  await freeSpace({ ...parts, id, pruner, writer, state }, now, allowsIncomplete);
}

/** Returns a function that adds a point to the server's record of the repository `id`. */
function pointRecorder(
  { source, path, days, bucket }: SessionParts,
  id: string,
  state: SessionState,
  sealGeneration: () => number,
): (point: Point) => Promise<void> {
  const provider = bucket && { provider: new URL(bucket.settings.endpoint).host };
  let hasLeftOthers = false;
  return async (point) => {
    await updateBackup(source.rows, id, (known) => {
      const seal = sealGeneration();
      const {
        deleted: _,
        isLeft: _isLeft,
        ...record
      } = known ?? { id, created: state.snapshots[0]?.time ?? point.time };
      const isNewTimeline = point.timeline !== (known?.timeline?.id ?? '');
      return withPoint(
        {
          ...record,
          kind: 'repository',
          status: 'Complete',
          path,
          days: days(),
          ...provider,
          ...(seal > 1 && { seal }),
          ...(isNewTimeline && { timeline: { id: point.timeline, from: point.number } }),
        },
        point,
      );
    });
    if (!hasLeftOthers) await leaveOtherRepositories(source.rows, id);
    hasLeftOthers = true;
  };
}

function trackVolumes(
  source: BackupSource,
  repository: Pruner['repository'],
  reserve: Reserve,
  writer: PointWriter,
  state: SessionState,
): VolumeChanges {
  return new VolumeChanges({
    source,
    repository,
    reserve,
    hasShortfall: () => writer.shortfall.current !== undefined,
    copied: () => writer.copied(),
    async remove(names) {
      // Pruning removes them instead, because `rereadRemovals` must not overlap with a removal.
      if (state.isSuccessor) return;
      await repository.removeCopies(names, {
        requireSoleWriter: () => requireSoleWriter(repository, writer),
      });
    },
  });
}

const prunerOf = (access: RepositoryAccess, { captures, data }: SessionParts['source']): Pruner =>
  new Pruner(access, async () => new Set((await captures.list()).map(({ id }) => id)), data);
