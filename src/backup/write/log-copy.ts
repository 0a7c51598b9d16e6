/**
 * Copies the audit log's blocks into a repository, without decompressing them.
 *
 * A recovery point has the blocks (runs of consecutive entries) that were written since the previous point. A
 * snapshot must outlive those points, so it names log files that hold the whole audit log. It shares them
 * with the snapshot before it, and adds files only for later entries.
 *
 * The name of a log file contains the hash of its content. A lost server and its successor have different
 * events at the same indexes, and so neither can ever use a file of the other by mistake. It also
 * contains the id of the key, so the first snapshot after a rotation of the seal writes all files again.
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
import { type LogSnapshot, snapshotLog } from '@lockholm/platform/audit/journal/transfer';
import type { LogAuthenticator } from '@lockholm/platform/database/rows-contract';
import { framesOfFile } from '../copies/log.ts';
import { BackupError, ignoreDamage } from '../errors.ts';
import { type ArchiveWriter, openArchive, proofRow } from '../repository/archive.ts';
import { encodeLogFile } from '../repository/log-files.ts';
import type { RecoveryPoint } from '../repository/recovery-point.ts';
import type { RepositoryAccess } from '../repository/removals.ts';
import { copyName, listNumbered } from '../repository/repository.ts';
import type { BackupSource, Instant } from './source.ts';

/**
 * An urgent recovery point takes up to this many bytes of events without waiting for their indexes. The limit
 * is low, because each point repeats those events until they are numbered.
 */
const MAX_UNNUMBERED_BYTES = 16 * 1024;

export interface ReadSnapshotParts {
  readonly store: Pick<JournalStore, 'readSnapshot' | 'waitingBytes'>;
  readonly journal: Pick<ServerJournal, 'catchUp' | 'readBlocks' | 'size'>;
  readonly authenticator: LogAuthenticator;
}

/**
 * Returns a function that opens a consistent view (a read snapshot) of the database and the audit log, both
 * at the same instant.
 *
 * The function first gives the waiting events their indexes, so that they are copied only once. That takes
 * four syncs, which an urgent point skips if few events are waiting. No durability depends on those syncs. On
 * the server, each event was synced with its commit or in the spool. In the repository, the point has the
 * event as an unnumbered one, which a restore appends to the audit log.
 */
export function createInstantReader({
  store,
  journal,
  authenticator,
}: ReadSnapshotParts): BackupSource['readSnapshot'] {
  let last: NumberedPart | undefined;
  return async (isUrgent = false) => {
    const hasFewWaiting = (store.waitingBytes ?? Number.POSITIVE_INFINITY) <= MAX_UNNUMBERED_BYTES;
    if (!(isUrgent && hasFewWaiting)) await journal.catchUp();
    const { rows: readSnapshot, journal: stored } = await store.readSnapshot();
    try {
      const known = isUrgent ? last : undefined;
      const log = await snapshotLog({ store: stored, authenticator }, known?.stored);
      last = known?.stored.head === log.stored.head ? known : await readNumberedPart(log);
      const { extent, segments } = last;
      return {
        readSnapshot,
        unnumbered: log.unnumbered,
        extent,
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
  };
}

/** Describes the numbered entries. It stays valid until the log's head changes. */
type NumberedPart = Pick<Instant, 'extent' | 'segments'> & Pick<LogSnapshot, 'stored'>;

async function readNumberedPart(log: LogSnapshot): Promise<NumberedPart> {
  const { first, size, stored } = log;
  const lastEvent = size > first ? await eventAt(log, size - 1) : '';
  return { stored, extent: { first, size, lastEvent }, segments: new Set(await log.partitions()) };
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
      // A restore can pack the same entries into other blocks, so a range can begin or end within one.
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
    const reused = known?.end === end ? await reuseLogFile(repository, known) : undefined;
    paths.push(reused ?? (await writeLogFile(repository, instant, from, end)));
    from = end;
  }
  return paths;
}

/**
 * Returns the path of a log file with the entries of `known`, or undefined if the repository lacks them. An
 * unencrypted file of an earlier release is encrypted from its own frames, because the server's copy of those
 * entries may be damaged.
 */
async function reuseLogFile(repository: RepositoryAccess, known: LogFile): Promise<string | undefined> {
  const file = { ...known, keyId: repository.cipher?.keyId };
  async function* frames(): AsyncGenerator<Buffer> {
    for await (const frame of framesOfFile(repository, known)) yield encodeLogFrame(frame);
  }
  const content = file.keyId === known.keyId ? null : encodeLogFile(repository, file, frames());
  return (await repository.copy(copyName(logFilePath(file)), content)) ? logFilePath(file) : undefined;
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
  const file = { first, end, sha256: digest.digest('hex'), keyId: repository.cipher?.keyId };
  const content = encodeLogFile(repository, file, instant.frames(first, end));
  if (await repository.copy(copyName(logFilePath(file)), content)) return logFilePath(file);
  throw new BackupError('unavailable', `the audit log cannot be read from entry ${first} on`);
}
