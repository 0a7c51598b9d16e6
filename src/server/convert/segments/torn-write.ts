/**
 * Distinguishes a torn write from damage. The journal writes one batch at a time to both files, over zeros,
 * and begins the next only when both are durable. So a kill or a power cut may leave sectors of the last
 * write unwritten, but no part of a later write. Anything else is damage, which is never truncated:
 * docs/internals/formats/journal-segments.md, "Recovery".
 *
 * No server of 0.3.0 writes such files itself. This stays because 0.3.0 read every restored folder by these
 * rules, and its backups continue segments that commit 3af76ff0 began.
 */
import type { FileHandle } from 'node:fs/promises';
import { SALT_SIZE } from '../../../verify/log/entry.ts';
import { ENVELOPE_MAX } from '../../platform/audit/event.ts';
import { BODY_MAX } from '../../platform/audit/event-body.ts';
import { FRAME_HEAD, type Frame, parseFrame } from './frames.ts';
import type { FileKind } from './segment-file.ts';
import { ENVELOPE_AT, isIntactLog, type SegmentReader, type Sizes } from './segment-reader.ts';

/** The smallest unit that a disk writes whole. */
const SECTOR = 512;
const ZEROS = Buffer.alloc(64 * 1024);
const CLOSING_BRACE = 0x7d;

/**
 * How to find a record if the one before it is lost. JSON contains no control characters, so it cannot look
 * like a frame head.
 */
const RECORDS = {
  log: {
    max: ENVELOPE_AT + ENVELOPE_MAX,
    text: Buffer.from('{"account":"'),
    textAt: FRAME_HEAD + ENVELOPE_AT,
    isWhole: isIntactLog,
  },
  bodies: {
    max: BODY_MAX,
    text: Buffer.from('{"'),
    textAt: FRAME_HEAD + SALT_SIZE,
    isWhole: ({ payload }: Frame) => payload.at(-1) === CLOSING_BRACE,
  },
} as const;

/**
 * Returns the size of the torn write after the reader's last record. Throws the reader's error if it is
 * damage.
 */
export async function measureTornWrite(reader: SegmentReader): Promise<Sizes> {
  const { stop } = reader;
  const rest = await restOf(reader);
  const torn = { log: writtenLength(rest.log), bodies: writtenLength(rest.bodies) };
  if (torn.log === 0 && torn.bodies === 0) return torn;
  const isTorn =
    stop !== undefined &&
    lacksSector(rest[stop.file], stop[stop.file], RECORDS[stop.file].max) &&
    !holdsLaterWrite(reader, 'log', rest.log) &&
    !holdsLaterWrite(reader, 'bodies', rest.bodies);
  if (!isTorn) throw reader.damage();
  return torn;
}

/** Whether only preallocated zeros follow the reader's last record. */
export async function isAtEnd(reader: SegmentReader): Promise<boolean> {
  const { log, bodies } = await restOf(reader);
  return writtenLength(log) === 0 && writtenLength(bodies) === 0;
}

/**
 * Whether the record at the start of `rest`, which is at `offset` of its file, reaches into a sector that was
 * never written: one that reads as zeros, or lies beyond the file's end.
 */
function lacksSector(rest: Buffer, offset: number, max: number): boolean {
  const frame = parseFrame(rest, 0, max);
  if (frame === 'short') return true;
  const end = FRAME_HEAD + (frame === 'bad' ? 0 : frame.payload.length);
  for (let at = frame === 'bad' ? 0 : zerosOfLength(frame, max); at < end; ) {
    const next = Math.min(end, at + SECTOR - ((offset + at) % SECTOR));
    if (writtenLength(rest.subarray(at, next)) === 0) return true;
    at = next;
  }
  return false;
}

/**
 * Returns how many leading bytes of a record are legitimately zero: the two high bytes of its length, unless
 * it is a long body. A long body that lost those bytes parses as a shorter one, but without the closing
 * brace.
 */
const zerosOfLength = ({ payload }: Frame, max: number): number =>
  max <= 0xffff || payload.at(-1) === CLOSING_BRACE ? 2 : 0;

/** Whether there is a record of a write that began after the record at which the reader stopped. */
function holdsLaterWrite({ header, mark }: SegmentReader, kind: FileKind, rest: Buffer): boolean {
  const stopped = mark.index - header.first;
  return recordsIn(rest, kind).some(({ origin }) => origin > stopped);
}

function* recordsIn(rest: Buffer, kind: FileKind): Generator<Frame> {
  const { max, text, textAt, isWhole } = RECORDS[kind];
  for (let found = rest.indexOf(text, textAt); found !== -1; ) {
    const at = found - textAt;
    const frame = parseFrame(rest, at, max);
    const isRecord = typeof frame !== 'string' && isWhole(frame);
    if (isRecord) yield frame;
    found = rest.indexOf(text, isRecord ? at + FRAME_HEAD + frame.payload.length + textAt : found + 1);
  }
}

/** Returns the length of `bytes` without trailing zeros. */
function writtenLength(bytes: Buffer): number {
  let end = bytes.length;
  for (let from = end; from === end && end > 0; ) {
    from = Math.max(0, end - ZEROS.length);
    if (bytes.subarray(from, end).equals(ZEROS.subarray(0, end - from))) end = from;
  }
  while (end > 0 && bytes[end - 1] === 0) end -= 1;
  return end;
}

async function restOf({ mark, files }: SegmentReader): Promise<{ log: Buffer; bodies: Buffer }> {
  return { log: await readFrom(files.log, mark.log), bodies: await readFrom(files.bodies, mark.bodies) };
}

async function readFrom(file: FileHandle, offset: number): Promise<Buffer> {
  const { size } = await file.stat();
  const bytes = Buffer.alloc(Math.max(0, size - offset));
  let at = 0;
  while (at < bytes.length) {
    const { bytesRead } = await file.read(bytes, at, bytes.length - at, offset + at);
    if (bytesRead === 0) break;
    at += bytesRead;
  }
  return bytes.subarray(0, at);
}
