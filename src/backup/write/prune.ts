/**
 * Prunes a backup repository: removes the recovery points before a complete snapshot, and the files that only
 * those points need. A *copy* is a file with a large object or a volume block. A *content index* lists the
 * copies that a recovery point needs.
 */

import { assertDefined } from '@lockholm/base/ids';
import { findAbsentIndexes } from '../copies/walk.ts';
import { blameFile, changedPoints, FileDamage, ignoreDamage, missingFile } from '../errors.ts';
import { type Archive, checkArchive, openArchive, readRecords } from '../repository/archive.ts';
import { findCopy, readCopy } from '../repository/copies.ts';
import { decryptRowName } from '../repository/encrypted-records.ts';
import { isInRanges, listAbandoned } from '../repository/histories.ts';
import type { ContentSummary, RecoveryPoint } from '../repository/recovery-point.ts';
import { fingerprintOf, type RepositoryAccess } from '../repository/removals.ts';
import type { Repository } from '../repository/repository.ts';
import {
  copyName,
  endName,
  firstRetained,
  listCopies,
  listNumbered,
  pointName,
  pointNumberOf,
  putFile,
  rangesName,
  requireRepository,
  snapshotName,
  startName,
  withoutAlias,
} from '../repository/repository.ts';
import { putMarker } from '../repository/reserve.ts';
import { unusedCopies } from '../repository/unused-copies.ts';
import { baseOfCopy, manifestPath } from '../volumes/capture.ts';
import type { RecoveryPointWriter } from './recovery-point-writer.ts';
import type { BackupSource } from './source.ts';
import { isOfEarlierSeal, openAuthentic } from './verify-macs.ts';

/** Unused copies are removed in batches of this size. */
const UNUSED_AT_ONCE = 10_000;

export interface KnownSnapshot extends RecoveryPoint, Omit<ContentSummary, 'lost'> {
  /**
   * The number of rows, files and ranges that the server had lost or found damaged. A failed verification
   * counts as one more loss. Undefined while the content is being copied.
   */
  readonly lost: number | undefined;
  /** The bytes of its rows and small objects, which a new snapshot stores again. */
  readonly size: number;
}

/**
 * Returns the retained snapshots, oldest first, without those that are damaged or whose recovery point was
 * never written.
 */
export const listSnapshots = (repository: Repository, source: BackupSource) =>
  readSnapshots(repository, (name) => openAuthentic(repository, name, source), Infinity);

/**
 * Like `listSnapshots`, for the snapshots before the recovery point `before` that were written under an
 * earlier seal. The key of their MACs is gone, so they MUST only be used to prune the points before them. An
 * attacker who forges them gains nothing from that, because the attacker could also remove such files, or put
 * them back. In a bucket they are encrypted too, so none is returned.
 */
export async function listSnapshotsOfEarlierSeals(
  repository: Repository,
  source: BackupSource,
  before: number,
): Promise<readonly KnownSnapshot[]> {
  if (source.domain.inForce.sealGeneration === 1) return [];
  const found = await readSnapshots(repository, (name) => openArchive(repository, name), before);
  return found.filter((snapshot) => isOfEarlierSeal(snapshot, source));
}

async function readSnapshots(
  repository: Repository,
  open: (name: string) => Promise<Archive<unknown>>,
  before: number,
): Promise<readonly KnownSnapshot[]> {
  const read = async <Summary>(name: string) =>
    (await open(name).catch(ignoreDamage))?.summary as Archive<Summary>['summary'] | undefined;
  const first = await firstRetained(repository);
  const found: KnownSnapshot[] = [];
  for (const name of await listNumbered(repository, 'snapshots')) {
    if (pointNumberOf(name) >= before) break;
    const snapshot = await read<RecoveryPoint>(name);
    if (
      !snapshot?.content ||
      snapshot.number < first ||
      (await read<RecoveryPoint>(pointName(snapshot.number)))?.id !== snapshot.id
    )
      continue;
    const content = await read<ContentSummary>(snapshot.content);
    const ranges = await repository.size(rangesName(snapshot.content)).catch(ignoreDamage);
    const lost = content && content.lost + (snapshot.isVerified === false ? 1 : 0);
    const lostRows = content?.lostRows?.map((row) => decryptRowName(repository, row)) ?? [];
    found.push({ ...content, ...snapshot, lost, lostRows, size: snapshot.records.size + (ranges ?? 0) });
  }
  return found;
}

