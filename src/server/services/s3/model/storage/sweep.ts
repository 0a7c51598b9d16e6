/**
 * Removes the files that a crash has left without a row, while the server serves. It reads each row once, and
 * writes the names in use to a temporary file. Then it compares one folder at a time.
 */

import { PARTITIONS, SpillFile } from '../../../../../base/files/spill-file.ts';
import { yieldIfDue } from '../../../../../base/scheduling/time-slice.ts';
import type { Rows } from '../../../../platform/database/rows-contract.ts';
import { scanAll } from '../../../../platform/database/scan-all.ts';
import { type ObjectFiles, shardOf } from '../../content/files.ts';
import type { Packs } from '../../content/packs.ts';
import { partTable } from '../multipart/upload-rows.ts';
import type { ContentRows, NamedContent } from './content-rows.ts';

export interface SweepParts {
  readonly rows: Pick<Rows, 'scan'>;
  readonly content: Pick<ContentRows, 'all'>;
  readonly files: Pick<ObjectFiles, 'list' | 'remove' | 'finishRemovals' | 'watchNames'>;
  readonly packs: Pick<Packs, 'allocatedBytes' | 'removeUnfinished'>;
  /** Returns the part files of a multipart object. Rejects if its part list cannot be read. */
  readonly partFilesOf: (content: NamedContent) => Promise<readonly string[]>;
  /** The folder for the temporary file. */
  readonly scratch: string;
  /** Throws to end the sweep. */
  readonly checkOpen: () => void;
}

export interface SweepResult {
  /** The number of unreferenced files. A crash during a write or deletion leaves such files. */
  readonly removed: number;
  /** Unreferenced bytes in packs. */
  readonly garbage: number;
  /**
   * An object whose part list cannot be read, as `<bucket>/<key>`. Any file might belong to it, so none was
   * removed.
   */
  readonly unlisted?: string;
}

/**
 * It MUST be called before the first upload: a name that is given out from then on counts as in use. If any
 * row cannot be read, it rejects and removes nothing.
 */
export async function sweep(parts: SweepParts): Promise<SweepResult> {
  const { files, packs, checkOpen } = parts;
  await using used = new SpillFile(parts.scratch);
  using _watching = files.watchNames((name) => used.add(name, shardOf(name)));
  await packs.removeUnfinished();
  const allocated = await packs.allocatedBytes();
  const { packed, unlisted } = await addNamesInUse(used, parts);
  const garbage = Math.max(0, allocated - packed);
  if (unlisted !== undefined) return { removed: 0, garbage, unlisted };
  let removed = 0;
  for (let shard = 0; shard < PARTITIONS; shard++) {
    checkOpen();
    // A file gets its name before it exists, so the listing must come first.
    const found = await files.list(shard);
    await used.flushIfFull();
    const names = await used.read(shard);
    const unused = found.filter((name) => !names.has(name));
    if (unused.length === 0) continue;
    files.remove(unused);
    await files.finishRemovals();
    removed += unused.length;
  }
  return { removed, garbage };
}

/** Adds the files that rows name, and returns the bytes that they name in packs. */
async function addNamesInUse(used: SpillFile, { rows, content, partFilesOf, checkOpen }: SweepParts) {
  const add = (name: string): void => used.add(name, shardOf(name));
  const pause = (): Promise<void> | undefined => {
    checkOpen();
    return used.flushIfFull() ?? yieldIfDue();
  };
  // Scan parts before objects, so that an upload completed in the meantime is found as one or the other.
  for await (const { value } of scanAll(rows, partTable, '')) {
    add(value.generation);
    await pause();
  }
  let packed = 0;
  let unlisted: string | undefined;
  for await (const row of content.all()) {
    const { generation, place, parts } = row.value;
    if (place === undefined) add(generation);
    else packed += place.size;
    if (parts !== undefined) {
      const names = await partFilesOf(row).catch(() => undefined);
      names?.forEach(add);
      if (names === undefined) unlisted ??= `${row.bucket}/${row.key}`;
    }
    await pause();
  }
  return { packed, unlisted };
}
