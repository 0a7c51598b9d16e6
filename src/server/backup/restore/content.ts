/** Restores the content that the restored rows name, and no other. */

import { storePath } from '../../../base/files/data-files.ts';
import { scanAll } from '../../platform/database/scan-all.ts';
import { openUnverifiedRows } from '../../platform/database/sqlite/inspect.ts';
import type { openDiskMap } from '../../platform/database/sqlite/loader.ts';
import type { FileRef, Table } from '../../platform/database/table.ts';
import { generationOf } from '../../services/s3/index.ts';
import { damagedFile, ignoreDamage } from '../errors.ts';
import { checkArchive, readRecords } from '../repository/archive.ts';
import { offsetOf } from '../repository/point.ts';
import type { Repository } from '../repository/repository.ts';
import { copyName, listNumbered, pointNumberOf } from '../repository/repository.ts';
import type { TargetBucket } from './target-bucket.ts';
import type { TargetFiles } from './target-files.ts';

export interface WantedRef extends FileRef {
  /** The table and id of the row. */
  readonly row: string;
}

/** Content that is still missing. Keys begin with `file`, `range` or `list`. */
export type WantedContent = ReturnType<typeof openDiskMap<WantedRef>>;

function want(wanted: WantedContent, ref: FileRef, row: string): void {
  const place = `${ref.path} ${offsetOf(ref)}`;
  wanted.set(`${ref.range === 'whole' ? 'file' : 'range'} ${place}`, { ...ref, row });
  if (ref.isList) wanted.set(`list ${place}`, { ...ref, row });
}

/** Adds everything that the rows of a data folder name. */
export async function findWanted(
  wanted: WantedContent,
  data: string,
  tables: readonly Table<object>[],
): Promise<void> {
  using rows = openUnverifiedRows(storePath(data));
  for (const table of tables) {
    if (table.files === 'none') continue;
    for await (const { id, value } of scanAll(rows, table, ''))
      for (const ref of table.files.of(value)) want(wanted, ref, `${table.name} ${id}`);
  }
}

/**
 * Copies the wanted content. Content never changes, so it can come from any archive. The archives up to the
 * restored point are searched first.
 */
export async function restoreContent(
  repository: Repository,
  number: number,
  wanted: WantedContent,
  files: TargetFiles,
  bucket: TargetBucket | undefined,
): Promise<void> {
  async function* recordsWhileWanted(folder: string, kind: string) {
    const names = await listNumbered(repository, folder);
    const { earlier = [], later = [] } = Object.groupBy(names, (name) =>
      pointNumberOf(name) <= number ? 'earlier' : 'later',
    );
    for (const name of [...earlier.reverse(), ...later]) {
      if (wanted.entries(kind).next().done) return;
      const archive = await checkArchive(repository, name).catch(ignoreDamage);
      if (archive !== undefined) yield* readRecords(repository, archive);
    }
  }
  for await (const [head] of recordsWhileWanted('content', 'list')) {
    if (head[0] !== 'list') continue;
    const list = wanted.take(`list ${head[1]} ${head[2]}`);
    if (list === undefined) continue;
    // Content indexes are never authenticated during a restore. So a list may only name files in its own
    // folder, or a forged one could overwrite the journal.
    if (head[3].some(({ path }) => path.split('/')[0] !== list.path.split('/')[0]))
      throw damagedFile(`the list of ${list.row}`);
    for (const ref of head[3]) want(wanted, ref, list.row);
  }
  for await (const [head, body] of recordsWhileWanted('ranges', 'range')) {
    if (head[0] !== 'range') continue;
    const key = `range ${head[1]} ${head[2]}`;
    const ref = wanted.take(key);
    if (ref === undefined || ref.range === 'whole') continue;
    // A longer range would overwrite its neighbours.
    const generation = generationOf(ref);
    if (body.length !== ref.range.size) wanted.set(key, ref);
    else if (bucket && generation) await bucket.write(generation, body);
    else files.write(ref.path, ref.range.at, body);
  }
  for (const [key, ref] of wanted.entries('file')) {
    const generation = generationOf(ref);
    if (bucket && generation)
      await bucket.copy(generation, repository, copyName(ref.path), () => wanted.take(key));
    else if (await files.copy(repository, ref)) wanted.take(key);
  }
  await bucket?.flush();
}