/** Rejects if another writer has added a recovery point. */
export async function requireSoleWriter(
  repository: Repository,
  writer: Pick<RecoveryPointWriter, 'lastNumber'>,
): Promise<void> {
  // Read the writer's last number after the listing, because this writer may add recovery points meanwhile.
  const end = (await listNumbered(repository, 'end')).at(-1) ?? '';
  if (end > endName(writer.lastNumber)) throw changedPoints();
}

/**
 * Returns a test for the files before `kept` that stay because of a rollback: those of abandoned histories,
 * whose indexes then keep their copies, and the images of HSMs that a rollback has taken up again. It rejects
 * with FileDamage if it cannot tell which images an abandoned history needs.
 */
async function findSparedFiles(
  repository: Repository,
  kept: RecoveryPoint,
): Promise<(name: string) => boolean> {
  const ranges = (await listAbandoned(repository)).filter(({ first }) => first < kept.number);
  const later = (await listNumbered(repository, 'snapshots')).filter(
    (name) => pointNumberOf(name) > kept.number,
  );
  // A disk that is briefly unmounted lists nothing.
  await requireRepository(repository);
  // An image keeps the number of the recovery point that first had it. Each history begins with a snapshot.
  const images = new Set<string>();
  const addImages = async (name: string): Promise<void> => {
    const { summary } = await openArchive<RecoveryPoint>(repository, name);
    for (const { copy } of summary.clusters) images.add(copy);
  };
  for (const name of ranges.map(({ first }) => pointName(first)))
    await addImages(name).catch(blameFile(name));
  for (const name of later) await addImages(name).catch(ignoreDamage);
  return (name) => images.has(name) || (!name.startsWith('start/') && isInRanges(name, ranges));
}

/** Removes old recovery points and unused copies, while the writer continues to add points. */
export class Pruner {
  /**
   * The writer MUST use this access. It records which copies new recovery points use, so that pruning keeps
   * those.
   */
  readonly repository: RepositoryAccess;
  /**
   * The audit log files whose hashes were checked. Every snapshot names them again, and one check is enough.
   */
  readonly #intactLogFiles = new Set<string>();
  /**
   * The hashed names of the copies that the writer has used during this pruning. Undefined at other times.
   */
  #usedWhilePruning: Set<number> | undefined;
  readonly #listCaptureIds: () => Promise<ReadonlySet<string>>;
  readonly #scratch: string;

  /**
   * `listCaptureIds` returns the ids of the server's current captures (frozen copies of volumes). The
   * backed-up changes that are based on those are kept. `scratch` is the folder for temporary files.
   */
  constructor(
    repository: RepositoryAccess,
    listCaptureIds: () => Promise<ReadonlySet<string>>,
    scratch: string,
  ) {
    this.#scratch = scratch;
    this.#listCaptureIds = listCaptureIds;
    this.repository = {
      ...repository,
      copy: (name, source) => {
        this.#usedWhilePruning?.add(fingerprintOf(name));
        return repository.copy(name, source);
      },
    };
  }

  /**
   * Drops everything before `kept`, except the abandoned histories. It can be interrupted at any step, and repeated. Calls MUST NOT overlap.
   * Rejects with FileDamage if damage prevents it from verifying `kept`, or from listing the copies that the
   * remaining recovery points need.
   */
  async prune(
    kept: RecoveryPoint,
    writer: Pick<RecoveryPointWriter, 'copied' | 'head' | 'lastNumber'>,
  ): Promise<void> {
    const { repository } = this;
    const content = assertDefined(kept.content ?? undefined, 'content index');
    const hsmBackups = kept.clusters.map(({ copy }) => copy);
    const archives = [pointName(kept.number), snapshotName(kept), content, rangesName(content)];
    // Check the snapshot first, because it is about to become the only way to restore.
    for (const name of archives) await checkArchive(repository, name).catch(blameFile(name));
    for (const name of hsmBackups) await readCopy(repository, name).catch(blameFile(name));
    await this.#checkCopies(kept, content);
    // The marker names the oldest retained point. If it does not fit, it is tried again after each removal.
    // Until then, the removed recovery points look like damage to a reader.
    const mark = () => putMarker(repository, startName(kept.number));
    const isSpared = await findSparedFiles(repository, kept);
    let isMarked = await mark();
    const markAgain = async (): Promise<void> => {
      isMarked ||= await mark();
    };
    await repository.removePointsBefore(kept, markAgain, isSpared);
    this.#usedWhilePruning = new Set();
    try {
      // After this wait, every earlier copy is in an index. Later copies are in `#usedWhilePruning`.
      await writer.copied();
      await this.#removeUnused(this.#usedWhilePruning, content, writer);
    } finally {
      this.#usedWhilePruning = undefined;
    }
    if (!isMarked) await putFile(repository, startName(kept.number), '');
  }

