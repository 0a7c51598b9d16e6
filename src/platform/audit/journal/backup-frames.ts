/**
 * Encodes the audit log's blocks (compressed runs of entries) as the frames that a backup stores:
 * docs/internals/formats/backups.md#the-audit-log-in-a-repository.
 *
 * A frame has a block's compressed bytes and its outline, but no hash or MAC. So a frame depends on neither the
 * kind of database nor the server's keys. Frames are authenticated by the MAC of the backup archive. That MAC
 * covers the frames inside the archive, and the names of separate log files, each of which contains the
 * file's hash.
 */

import { JOURNAL_FOLDER } from '@lockholm/base/files/data-files';
import { type JournalBlock, type JournalEntry, JournalError } from '../contract.ts';
import { decodeBlock, HEADER_MAX } from './format.ts';

const FRAME_HEADER_SIZE = 17;
const BEGINS_SEGMENT = 1;
const HAS_OUTLINE = 2;
/** This bounds the memory that a hostile frame can take. A block has at most half as much. */
const MAX_DATA = 2 * 1024 * 1024;

export interface LogFrame extends JournalBlock {
  /**
   * Whether the block is the first of a segment. Old entries are deleted in whole segments, so a restore must
   * keep their boundaries.
   */
  readonly beginsSegment: boolean;
}

/** A file with the frames of the entries from `first` on. `end` is exclusive. */
export interface LogFile {
  readonly first: number;
  readonly end: number;
  /** The hash of the frames. */
  readonly sha256: string;
  /** The id of the backup key that encrypts the file, in hexadecimal. Absent if it is not encrypted. */
  readonly keyId?: string | undefined;
}

const digits = (index: number): string => String(index).padStart(12, '0');

export const logFilePath = ({ first, end, sha256, keyId }: LogFile): string =>
  `${JOURNAL_FOLDER}/${digits(first)}-${digits(end)}-${sha256}${keyId === undefined ? '' : `-${keyId}`}`;

/** Returns undefined unless the path is that of a log file. */
export function parseLogFilePath(path: string): LogFile | undefined {
  const [, first, end, sha256, keyId] =
    /^journal\/(\d{12})-(\d{12})-([0-9a-f]{64})(?:-([0-9a-f]{12}))?$/.exec(path) ?? [];
  return sha256 === undefined ? undefined : { first: Number(first), end: Number(end), sha256, keyId };
}

export function encodeLogFrame({ first, count, beginsSegment, data, outline }: LogFrame): Buffer {
  const outlineSize = outline === undefined ? 0 : 4 + Buffer.byteLength(outline);
  const head = Buffer.alloc(FRAME_HEADER_SIZE + outlineSize);
  head.writeBigUInt64BE(BigInt(first), 0);
  head.writeUInt32BE(count, 8);
  head.writeUInt8((beginsSegment ? BEGINS_SEGMENT : 0) | (outline === undefined ? 0 : HAS_OUTLINE), 12);
  head.writeUInt32BE(outlineSize + data.length, 13);
  if (outline !== undefined) head.write(outline, head.writeUInt32BE(outlineSize - 4, FRAME_HEADER_SIZE));
  return Buffer.concat([head, data]);
}

const malformed = (): JournalError =>
  new JournalError('corrupt', 'A block of the audit log in the backup is damaged.');

function splitOutline(content: Buffer): Pick<LogFrame, 'outline' | 'data'> {
  const end = content.length < 4 ? Infinity : 4 + content.readUInt32BE(0);
  if (end > content.length) throw malformed();
  return { outline: content.toString('utf8', 4, end), data: content.subarray(end) };
}

/** Yields the frames of a stream of bytes. Rejects with JournalError `corrupt`. */
export async function* readLogFrames(
  chunks: AsyncIterable<Buffer> | Iterable<Buffer>,
): AsyncGenerator<LogFrame> {
  let rest = Buffer.alloc(0);
  for await (const chunk of chunks) {
    rest = Buffer.concat([rest, chunk]);
    while (rest.length >= FRAME_HEADER_SIZE) {
      const size = rest.readUInt32BE(13);
      const hasOutline = (rest.readUInt8(12) & HAS_OUTLINE) !== 0;
      if (size > MAX_DATA + (hasOutline ? HEADER_MAX : 0)) throw malformed();
      if (rest.length < FRAME_HEADER_SIZE + size) break;
      const content = rest.subarray(FRAME_HEADER_SIZE, FRAME_HEADER_SIZE + size);
      yield {
        first: Number(rest.readBigUInt64BE(0)),
        count: rest.readUInt32BE(8),
        beginsSegment: (rest.readUInt8(12) & BEGINS_SEGMENT) !== 0,
        ...(hasOutline ? splitOutline(content) : { data: content }),
      };
      rest = rest.subarray(FRAME_HEADER_SIZE + size);
    }
  }
  if (rest.length > 0) throw malformed();
}

/** Decompresses a block. Throws JournalError `corrupt`. */
export function entriesOfBlock({ first, count, data }: JournalBlock): readonly JournalEntry[] {
  try {
    const events = decodeBlock(data);
    if (events.length === count) return events.map((event, i) => ({ ...event, index: first + i }));
  } catch {
    // The bytes are not a block, which is reported like a wrong count.
  }
  throw malformed();
}
