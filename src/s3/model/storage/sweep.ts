/**
 * Removes the orphaned object files that a crash has left, while the server is serving requests. This job,
 * the sweep, reads all rows from one database snapshot, and writes the file names in use to a temporary file.
 * It then compares that list with one subfolder at a time.
 *
 * Two kinds of file are needed although the snapshot does not refer to them: those of uploads that commit
 * later, and the parts of deleted objects that are still being read. The sweep starts to track both before it
 * opens the snapshot, and keeps them.
 */

import { PARTITIONS, SpillFile } from '@lockholm/base/files/spill-file';
import type { CountedSnapshot, DeletionGuard } from '@lockholm/platform/database/deletion-guard';
import type { Rows } from '@lockholm/platform/database/rows-contract';
import { type ObjectFiles, shardOf } from '../../content/files.ts';
import type { Packs } from '../../content/packs.ts';
import { partTable } from '../multipart/upload-rows.ts';
import { type NamedContent, scanContent } from '../versions/content-rows.ts';
import { missingFile } from './folder-checks.ts';
import type { StorageReclaimer } from './storage-reclaimer.ts';

export interface SweepParts {
  readonly rows: Pick<Rows, 'get'>;
  /**
   * Blocks deletions, with an UnconfirmedError, while the database may be incomplete or may not match the
   * files.
   */
  readonly deletionGuard: Pick<DeletionGuard, 'read' | 'report'>;
  readonly reclaimer: Pick<StorageReclaimer, 'watchDeletedParts' | 'checkOpen'>;
  readonly files: Pick<ObjectFiles, 'path' | 'list' | 'remove' | 'finishRemovals' | 'watchUploads'>;
  readonly packs: Pick<Packs, 'allocatedBytes' | 'removeUnfinished'>;
  /** Returns the part files of a multipart object. Rejects if its part list cannot be read. */
  readonly partFilesOf: (content: NamedContent) => Promise<readonly string[]>;
  /** The folder for the temporary file. */
  readonly scratch: string;
}

export interface SweepResult {
  /** The number of unreferenced files. A crash during a write or deletion leaves such files. */
  readonly removed: number;
  /** Unreferenced bytes in packs, the files that small objects share. */
  readonly garbage: number;
  /**
   * An object whose part list cannot be read, as `<bucket>/<key>`. If this is set, no file was removed,
   * because any file might belong to that object.
   */
  readonly unlisted?: string;
}

/**
 * The prefix for the name of a file that must be kept, but need not exist. All other listed files must exist.
 */
const OPTIONAL = '?';
/** At most this many missing files are looked up. */
const MAX_MISSING = 100_000;

/**
 * Runs one sweep. If a row cannot be read, it rejects and removes nothing. If rows or files are unexpectedly
 * missing, it rejects with UnconfirmedError and removes nothing.
 */
export async function sweep(parts: SweepParts): Promise<SweepResult> {
  const { files, packs, reclaimer, deletionGuard } = parts;
  await using used = new SpillFile(parts.scratch);
  await using unused = new SpillFile(parts.scratch);
  const deleted = new Set<string>();
  using _uploads = files.watchUploads((name) => addOptional(used, name));
  using _deletions = reclaimer.watchDeletedParts((generation, names) => {
    deleted.add(generation);
    for (const name of names) addOptional(used, name);
  });
  await packs.removeUnfinished();
  const allocated = await packs.allocatedBytes();
  const { packed, unlisted } = await deletionGuard.read((snapshot) =>
    addNamesInUse(snapshot, used, deleted, parts),
  );
  const garbage = Math.max(0, allocated - packed);
  if (unlisted !== undefined) return { removed: 0, garbage, unlisted };
  const missing = await compareFolders(used, unused, parts);
  if (unused.size === 0) return { removed: 0, garbage };
  if (missing.size > 0) await requireDeleted(missing, parts);
  for (let shard = 0; shard < PARTITIONS; shard++) {
    reclaimer.checkOpen();
    files.remove([...(await unused.read(shard))]);
    await files.finishRemovals();
  }
  return { removed: unused.size, garbage };
}

const addOptional = (used: SpillFile, name: string): void => used.add(OPTIONAL + name, shardOf(name));

/**
 * Adds the files that rows refer to to `used`, and returns the bytes that are in use in packs. `deleted`
 * contains the multipart objects that were deleted since the snapshot. Their part lists may be gone, but
 * their parts are already in `used`.
 */
async function addNamesInUse(
  snapshot: CountedSnapshot,
  used: SpillFile,
  deleted: ReadonlySet<string>,
  { partFilesOf, reclaimer }: SweepParts,
) {
  for await (const { value } of snapshot.scan(partTable)) {
    reclaimer.checkOpen();
    addOptional(used, value.generation);
    await used.flushIfFull();
  }
  let packed = 0;
  let unlisted: string | undefined;
  for await (const row of scanContent(snapshot)) {
    reclaimer.checkOpen();
    const { generation, place, parts } = row.value;
    if (place === undefined) used.add(generation, shardOf(generation));
    else packed += place.size;
    if (parts !== undefined) {
      const names = await partFilesOf(row).catch(() => undefined);
      for (const name of names ?? []) addOptional(used, name);
      if (names === undefined && !deleted.has(generation)) unlisted ??= `${row.bucket}/${row.key}`;
    }
    await used.flushIfFull();
  }
  return { packed, unlisted };
}

/** Adds the unreferenced files to `unused`, and returns the names of objects' files that do not exist. */
async function compareFolders(
  used: SpillFile,
  unused: SpillFile,
  { files, reclaimer }: SweepParts,
): Promise<ReadonlySet<string>> {
  const missing = new Set<string>();
  for (let shard = 0; shard < PARTITIONS; shard++) {
    reclaimer.checkOpen();
    // List the folder before reading `used`. An upload is added to `used` before its file exists, so every
    // listed upload is then included.
    const found = await files.list(shard);
    await used.flushIfFull();
    const names = await used.read(shard);
    for (const name of found) if (!names.delete(name) && !names.has(OPTIONAL + name)) unused.add(name, shard);
    for (const name of names) if (!name.startsWith(OPTIONAL) && missing.size < MAX_MISSING) missing.add(name);
    await unused.flushIfFull();
  }
  return missing;
}

/**
 * Checks that the objects whose files are missing have been deleted since the snapshot, and rejects
 * otherwise. An unreferenced file could be the only copy of such an object, for example if the disk lost an
 * update of its row.
 */
function requireDeleted(
  missing: ReadonlySet<string>,
  { rows, files, reclaimer, deletionGuard }: SweepParts,
): Promise<void> {
  return deletionGuard.read(async (snapshot) => {
    for await (const row of scanContent(snapshot)) {
      reclaimer.checkOpen();
      const { generation } = row.value;
      if (missing.has(generation)) throw deletionGuard.report(missingFile(rows, row, files.path(generation)));
    }
  });
}
