/** Writes the journal of a restore, as ../../convert/restored-log.ts reads it. */

import { createHash } from 'node:crypto';
import { JOURNAL_FOLDER } from '../../../base/files/data-files.ts';
import { RESTORED_FRAMES, RESTORED_LOG, type RestoredLog } from '../../convert/restored-log.ts';
import { KEPT_FILE } from '../../convert/segments/read-segments.ts';
import type { EncodedEvent } from '../../platform/audit/contract.ts';
import { encodeLogFrame, parseLogFilePath } from '../../platform/audit/journal/backup-frames.ts';
import { encodeBlock } from '../../platform/audit/journal/format.ts';
import { BackupError, damagedFile } from '../errors.ts';
import { readCopy } from '../repository/copies.ts';
import type { Point } from '../repository/point.ts';
import { copyName, type Repository } from '../repository/repository.ts';
import type { TargetFiles } from './target-files.ts';

/** Throws unless a path from a backup of 0.3.0 is that of a segment file. */
function segmentFile(path: string): string {
  if (/^journal\/\d{12}\.(?:log|bodies)$/.test(path)) return path;
  throw new BackupError('damaged', `the backup names the invalid path ${path}`);
}

/** The parts MUST be added in the order of their entries. Methods fail with BackupError `damaged`. */
export class TargetLog {
  readonly #files: TargetFiles;
  #size = 0;

  constructor(files: TargetFiles) {
    this.#files = files;
  }

  /** Adds a file that a snapshot names. */
  async addFile(repository: Repository, path: string): Promise<void> {
    const file = parseLogFilePath(path);
    if (file === undefined) {
      if (await this.#files.copy(repository, { path: segmentFile(path) })) return;
      throw damagedFile(copyName(path));
    }
    // Anyone who can write to the repository can forge the checksum of a copy, but not the hash in its name.
    const digest = createHash('sha256');
    await readCopy(repository, copyName(path), (chunk) => {
      digest.update(chunk);
      this.addFrames(chunk);
    });
    if (digest.digest('hex') !== file.sha256) throw damagedFile(copyName(path));
  }

  addFrames(bytes: Buffer): void {
    this.#files.write(`${JOURNAL_FOLDER}/${RESTORED_FRAMES}`, this.#size, bytes);
    this.#size += bytes.length;
  }

  /** Adds bytes of a segment file, from a backup of 0.3.0. */
  addRange(path: string, at: number, bytes: Buffer): void {
    this.#files.write(segmentFile(path), at, bytes);
  }

  /** Ends the journal at a point. The events that had no index at that time get the next ones. */
  finish({ node, journal: { first, size, last } }: Point, unnumbered: readonly EncodedEvent[]): void {
    for (const [i, event] of unnumbered.entries())
      this.addFrames(
        encodeLogFrame({ first: size + i, count: 1, beginsSegment: false, data: encodeBlock([event]) }),
      );
    this.#writeJson(RESTORED_LOG, { name: node, first } satisfies RestoredLog);
    if (last !== undefined) this.#writeJson(KEPT_FILE, { first });
  }

  #writeJson(name: string, value: object): void {
    this.#files.write(`${JOURNAL_FOLDER}/${name}`, 0, Buffer.from(`${JSON.stringify(value)}\n`));
  }
}
