/** Reads the two files of a segment together, and checks every hash. */

import { hash } from 'node:crypto';
import { type FileHandle, open, stat } from 'node:fs/promises';
import { ignoreMissing } from '../../../base/files/missing-files.ts';
import { JournalError } from '../../platform/audit/contract.ts';
import { ENVELOPE_MAX } from '../../platform/audit/event.ts';
import { BODY_MAX } from '../../platform/audit/event-body.ts';
import { type Frame, FrameReader } from './frames.ts';
import {
  damaged,
  decodeSegmentHeader,
  type FileKind,
  HEADER_SIZE,
  type SegmentHeader,
  segmentPath,
} from './segment-file.ts';

export const LEAF_SIZE = 32;
/** Leaf hash, then the byte 0 that RFC 6962 puts before a leaf, then the envelope. */
export const ENVELOPE_AT = LEAF_SIZE + 1;

/** Where a record begins in both files. */
export interface SeekOffset {
  readonly index: number;
  readonly log: number;
  readonly bodies: number;
}

/** A record whose buffers are views of the reader's memory. They are valid until the next `more`. */
export interface SegmentRecord extends SeekOffset {
  readonly leaf: Buffer;
  readonly envelope: Buffer;
  /** Empty when erased. */
  readonly body: Buffer;
}

export interface Sizes {
  readonly log: number;
  readonly bodies: number;
}

/** Why reading stopped: at the `end` of the file, which may be within a record, or at a damaged record. */
export interface Stop extends SeekOffset {
  readonly why: 'end' | 'damage';
  readonly file: FileKind;
  readonly detail: string;
}

const BODY_FIELD = Buffer.from('"body":"');
const HASH_HEX = 64;
/** Zeros that overwrite an erased body. */
const ZEROS = Buffer.alloc(BODY_MAX);

/**
 * A cursor over a segment's records. It stops at the first incomplete or damaged record, and MUST be closed.
 */
export class SegmentReader {
  readonly folder: string;
  readonly header: SegmentHeader;
  readonly #files: { readonly log: FileHandle; readonly bodies: FileHandle };
  readonly #log: FrameReader;
  readonly #bodies: FrameReader;
  #index: number;
  /** The write that appended the last record. */
  #write = 0;
  #stop: Stop | undefined;

  private constructor(folder: string, header: SegmentHeader, files: SegmentReader['files']) {
    this.folder = folder;
    this.header = header;
    this.#files = files;
    this.#log = new FrameReader(files.log, HEADER_SIZE, ENVELOPE_AT + ENVELOPE_MAX);
    this.#bodies = new FrameReader(files.bodies, HEADER_SIZE, BODY_MAX);
    this.#index = header.first;
  }

  /** Opens a segment at its first record. Throws JournalError `corrupt` if a header is invalid. */
  static async open(folder: string, first: number): Promise<SegmentReader> {
    const log = await openSegmentFile(folder, first, 'log');
    try {
      const bodies = await openSegmentFile(folder, first, 'bodies');
      const files = { log: log.file, bodies: bodies.file };
      const reader = new SegmentReader(folder, log.header, files);
      if (!bodies.header.previous.equals(log.header.previous)) {
        await bodies.file.close();
        throw damaged(segmentPath(folder, first, 'bodies'), 20, 'it belongs to another audit log');
      }
      return reader;
    } catch (error) {
      await log.file.close();
      throw error;
    }
  }

