/**
 * Writes the audit log of a restored server, in the format that `readRestoredLog` reads: a file of *frames*,
 * each with one compressed block of entries. Entries that the backup has lost are replaced by placeholders,
 * so that later entries keep their indexes.
 */

import { createHash } from 'node:crypto';
import { truncateSync } from 'node:fs';
import { join } from 'node:path';
import { ENTRY_LOST, entryTime } from '@lockholm/audit-verifier/log/entry';
import { JOURNAL_FOLDER } from '@lockholm/base/files/data-files';
import { HOME_REGION, OPERATOR_ACCOUNT } from '@lockholm/base/ids';
import type { EncodedEvent } from '@lockholm/platform/audit/contract';
import { createEncoder } from '@lockholm/platform/audit/event';
import {
  encodeLogFrame,
  entriesOfBlock,
  type LogFile,
  logFilePath,
  parseLogFilePath,
} from '@lockholm/platform/audit/journal/backup-frames';
import { encodeBlock } from '@lockholm/platform/audit/journal/format';
import {
  RESTORED_FRAMES,
  RESTORED_LOG,
  type RestoredLog,
} from '@lockholm/platform/audit/journal/restored-log';
import { lockholmEvent } from '@lockholm/platform/audit/lockholm-event';
import { framesOfFile, framesOfPoints } from '../copies/log.ts';
import { BackupError, ignoreDamage } from '../errors.ts';
import { readCopy } from '../repository/copies.ts';
import { decodeLogChunk } from '../repository/log-files.ts';
import type { RecoveryPoint } from '../repository/recovery-point.ts';
import { copyName, type Repository } from '../repository/repository.ts';
import type { TargetFiles } from './target-files.ts';

const FRAMES_PATH = `${JOURNAL_FOLDER}/${RESTORED_FRAMES}`;
const PLACEHOLDERS_PER_BLOCK = 500;

/** Passes the frames of a log file to `take`. */
const readFromFile = (repository: Repository, file: LogFile, take: (bytes: Buffer) => void): Promise<void> =>
  readCopy(repository, copyName(logFilePath(file)), (chunk) => take(decodeLogChunk(repository, file, chunk)));

/** Passes the frames of a log file to `take`, as far as recovery points still have them. */
async function readFromPoints(
  repository: Repository,
  { first, end }: LogFile,
  take: (bytes: Buffer) => void,
) {
  // No MAC is checked here, because the caller checks the frames against the file's hash.
  for await (const frame of framesOfPoints(repository, first, () => true)) {
    if (frame.first >= end) return;
    if (frame.first >= first) take(encodeLogFrame(frame));
  }
}

/** Returns the time of the first entry in the first intact file. */
async function firstTimeIn(repository: Repository, files: readonly LogFile[]): Promise<number | undefined> {
  for (const file of files)
    for await (const frame of framesOfFile(repository, file)) return entriesOfBlock(frame).map(entryTime)[0];
  return undefined;
}

/** Parses the path of a log file. Throws BackupError `damaged` for any other path. */
function requireLogFile(path: string): LogFile {
  const file = parseLogFilePath(path);
  if (file !== undefined) return file;
  throw new BackupError('damaged', `the backup names the invalid path ${path}`);
}

/**
 * Assembles the restored log. The parts MUST be added in the order of their entries. Methods fail with
 * BackupError `damaged`.
 */
export class TargetLog {
  /** One message for each log file that is missing or damaged. */
  readonly losses: string[] = [];
  /** No entry from this index on is lost. */
  lostBefore = 0;
  readonly #files: TargetFiles;
  #size = 0;
  /** The entries before this index are left out. */
  #from = 0;

  constructor(files: TargetFiles) {
    this.#files = files;
  }

  /**
   * Adds the log files that a snapshot names, from the entry `from` on. The entries of a lost file become
   * placeholders.
   */
  async addFiles(repository: Repository, snapshot: RecoveryPoint, from: number): Promise<void> {
    this.#from = Math.min(from, snapshot.journal.size);
    const files = snapshot.segments.map(requireLogFile).filter(({ end }) => end > this.#from);
    for (const [i, file] of files.entries()) {
      if (await this.#addIfExact(file, (take) => readFromFile(repository, file, take))) continue;
      const problem = `${copyName(logFilePath(file))} is missing or damaged`;
      if (await this.#addIfExact(file, (take) => readFromPoints(repository, file, take))) {
        this.losses.push(`${problem}, but earlier recovery points had its entries`);
        continue;
      }
      this.#addPlaceholders(
        snapshot.node,
        file,
        (await firstTimeIn(repository, files.slice(i + 1))) ?? snapshot.time,
      );
      this.#noteLost(problem, file);
    }
  }

  /**
   * Adds a log file if its content matches the hash in its name, and returns whether it did. An attacker who
   * can write to the repository can forge the checksum of a copy, but not that hash.
   */
  async #addIfExact(
    { sha256 }: LogFile,
    read: (take: (bytes: Buffer) => void) => Promise<void>,
  ): Promise<boolean> {
    const start = this.#size;
    const digest = createHash('sha256');
    await read((bytes) => {
      digest.update(bytes);
      this.addFrames(bytes);
    }).catch(ignoreDamage);
    if (digest.digest('hex') === sha256) return true;
    if (this.#size > start) truncateSync(join(this.#files.folder, FRAMES_PATH), start);
    this.#size = start;
    return false;
  }

  /**
   * Adds a placeholder for each entry of a lost file. `time` is no earlier than the lost entries, so that
   * retention does not remove the evidence too soon.
   */
  #addPlaceholders(node: string, { first, end }: LogFile, time: number): void {
    const encode = createEncoder(node);
    const placeholder = () =>
      encode(lockholmEvent(ENTRY_LOST, { account: OPERATOR_ACCOUNT, region: HOME_REGION }, time, {}));
    for (let next = first; next < end; next += PLACEHOLDERS_PER_BLOCK) {
      const count = Math.min(PLACEHOLDERS_PER_BLOCK, end - next);
      const data = encodeBlock(Array.from({ length: count }, placeholder));
      this.addFrames(encodeLogFrame({ first: next, count, beginsSegment: next === first, data }));
    }
  }

  #noteLost(problem: string, { first, end }: Pick<LogFile, 'first' | 'end'>): void {
    this.losses.push(`${problem}, so the audit log lacks its entries ${first} to ${end - 1}`);
    this.lostBefore = Math.max(this.lostBefore, end);
  }

  addFrames(bytes: Buffer): void {
    this.#files.write(FRAMES_PATH, this.#size, bytes);
    this.#size += bytes.length;
  }

  /** Ends the audit log at a recovery point. The events that had no index at that time get the next ones. */
  finish({ node, journal }: RecoveryPoint, unnumbered: readonly EncodedEvent[]): void {
    const { first, size } = journal;
    for (const [i, event] of unnumbered.entries())
      this.addFrames(
        encodeLogFrame({ first: size + i, count: 1, beginsSegment: false, data: encodeBlock([event]) }),
      );
    const log: RestoredLog = { name: node, first: Math.max(first, this.#from) };
    this.#files.write(`${JOURNAL_FOLDER}/${RESTORED_LOG}`, 0, Buffer.from(`${JSON.stringify(log)}\n`));
  }
}