  /**
   * Checks the copies that a snapshot needs. The audit log's files are read in full, because pruning removes
   * the recovery points that have a second copy of them. Objects are only checked to exist, because reading
   * them all would take too long.
   */
  async #checkCopies({ segments }: RecoveryPoint, index: string): Promise<void> {
    const { repository } = this;
    for (const name of segments.map(copyName)) {
      await (this.#intactLogFiles.has(name) ? findCopy : readCopy)(repository, name).catch(blameFile(name));
      this.#intactLogFiles.add(name);
    }
    for await (const [head] of readRecords(repository, await openArchive(repository, index)))
      if (head[0] === 'file')
        await findCopy(repository, copyName(head[1])).catch(blameFile(copyName(head[1])));
  }

  /**
   * Removes the copies that no index names. `recent` has the hashed names of the copies that the writer has
   * used since its last index.
   */
  async #removeUnused(
    recent: ReadonlySet<number>,
    keptIndex: string,
    writer: Pick<RecoveryPointWriter, 'head' | 'lastNumber'>,
  ): Promise<void> {
    const { repository } = this;
    const head = writer.head?.summary;
    // Stop if an index is missing, because the copies that only it names would look unused.
    for await (const name of head ? findAbsentIndexes(repository, head) : [])
      throw new FileDamage(name, missingFile(name).message);
    let captureIds: ReadonlySet<string> | undefined;
    const isNeeded = (name: string): boolean =>
      recent.has(fingerprintOf(withoutAlias(name))) || captureIds?.has(baseOfCopy(name) ?? '') === true;
    const checks = { requireSoleWriter: () => requireSoleWriter(repository, writer), isNeeded };
    const unused: string[] = [];
    const named = namedCopies(repository, keptIndex);
    for await (const name of unusedCopies(listCopies(repository), named, this.#scratch, ownerOf)) {
      captureIds ??= await this.#listCaptureIds();
      if (isNeeded(name)) continue;
      unused.push(name);
      if (unused.length === UNUSED_AT_ONCE) await repository.removeCopies(unused.splice(0), checks);
    }
    await repository.removeCopies(unused, checks);
    // Remove the copies that are encrypted under an earlier seal.
    await repository.removeEarlierCopies();
  }
}

/**
 * Returns the copy that decides whether `name` is needed. No index names the copies of differential captures,
 * so they stay for as long as an index names the manifest of their base.
 */
function ownerOf(name: string): string {
  const base = baseOfCopy(name);
  return base === undefined ? name : copyName(manifestPath(base));
}

/** Yields the name of each copy that a snapshot or a content index needs, many of them repeatedly. */
async function* namedCopies(repository: Repository, keptIndex: string): AsyncGenerator<string> {
  const snapshots = await listNumbered(repository, 'snapshots');
  const indexes = await listNumbered(repository, 'content');
  // A disk that is briefly unmounted lists nothing, which must not make every copy look unused.
  if (snapshots.length === 0 || !indexes.includes(keptIndex)) throw missingFile(keptIndex);
  for (const name of snapshots) {
    // A snapshot whose summary is damaged cannot be restored, and so needs no log file.
    const snapshot = await openArchive<RecoveryPoint>(repository, name).catch(ignoreDamage);
    if (snapshot === undefined && (await repository.size(name)) === undefined) throw missingFile(name);
    yield* snapshot?.summary.segments.map(copyName) ?? [];
  }
  for (const name of indexes)
    try {
      for await (const [head] of readRecords(repository, await openArchive(repository, name)))
        if (head[0] === 'file') yield copyName(head[1]);
    } catch (error) {
      blameFile(name)(error);
    }
}
