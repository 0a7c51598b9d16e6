/**
 * Keeps the records of last copies (../last-copies/records.ts) in step with the repository, for one session.
 *
 * A chain in another repository, or in a bucket under another seal, cannot use any earlier file, and has only
 * what the server can still supply. So before its first recovery point, `begin` records everything as left
 * behind in the former place. Each record then ends on evidence: a recovery point has the cluster's image,
 * the repository has every block of the disk, or a finished snapshot lacks nothing.
 */

import { hash } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import { coalesceRuns } from '@lockholm/base/scheduling/coalesce-runs';
import type { StoredImage } from '@lockholm/cloudhsm';
import { ignoreConflict, retryConflicts } from '@lockholm/platform/database/conflict';
import type { RowsChange, Stored } from '@lockholm/platform/database/rows-contract';
import { joinChanges } from '@lockholm/platform/database/table';
import { BackupError, ignoreDamage } from '../errors.ts';
import { carriedImageName } from '../last-copies/carry.ts';
import type { LastCopies } from '../last-copies/list.ts';
import {
  type CopyPlace,
  type CopyRecord,
  copyRecordTable,
  copyRowId,
  findUnrecordedClusters,
  findWrittenPlaces,
  type ImageRecord,
  isNewerImage,
  isSamePlace,
  listCopyRecords,
  markImagesRecorded,
} from '../last-copies/records.ts';
import { readCopy } from '../repository/copies.ts';
import type { RepositoryAccess } from '../repository/removals.ts';
import { numberedName, requireRepository } from '../repository/repository.ts';
import { blockCopy, type Capture, isDifferential, Manifest } from '../volumes/capture.ts';
import type { RecoveryPointWriter } from './recovery-point-writer.ts';
import { type BackupSource, ignoreIfCorrupt } from './source.ts';

const ROWS_PER_COMMIT = 200;

interface TrackerParts {
  readonly source: Pick<BackupSource, 'rows' | 'clock' | 'captures' | 'store'>;
  readonly repository: RepositoryAccess;
  readonly lastCopies: LastCopies;
  /** Where this session writes. */
  readonly place: CopyPlace;
}

export class LastCopyTracker {
  /** The images that were left behind when the last recovery point began. */
  leftImages: readonly StoredImage[] = [];
  readonly #parts: TrackerParts;
  /**
   * The searches for the blocks of captures, by their ids. Those that have ended stay, because the search of
   * a large full capture can outlast each differential capture of its volume.
   */
  #searches = new Map<string, AsyncGenerator<void>>();
  /** Whether this session has begun a recovery point. Until then, the writer's losses prove nothing. */
  #hasWritten = false;

  constructor(parts: TrackerParts) {
    this.#parts = parts;
  }

