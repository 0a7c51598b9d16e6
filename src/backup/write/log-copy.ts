/**
 * Copies the audit log's blocks into a repository, without decompressing them.
 *
 * A recovery point has the blocks (runs of consecutive entries) that were written since the previous point. A
 * snapshot must outlive those points, so it names log files that hold the whole audit log. It shares them
 * with the snapshot before it, and adds files only for later entries.
 *
 * The name of a log file contains the hash of its content. A lost server and its successor have different
 * events at the same indexes, and so neither can ever use a file of the other by mistake.
 */

import { createHash } from 'node:crypto';
import { eventAt } from '@lockholm/audit-tree/history/history';
import type { JournalBlock, ServerJournal } from '@lockholm/platform/audit/contract';
import {
  encodeLogFrame,
  entriesOfBlock,
  type LogFile,
  logFilePath,
  parseLogFilePath,
} from '@lockholm/platform/audit/journal/backup-frames';
import { encodeBlock } from '@lockholm/platform/audit/journal/format';
import type { JournalStore } from '@lockholm/platform/audit/journal/store';
import { snapshotLog } from '@lockholm/platform/audit/journal/transfer';
import type { LogAuthenticator } from '@lockholm/platform/database/rows-contract';
import { BackupError, ignoreDamage } from '../errors.ts';
import { type ArchiveWriter, openArchive, proofRow } from '../repository/archive.ts';
import { COPY_CHUNK, type ReadChunk } from '../repository/copies.ts';
import type { RecoveryPoint } from '../repository/recovery-point.ts';
import type { RepositoryAccess } from '../repository/removals.ts';
import { copyName, listNumbered } from '../repository/repository.ts';
import type { BackupSource, Instant } from './source.ts';

export interface ReadSnapshotParts {
  readonly store: Pick<JournalStore, 'readSnapshot'>;
  readonly journal: Pick<ServerJournal, 'catchUp' | 'readBlocks' | 'size'>;
  readonly authenticator: LogAuthenticator;
}

/** Opens a consistent view (a read snapshot) of the database and the audit log, both at the same instant. */
export async function snapshotInstant({
  store,
  journal,
  authenticator,
}: ReadSnapshotParts): Promise<Instant> {
  await journal.catchUp();
  const { rows: readSnapshot, journal: stored } = await store.readSnapshot();
  try {
    const log = await snapshotLog({ store: stored, authenticator });
    const { first, size, unnumbered } = log;
    const lastEvent = size > first ? await eventAt(log, size - 1) : '';
    const segments = new Set(await log.partitions());
    return {
      readSnapshot,
      unnumbered,
      extent: { first, size, lastEvent },
      segments,
      async *frames(from, end) {
        for await (const block of readBlocks(journal, from, end))
          yield encodeLogFrame({ ...block, beginsSegment: segments.has(block.first) });
      },
    };
  } catch (error) {
    await readSnapshot.close();
    throw error;
  }
}

/**
 * Yields the blocks of a range of entries. Entries never change once they have an index, so they need not be
 * read from the read snapshot.
 */
async function* readBlocks(
  journal: ReadSnapshotParts['journal'],
  from: number,
  end: number,
): AsyncGenerator<JournalBlock> {
  if (from >= end) return;
  if (journal.size < end) await journal.catchUp();
  let next = from;
  for await (const block of journal.readBlocks(from)) {
    const count = Math.min(block.first + block.count, end) - next;
    if (count === block.count) yield block;
    else {
      // A restore packs the same entries into other blocks, so a range can begin or end within one.
      const entries = entriesOfBlock(block).slice(next - block.first, next - block.first + count);
      yield { first: next, count, data: encodeBlock(entries) };
    }
    next += count;
    if (next === end) return;
  }
  throw new BackupError('unavailable', `entry ${next} of the audit log has expired`);
}

/** Adds the blocks from the index `from` on to a recovery point. */
export async function writeBlocks(archive: ArchiveWriter, instant: Instant, from: number): Promise<void> {
  for await (const frame of instant.frames(from, instant.extent.size)) await archive.add(['block'], frame);
}

/** Makes sure that log files hold the whole audit log as of `instant`, and returns their paths in order. */
export async function writeLogFiles(
  repository: RepositoryAccess,
  source: BackupSource,
  instant: Instant,
): Promise<readonly string[]> {
  const { first, size } = instant.extent;
  const earlier = await findEarlierFiles(repository, source, instant);
  // A file ends where a segment of the log begins, so that it expires as a whole, and where a file of the
  // previous snapshot ends, so that it can be used again.
  const ends = new Set([...instant.segments, ...earlier.files.map(({ end }) => end), size]);
  const trusted = new Map(earlier.isTrusted ? earlier.files.map((file) => [file.first, file]) : []);
  const paths: string[] = [];
  let from = first;
  for (const end of [...ends].filter((index) => first < index && index <= size).sort((a, b) => a - b)) {
    const known = trusted.get(from);
    const isInRepository = known?.end === end && (await repository.copy(copyName(logFilePath(known)), null));
    paths.push(isInRepository ? logFilePath(known) : await writeLogFile(repository, instant, from, end));
    from = end;
  }
  return paths;
}

/**
 * Returns the log files of the newest snapshot. They are trusted if the snapshot is authentic, and its last
 * entry is in this server's audit log. Otherwise, as after a rotation of the seal, only their ranges are
 * used: the hashes are computed again, and a file that still has the right name is not written twice.
 */
async function findEarlierFiles(
  repository: RepositoryAccess,
  { authenticator, journal }: BackupSource,
  { extent }: Instant,
): Promise<{ readonly files: readonly LogFile[]; readonly isTrusted: boolean }> {
  const name = (await listNumbered(repository, 'snapshots')).at(-1);
  const snapshot = name && (await openArchive<RecoveryPoint>(repository, name).catch(ignoreDamage));
  if (!snapshot || !Array.isArray(snapshot.summary.segments)) return { files: [], isTrusted: false };
  const files = snapshot.summary.segments.flatMap((path) => parseLogFilePath(path) ?? []);
  const [isAuthentic] = await authenticator.verify([proofRow(snapshot)]);
  if (!isAuthentic) return { files, isTrusted: false };
  const { size, lastEvent } = snapshot.summary.journal;
  const isRetained = extent.first < size && size <= extent.size;
  return { files, isTrusted: isRetained && (await eventAt(journal, size - 1)) === lastEvent };
}

/**
 * Writes one log file, and returns its path. The blocks are read twice, because the name is needed first, and
 * a file can be too large for memory.
 */
async function writeLogFile(repository: RepositoryAccess, instant: Instant, first: number, end: number) {
  const digest = createHash('sha256');
  for await (const frame of instant.frames(first, end)) digest.update(frame);
  const path = logFilePath({ first, end, sha256: digest.digest('hex') });
  if (await repository.copy(copyName(path), chunksOf(instant.frames(first, end)))) return path;
  throw new BackupError('unavailable', `the audit log cannot be read from entry ${first} on`);
}

/** Returns a function that reads the encoded blocks in chunks. The chunks MUST be read in order. */
function chunksOf(frames: AsyncIterator<Buffer>): ReadChunk {
  let rest = Buffer.alloc(0);
  return async () => {
    const parts: Buffer[] = [rest];
    for (let size = rest.length; size < COPY_CHUNK; ) {
      const { done, value } = await frames.next();
      if (done) break;
      parts.push(value);
      size += value.length;
    }
    const bytes = Buffer.concat(parts);
    rest = bytes.subarray(COPY_CHUNK);
    return bytes.subarray(0, COPY_CHUNK);
  };
}
