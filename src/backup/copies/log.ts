/**
 * Reads audit log blocks from a backup repository, for repairs and restores. The blocks come from the log
 * files that snapshots refer to, or else from the recovery points that first stored them. A block holds
 * consecutive entries, and a *frame* is a block together with the index of its first entry and their count.
 */

import { createHash, hash } from 'node:crypto';
import {
  type LogFile,
  type LogFrame,
  logFilePath,
  parseLogFilePath,
  readLogFrames,
} from '@lockholm/platform/audit/journal/backup-frames';
import { damagedFile, ignoreDamage } from '../errors.ts';
import { type Archive, checkArchive, openArchive, readRecords } from '../repository/archive.ts';
import { COPY_CHUNK, findCopy, readCopy } from '../repository/copies.ts';
import { canDecrypt } from '../repository/encrypted-records.ts';
import { decodeLogChunk } from '../repository/log-files.ts';
import type { RecoveryPoint } from '../repository/recovery-point.ts';
import { copyName, listNumbered, type Repository } from '../repository/repository.ts';

type IsAuthentic = (archive: Archive<RecoveryPoint>) => Promise<boolean> | boolean;

/**
 * Yields the frames with the entries from `first` up to, but excluding, `end`. Ends early at the first entry
 * that no authentic archive contains.
 */
export async function* readBlocks(
  repository: Repository,
  first: number,
  end: number,
  isAuthentic: IsAuthentic,
): AsyncGenerator<LogFrame> {
  const files = await listLogFiles(repository, isAuthentic);
  let next = first;
  async function* advance(frames: AsyncIterable<LogFrame>): AsyncGenerator<LogFrame> {
    for await (const frame of frames) {
      if (frame.first > next) return;
      if (frame.first + frame.count <= next) continue;
      next = frame.first + frame.count;
      yield frame;
      if (next >= end) return;
    }
  }
  while (next < end) {
    const from = next;
    for (const file of files)
      if (next < end && file.first <= next && next < file.end) yield* advance(framesOfFile(repository, file));
    if (next === from) yield* advance(framesOfPoints(repository, next, isAuthentic));
    if (next === from) return;
  }
}

async function listLogFiles(repository: Repository, isAuthentic: IsAuthentic): Promise<readonly LogFile[]> {
  const paths = new Set<string>();
  for (const name of (await listNumbered(repository, 'snapshots')).toReversed()) {
    const snapshot = await openArchive<RecoveryPoint>(repository, name).catch(ignoreDamage);
    if (snapshot && (await isAuthentic(snapshot)))
      for (const path of snapshot.summary.segments) paths.add(path);
  }
  return [...paths].flatMap((path) => parseLogFilePath(path) ?? []);
}

/**
 * Wraps a repository so that a read rejects if it returns other bytes than an earlier read of the same range.
 * A file can be too large for memory, and its hash is known only at the end. So the file is read twice, and
 * the second read must return the bytes that the first one verified.
 */
function withStableReads(repository: Repository): Repository {
  const hashes = new Map<string, string>();
  return {
    ...repository,
    async read(name, at, size) {
      const bytes = await repository.read(name, at, size);
      const digest = hash('sha256', bytes);
      if (hashes.getOrInsert(`${name} ${at} ${size}`, digest) !== digest) throw damagedFile(name);
      return bytes;
    },
  };
}

/** Yields the frames of a log file, or nothing if it cannot be decrypted, or differs from its name's hash. */
export async function* framesOfFile(from: Repository, file: LogFile): AsyncGenerator<LogFrame> {
  const copy = copyName(logFilePath(file));
  const stored = await findCopy(from, copy).catch(ignoreDamage);
  if (stored === undefined) return;
  const repository = withStableReads(from);
  const digest = createHash('sha256');
  const sizes: number[] = [];
  await readCopy(repository, stored.name, (chunk) => {
    digest.update(decodeLogChunk(repository, file, chunk));
    sizes.push(chunk.length);
  }).catch(ignoreDamage);
  if (digest.digest('hex') !== file.sha256) return;
  const { name } = stored;
  async function* chunks(): AsyncGenerator<Buffer> {
    for (const [i, size] of sizes.entries())
      yield decodeLogChunk(repository, file, await repository.read(name, i * COPY_CHUNK, size));
  }
  yield* readLogFrames(chunks());
}

/**
 * Yields the frames of the intact recovery points, from the one that has the entry `index` on. There can be
 * gaps.
 */
export async function* framesOfPoints(
  from: Repository,
  index: number,
  isAuthentic: IsAuthentic,
): AsyncGenerator<LogFrame> {
  const names = await listNumbered(from, 'points');
  for (const name of names.slice(await countPointsBefore(from, names, index))) {
    const repository = withStableReads(from);
    const point = await checkArchive<RecoveryPoint>(repository, name).catch(ignoreDamage);
    if (point === undefined || !canDecrypt(from, point.summary.records.keyId)) continue;
    if (!(await isAuthentic(point))) continue;
    for await (const [head, body] of readRecords(repository, point))
      if (head[0] === 'block') yield* readLogFrames([body]);
  }
}

/** Returns how many of the recovery points certainly have no audit log entry at `index` or later. */
async function countPointsBefore(repository: Repository, names: readonly string[], index: number) {
  let low = 0;
  for (let high = names.length; low < high; ) {
    const middle = (low + high) >>> 1;
    const point = await openArchive<RecoveryPoint>(repository, names[middle] ?? '').catch(ignoreDamage);
    if (point !== undefined && point.summary.journal.size <= index) low = middle + 1;
    else high = middle;
  }
  return low;
}