  get files(): { readonly log: FileHandle; readonly bodies: FileHandle } {
    return this.#files;
  }
  /** Where the next record begins. */
  get mark(): SeekOffset {
    return { index: this.#index, log: this.#log.offset, bodies: this.#bodies.offset };
  }
  get stop(): Stop | undefined {
    return this.#stop;
  }

  /** Returns the next record in memory. If there is none, call `more`, or see `stop`. */
  take(): SegmentRecord | undefined {
    this.#stop = undefined;
    const log = this.#log.peek();
    if (typeof log === 'string') return this.#halt('log', log);
    const bodies = this.#bodies.peek();
    if (typeof bodies === 'string') return this.#halt('bodies', bodies);
    const wrong = this.#check(log, bodies);
    if (wrong !== undefined) return this.#halt(wrong.file, wrong.detail);
    const record: SegmentRecord = {
      ...this.mark,
      leaf: log.payload.subarray(0, LEAF_SIZE),
      envelope: log.payload.subarray(ENVELOPE_AT),
      body: bodies.erased ? bodies.payload.subarray(0, 0) : bodies.payload,
    };
    this.#log.skip(log);
    this.#bodies.skip(bodies);
    this.#write = log.origin;
    this.#index += 1;
    return record;
  }

  /** Reads more of the file whose end `take` has reached. Returns false if there is no more at present. */
  async more(): Promise<boolean> {
    if (this.#stop === undefined || this.#stop.why === 'damage') return false;
    return this.#stop.file === 'log' ? this.#log.fill() : this.#bodies.fill();
  }

  /** Yields the remaining intact records. Afterwards, `stop` has the reason why reading ended. */
  async *records(): AsyncGenerator<SegmentRecord> {
    for (;;) {
      const record = this.take();
      if (record !== undefined) yield record;
      else if (!(await this.more())) return;
    }
  }

  /** Returns the error for a stop that is not due to a torn write. */
  damage(): JournalError {
    const stop = this.#stop;
    if (stop === undefined) return new JournalError('unavailable', 'the audit log was not read to its end');
    const path = segmentPath(this.folder, this.header.first, stop.file);
    return damaged(path, stop[stop.file], `record ${stop.index} ${stop.detail}`);
  }

  async close(): Promise<void> {
    await Promise.all([this.#files.log.close(), this.#files.bodies.close()]);
  }

  #halt(file: FileKind, detail: string): undefined {
    const why = detail === 'short' ? 'end' : 'damage';
    const text = { short: 'is cut off', bad: 'has an impossible length' }[detail] ?? detail;
    this.#stop = { ...this.mark, why, file, detail: text };
    return undefined;
  }

  #check(log: Frame, bodies: Frame): { file: FileKind; detail: string } | undefined {
    if (!isIntactLog(log)) return { file: 'log', detail: 'does not match its hash' };
    const write = log.origin;
    const begins = write === this.#index - this.header.first;
    if (!begins && write !== this.#write) return { file: 'log', detail: 'is out of place' };
    if (bodies.origin !== log.origin) return { file: 'bodies', detail: 'is out of place' };
    const isBody = bodies.erased
      ? bodies.payload.equals(ZEROS.subarray(0, bodies.payload.length))
      : bodyHash(log) === hash('sha256', bodies.payload, 'hex');
    if (!isBody) {
      return { file: 'bodies', detail: 'does not match the hash in its envelope' };
    }
    return undefined;
  }
}

/** Whether a record of the envelope file matches the leaf hash stored with it. */
export function isIntactLog(frame: Frame): boolean {
  const { payload } = frame;
  if (frame.erased || payload.length <= ENVELOPE_AT || payload[LEAF_SIZE] !== 0) return false;
  return hash('sha256', payload.subarray(LEAF_SIZE), 'latin1') === payload.toString('latin1', 0, LEAF_SIZE);
}

/** Returns the hex SHA-256 that an envelope records for its body, without parsing the JSON. */
function bodyHash(log: Frame): string {
  const at = log.payload.indexOf(BODY_FIELD, ENVELOPE_AT) + BODY_FIELD.length;
  return log.payload.toString('latin1', at, at + HASH_HEX);
}

/**
 * Whether the creation of a segment was interrupted: it has no records, and a header is missing or
 * incomplete.
 */
export async function isPartlyCreated(folder: string, first: number): Promise<boolean> {
  const sizeOf = async (kind: FileKind) =>
    (await stat(segmentPath(folder, first, kind)).catch(ignoreMissing))?.size ?? 0;
  const sizes = [await sizeOf('log'), await sizeOf('bodies')];
  return Math.max(...sizes) <= HEADER_SIZE && Math.min(...sizes) < HEADER_SIZE;
}

async function openSegmentFile(folder: string, first: number, kind: FileKind) {
  const path = segmentPath(folder, first, kind);
  const file = await open(path, 'r').catch((error: NodeJS.ErrnoException) => {
    if (error.code !== 'ENOENT')
      throw new JournalError('unavailable', `cannot open ${path}: ${error.code}`, error);
    throw new JournalError(
      'corrupt',
      `The audit log is incomplete: ${path} is missing. Restore it from a backup.`,
    );
  });
  try {
    const bytes = Buffer.alloc(HEADER_SIZE);
    const { bytesRead } = await file.read(bytes, 0, HEADER_SIZE, 0);
    const header = decodeSegmentHeader(kind, bytes.subarray(0, bytesRead), path);
    if (header.first !== first) throw damaged(path, 12, `it holds the records from ${header.first} on`);
    return { file, header };
  } catch (error) {
    await file.close();
    throw error;
  }
}