  /**
   * Records what is left behind. Rejects with BackupError `target` if the server has moved to another
   * repository, and the former one is certain to have a last copy.
   */
  async begin(): Promise<void> {
    const { lastCopies, place } = this.#parts;
    const former = await retryConflicts(() => this.#recordLeftBehind()).catch(
      ignoreIfCorrupt(this.#parts.source),
    );
    if (former === undefined || former.repository === place.repository) return;
    await this.settleCopies();
    const lacking = [];
    for (const copy of await lastCopies.list()) {
      if (!copy.isLeft || copy.standing !== 'certain') continue;
      const isCarried = copy.kind === 'image' && copy.image && (await this.#readCarried(copy.image));
      if (!isCarried) lacking.push(copy);
    }
    const advice = lastCopies.describe(lacking);
    if (advice !== undefined)
      throw new BackupError('target', `it would lack a last copy, so it is not used yet. ${advice}`);
  }

  /**
   * Returns the recorded images that supersede those in `known`, for the recovery point `number`. Those that
   * this repository lacks have `isLeftBehind`. They only keep HSMs that have lost keys from replacing them.
   */
  async findNewerImages(known: readonly StoredImage[], number: number): Promise<readonly StoredImage[]> {
    const { repository, source } = this.#parts;
    const byCluster = new Map(known.map((image) => [image.clusterId, image]));
    const found: StoredImage[] = [];
    for (const { value } of (await this.#listImages().catch(ignoreIfCorrupt(this.#parts.source))) ?? []) {
      const { id, image, isLeft } = value;
      if (image === undefined || !isNewerImage(image, byCluster.get(id), source.clock.now())) continue;
      if (!isLeft) {
        // The recovery point that lists this image is damaged, or cannot be authenticated after a rotation.
        if (await this.#read(image.copy, image)) found.push(image);
        else await requireRepository(repository);
        continue;
      }
      const bytes = await this.#readCarried(image);
      const copy = numberedName('clusters', number, image.backupId);
      if (bytes && (await repository.copy(copy, bytes)))
        found.push({ ...image, copy, ...(image.remote === undefined && { isKept: true }) });
      else found.push({ ...image, isLeftBehind: true });
    }
    this.leftImages = found.filter(({ isLeftBehind }) => isLeftBehind);
    return found;
  }

  /** Records the images of a recovery point that is about to be published. */
  async recordImages(images: readonly StoredImage[]): Promise<void> {
    const { source, place } = this.#parts;
    this.#hasWritten = true;
    const records = new Map((await this.#listImages()).map((row) => [row.value.id, row]));
    const changes: RowsChange[] = [];
    for (const image of images) {
      const { clusterId: id } = image;
      const stored = records.get(id);
      records.delete(id);
      const left = stored?.value.isLeft ? stored.value.image : undefined;
      if (left !== undefined && isNewerImage(left, image, source.clock.now())) continue;
      const record: ImageRecord = { kind: 'image', id, place, isLeft: false, image };
      if (!isDeepStrictEqual(record, stored?.value))
        changes.push(copyRecordTable.upsert(copyRowId(id), stored, record));
    }
    // These clusters were deleted, or their images are damaged.
    for (const stored of records.values())
      if (!stored.value.isLeft) changes.push(copyRecordTable.delete(stored));
    await this.#commit(changes);
    if (changes.length > 0) await markImagesRecorded(source.rows, place);
  }

  /** Ends the records of disks that the repository has by now, and of deleted clusters. */
  readonly settleCopies = coalesceRuns(async () => {
    const { source, repository, lastCopies } = this.#parts;
    const left = (await listCopyRecords(source.rows)).filter(
      ({ value }) => value.isLeft && value.kind !== 'content',
    );
    if (left.length === 0) return;
    const byDisk = Map.groupBy(await source.captures.list(), ({ disk }) => disk);
    const deleted = await lastCopies.findDeletedClusters(left.map(({ value }) => value));
    const ended: RowsChange[] = [];
    const searches = new Map<string, AsyncGenerator<void>>();
    const earlier = this.#searches;
    // A search that has failed counts as done, so none may be resumed after a failure.
    this.#searches = new Map();
    for (const stored of left) {
      const { kind, id } = stored.value;
      if (deleted.has(id)) ended.push(copyRecordTable.delete(stored));
      if (kind !== 'disk') continue;
      let isWhole = true;
      for (const capture of restoredCaptures(byDisk.get(id) ?? [])) {
        const search = earlier.get(capture.id) ?? awaitBlocks(repository, capture);
        searches.set(capture.id, search);
        if (!(await search.next()).done) isWhole = false;
      }
      if (isWhole) ended.push(copyRecordTable.delete(stored));
    }
    this.#searches = searches;
    await this.#commit(ended).catch(ignoreConflict);
  });

  /**
   * Ends the record of the rows and objects if the chain lacks none, and otherwise lists its losses there.
   * It waits for the content that is being copied, which can take as long as an outage of a host.
   */
  async settleContent(writer: RecoveryPointWriter): Promise<void> {
    const records = (await listCopyRecords(this.#parts.source.rows)).filter(
      ({ value }) => value.kind === 'content',
    );
    if (records.length === 0 || !this.#hasWritten) return;
    await writer.copied();
    const { losses, lacksContent, shortfall } = writer;
    if (losses.count === undefined || shortfall.current !== undefined) return;
    const lost = [...losses.rows.keys()];
    const hasUnlisted = losses.count > lost.length || writer.isUnverified;
    const changes = records.flatMap((stored) => {
      if (!lacksContent) return copyRecordTable.delete(stored);
      const record = { ...stored.value, lost, hasUnlisted };
      return isDeepStrictEqual(record, stored.value) ? [] : copyRecordTable.update(stored, record);
    });
    await this.#commit(changes).catch(ignoreConflict);
  }

  /** Brings the records up to date with this session's place. Returns the former place, if it is another. */
  async #recordLeftBehind(): Promise<CopyPlace | undefined> {
    const { source, place } = this.#parts;
    const records = await listCopyRecords(source.rows);
    const changes = records.flatMap((stored) => {
      const { value } = stored;
      const isLeft = !isSamePlace(value.place, place);
      if (isLeft === value.isLeft) return [];
      return value.kind === 'image'
        ? copyRecordTable.update(stored, { ...value, isLeft })
        : copyRecordTable.delete(stored);
    });
    const former = (await findWrittenPlaces(source.rows)).find((each) => !isSamePlace(each, place));
    const recorded = new Set(records.map(({ value }) => value.id));
    const clusters = former ? await findUnrecordedClusters(source.rows, former, recorded) : [];
    if (former !== undefined) {
      const disks = new Set((await source.captures.list()).map(({ disk }) => disk));
      const left = { place: former, isLeft: true };
      const added: readonly CopyRecord[] = [
        ...clusters.map((id) => ({ ...left, kind: 'image', id }) as const),
        ...disks.values().map((id) => ({ ...left, kind: 'disk', id }) as const),
        { ...left, kind: 'content', id: `objects-${former.repository}-${former.seal ?? 0}` },
      ];
      for (const record of added)
        if (!recorded.has(record.id)) changes.push(copyRecordTable.insert(copyRowId(record.id), record));
    }
    await this.#commit(changes);
    if (former && clusters.length > 0) await markImagesRecorded(source.rows, former);
    this.leftImages = (await this.#listImages()).flatMap(({ value }) =>
      value.isLeft && value.image ? { ...value.image, isLeftBehind: true as const } : [],
    );
    return former;
  }

  async #listImages(): Promise<readonly Stored<ImageRecord>[]> {
    const records = await listCopyRecords(this.#parts.source.rows);
    return records.filter((row): row is Stored<ImageRecord> => row.value.kind === 'image');
  }

  /** An image that stays in a folder of its host has no bytes, so there is nothing to carry over. */
  async #readCarried(image: StoredImage): Promise<Buffer | undefined> {
    return image.content.size === 0 ? Buffer.alloc(0) : this.#read(carriedImageName(image.backupId), image);
  }

  /** Returns undefined unless the file is intact, and has the image. */
  async #read(name: string, { content }: StoredImage): Promise<Buffer | undefined> {
    const chunks: Buffer[] = [];
    const take = (chunk: Buffer, at: number) => at < content.size && chunks.push(chunk);
    const isIntact = await readCopy(this.#parts.repository, name, take).then(() => true, ignoreDamage);
    const bytes = Buffer.concat(chunks);
    return isIntact && hash('sha256', bytes) === content.sha256 ? bytes : undefined;
  }

  async #commit(changes: readonly RowsChange[]): Promise<void> {
    for (let at = 0; at < changes.length; at += ROWS_PER_COMMIT)
      await this.#parts.source.rows.commit(joinChanges(changes.slice(at, at + ROWS_PER_COMMIT)));
  }
}

/** Returns the captures of a disk that have the content of its `savedTime`. */
function restoredCaptures(own: readonly Capture[]): readonly Capture[] {
  const differential = own.findLast(isDifferential);
  return differential
    ? own.filter(({ id }) => id === differential.id || id === differential.base)
    : own.slice(0, 1);
}

/**
 * Ends once the repository has the capture with all its blocks. It yields at each missing file, and tests
 * that file again when it is resumed, so that every block is looked up only once.
 */
async function* awaitBlocks(repository: RepositoryAccess, capture: Capture): AsyncGenerator<void> {
  let manifest = await Manifest.readFromRepository(repository, capture);
  for (; manifest === undefined; manifest = await Manifest.readFromRepository(repository, capture)) yield;
  for (const sha256 of manifest.blocks().keys())
    while (!(await repository.copy(blockCopy(capture, sha256), null))) yield;
}
