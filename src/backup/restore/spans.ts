/**
 * Restores a few small objects without reading the whole archives that contain them.
 *
 * Small objects are stored as byte ranges in an archive. For each run of consecutive ranges, the content
 * index (the list of what was copied for a recovery point) has a `span` record with the run's position in the
 * archive. Spans are not authenticated, so each range must match the checksum in its object's database row.
 * Ranges that are not found here stay in `wanted`, for the full search.
 */

import type { openDiskMap } from '@lockholm/platform/database/restore';
import type { FileRef } from '@lockholm/platform/database/table';
import { matchesGmac } from '../copies/content.ts';
import { ignoreDamage } from '../errors.ts';
import { LENGTHS_SIZE, MAX_SIZE, openArchive, readRecords } from '../repository/archive.ts';
import type { RecordHeader } from '../repository/recovery-point.ts';
import { type Repository, rangesName } from '../repository/repository.ts';
import type { TargetFiles } from './target-files.ts';

type Span = Extract<RecordHeader, { 0: 'span' }>;

/**
 * Restores the ranges in `wanted` that spans point to. `indexes` are the names of the content indexes, in the
 * order in which to search them.
 */
export async function restoreFromSpans<Ref extends FileRef>(
  repository: Repository,
  indexes: readonly string[],
  wanted: ReturnType<typeof openDiskMap<Ref>>,
  files: TargetFiles,
): Promise<void> {
  const offsets = new Map<string, number[]>();
  for (const [, { path, range }] of wanted.entries('range'))
    if (range !== 'whole') offsets.getOrInsert(path, []).push(range.at);
  for (const ofFile of offsets.values()) ofFile.sort((a, b) => a - b);

  async function restoreSpan(index: string, [, path, , , start, size]: Span): Promise<void> {
    if (!(start >= 0 && size > 0 && size <= MAX_SIZE)) return;
    for (const [at, body] of rangesIn(await repository.read(rangesName(index), start, size))) {
      const key = `range ${path} ${at}`;
      const ref = wanted.take(key);
      if (ref === undefined) continue;
      if (ref.gmac !== undefined && matchesGmac(ref, body)) files.write(path, at, body);
      else wanted.set(key, ref);
    }
  }

  async function search(index: string): Promise<void> {
    for await (const [head] of readRecords(repository, await openArchive(repository, index)))
      if (head[0] === 'span' && hasBetween(offsets.get(head[1]) ?? [], head[2], head[3]))
        await restoreSpan(index, head);
  }

  for (const index of indexes) {
    if (wanted.entries('range').next().done) return;
    await search(index).catch(ignoreDamage);
  }
}

function hasBetween(sorted: readonly number[], first: number, last: number): boolean {
  let [low, high] = [0, sorted.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if ((sorted[middle] ?? first) < first) low = middle + 1;
    else high = middle;
  }
  return (sorted[low] ?? Number.POSITIVE_INFINITY) <= last;
}

/** Yields the offset and the bytes of each range. It stops at a record that cannot be parsed. */
function* rangesIn(bytes: Buffer): Generator<readonly [at: number, body: Buffer]> {
  for (let rest = bytes; rest.length >= LENGTHS_SIZE; ) {
    const body = LENGTHS_SIZE + rest.readUInt32BE(0);
    const end = body + rest.readUInt32BE(4);
    const at = offsetIn(rest.subarray(LENGTHS_SIZE, body));
    if (at === undefined) return;
    yield [at, rest.subarray(body, end)];
    rest = rest.subarray(end);
  }
}

function offsetIn(head: Buffer): number | undefined {
  try {
    return Number(JSON.parse(head.toString())[2]);
  } catch {
    return undefined;
  }
}
