/**
 * The binary formats of the journal (the audit log's storage), and what their MACs cover:
 * docs/internals/formats/audit-log.md#the-journal. A *batch* holds events that have no index yet. A *block*
 * holds numbered events, compressed. The *head* records the journal's extent and the hash of its last block's
 * header.
 */
import { hash } from 'node:crypto';
import { constants, zstdCompressSync, zstdDecompressSync } from 'node:zlib';
import { eventId, SALT_SIZE } from '@lockholm/audit-verifier/log/entry';
import { assertDefined } from '@lockholm/base/ids';
import { MIB } from '@lockholm/base/lru-cache';
import { unknownVersionMessage } from '@lockholm/base/unknown-version';
import { StoreError } from '../../database/contract.ts';
import type { MacInput, RowAuthenticator } from '../../database/rows-contract.ts';
import type { EncodedEvent } from '../contract.ts';
import type { EntryFacts } from '../entry-facts.ts';
import { ENVELOPE_MAX } from '../event.ts';
import { BODY_MAX } from '../event-body.ts';
import type { BlockSummary } from '../search/block-summary.ts';
import type { TimeSpan } from '../search/time-spans.ts';

export const BATCH_MAX = 64 * MIB;
export const BLOCK_MAX = MIB;
/** Each term of a header's summary has 4 bytes, and stands for at least 2 bytes of the block's events. */
export const HEADER_MAX = 2 * BLOCK_MAX;
const RECORD_HEADER_SIZE = 8;
/** Smaller batches are not compressed, because setting up the compressor would cost more than it saves. */
const COMPRESS_FROM = 8192;
const FASTEST = { params: { [constants.ZSTD_c_compressionLevel]: 1 } };

/** The first byte of a Zstandard frame (RFC 8878, section 3.1.1). An uncompressed batch begins with 0. */
const COMPRESSED = 0x28;

/**
 * An event without its copies for other accounts. It has `facts`, its parsed fields, if this process encoded
 * it.
 */
export type LogRecord = Omit<EncodedEvent, 'copies'> & { readonly facts?: EntryFacts };

/**
 * Lets readers detect missing or repeated batches. `writer` names the process that stored the batch, and
 * `number` is the batch's sequence number. `stored` counts that writer's acknowledged batches, and `open`
 * lists the numbers still in flight. `base` is the journal size that the writer last knew.
 */
export interface BatchHeader {
  readonly v: 1;
  readonly writer: string;
  readonly number: number;
  readonly stored: number;
  readonly open: readonly number[];
  readonly base: number;
}

/**
 * Describes a block of `count` events. `digest` is the hash of the block's data, and `previous` is the hash
 * of the preceding header. No event is later than `time`. `callsOnly` is set if the block has none of
 * Lockholm's own events. Blocks from before 0.10 have no `summary`.
 */
export interface BlockHeader {
  readonly count: number;
  readonly digest: string;
  readonly previous: string;
  readonly time: number;
  readonly callsOnly?: true;
  readonly summary?: BlockSummary | undefined;
}

/** The fields of a header that describe its events. A backup keeps them, so that a restore need not parse. */
export type BlockOutline = Pick<BlockHeader, 'time' | 'callsOnly'> & { readonly summary: BlockSummary };

/**
 * What has arrived from one writer: the `next` sequence number, the numbers that may still arrive (`open`),
 * and the count of `stored` batches. `size` and `time` are the journal's size and the time at its last batch.
 */
export interface WriterState {
  readonly next: number;
  readonly open: readonly number[];
  readonly stored: number;
  readonly size: number;
  readonly time: number;
}

/** The journal's extent, and the state that numbering needs. It is stored as JSON, with a MAC. */
export interface Head {
  readonly v: 1;
  /** A random id. It is an input of each block's MAC, so a block of another journal is not authentic. */
  readonly id: string;
  /** The name of the node that began the journal. */
  readonly name: string;
  /** The index of the oldest entry that is kept. */
  readonly first: number;
  /** The index of the next entry. Expired entries count too. */
  readonly size: number;
  /** The hash of the last block's header. */
  readonly last: string;
  /** The time of the last event. All times are in milliseconds since the epoch. */
  readonly lastTime: number;
  /** The first index of the current segment. Old entries are deleted in whole segments. */
  readonly segment: number;
  /** When the current segment began. */
  readonly segmentTime: number;
  readonly writers: Readonly<Record<string, WriterState>>;
  /** The journal's size at the last batch of any writer whose state has been dropped. */
  readonly horizon: number;
  /** When a forged or missing batch was last found; 0 if never. */
  readonly tampered: number;
  /** Bounds for the times of consecutive runs of entries. They lack the entries from before 0.10. */
  readonly spans?: readonly TimeSpan[];
  /** Set while entries are being imported after a restore. */
  readonly isImporting?: true | undefined;
  /** The size of the journal when the import finished. */
  readonly imported?: number;
}

/** Parses a head or a batch's header. Throws StoreError `unknown-schema` if it has another version. */
function parseKnown<T extends Head | BatchHeader>(text: string): T {
  const value: T = JSON.parse(text);
  if (value.v !== 1) throw new StoreError('unknown-schema', unknownVersionMessage('the audit log', value.v));
  return value;
}

/** Throws StoreError `unknown-schema` if the head has another version. */
export const parseHead = (content: Buffer): Head => parseKnown(content.toString());

/** Returns the input of a block's MAC. `id` is the journal's id, and `first` is the block's first index. */
export const blockFacts = (id: string, first: number, header: Uint8Array): MacInput =>
  macFacts('log/block', `${id}/${first}`, header);
/** Returns the input of the head's MAC. */
export const headFacts = (content: Uint8Array): MacInput =>
  macFacts('log/head', 'head', hash('sha256', content, 'buffer'));

/**
 * Returns the input of a MAC. The journal uses the same MAC as database rows, so the input has a row's shape.
 * `table` contains a slash, which no real table does, so it cannot collide with a row's input.
 */
export const macFacts = (table: string, id: string, content: Uint8Array) => ({
  table,
  id,
  version: 1,
  content,
});

export const macOf = async (authenticator: RowAuthenticator, facts: MacInput): Promise<Uint8Array> =>
  assertDefined((await authenticator.authenticate([facts]))[0], 'MAC');

export const recordSize = ({ envelope, body }: LogRecord): number =>
  RECORD_HEADER_SIZE + envelope.length + body.length;

/** Throws RangeError for an event that the journal cannot hold. */
export function checkEventSize({ envelope, body }: LogRecord): void {
  if (envelope.length === 0 || envelope.length > ENVELOPE_MAX)
    throw new RangeError('an envelope has 1 to 4096 bytes');
  if (body.length <= SALT_SIZE || body.length > BODY_MAX)
    throw new RangeError('a body has 17 to 262144 bytes');
}

export interface DecodedBatch {
  readonly header: BatchHeader;
  readonly events: readonly LogRecord[];
  /** Its size before compression. */
  readonly bytes: number;
}

/**
 * Encodes a batch as `data`. `decoded` is what `decodeBatch` would return for it, but its events keep their
 * parsed fields (`facts`). Throws RangeError if the events do not fit.
 *
 * Both results stay in memory until the batch's events get their indexes. V8 runs a full garbage collection
 * for every 32 MiB of such long-lived buffers, so they must be small. The two results therefore share one
 * buffer. It is not allocated from Node's buffer pool, where a single view would keep 64 KiB alive.
 */
export function encodeBatch(header: BatchHeader, events: readonly LogRecord[], compresses: boolean) {
  const text = JSON.stringify(header);
  const start = 4 + text.length;
  const size = events.reduce((sum, event) => sum + recordSize(event), start);
  // Compression can enlarge its input a little.
  if (size > BATCH_MAX - MIB) throw new RangeError('the events of one call have at most 63 MiB');
  const bytes = Buffer.allocUnsafeSlow(size);
  packRecords(events, bytes, start);
  bytes.write(text, bytes.writeUInt32BE(text.length), 'latin1');
  const decoded: DecodedBatch = { header, events: unpackRecords(bytes, start, events), bytes: size };
  return { decoded, data: compresses && size >= COMPRESS_FROM ? zstdCompressSync(bytes, FASTEST) : bytes };
}

/** Decodes a batch. Its MAC MUST have been verified. Throws StoreError if it has another version. */
export function decodeBatch(data: Uint8Array): DecodedBatch {
  const bytes =
    data[0] === COMPRESSED
      ? zstdDecompressSync(data, { maxOutputLength: BATCH_MAX })
      : Buffer.from(data.buffer, data.byteOffset, data.length);
  const end = 4 + bytes.readUInt32BE(0);
  const header = parseKnown<BatchHeader>(bytes.toString('latin1', 4, end));
  return { header, events: unpackRecords(bytes, end), bytes: bytes.length };
}

const scratch = Buffer.allocUnsafeSlow(BLOCK_MAX);

/** Throws RangeError if the events have more than BLOCK_MAX bytes. */
export const encodeBlock = (events: readonly LogRecord[]): Buffer =>
  zstdCompressSync(scratch.subarray(0, packRecords(events, scratch, 0)), FASTEST);

/** Decompresses a block's events. Its digest MUST have been verified. */
export const decodeBlock = (data: Uint8Array): LogRecord[] =>
  unpackRecords(zstdDecompressSync(data, { maxOutputLength: BLOCK_MAX }), 0);

/** Returns the size of a block's events, if its Zstandard frame states it (RFC 8878, section 3.1.1.1). */
export function decodedSize(data: Buffer): number | undefined {
  const descriptor = data[4] ?? 0;
  const isSingleSegment = (descriptor & 0x20) !== 0;
  const width = [Number(isSingleSegment), 2, 4][descriptor >> 6];
  if (!width) return undefined;
  return data.readUIntLE(isSingleSegment ? 5 : 6, width) + (width === 2 ? 256 : 0);
}

/** Writes the events from `start` on, and returns their end. */
function packRecords(events: readonly LogRecord[], bytes: Buffer, start: number): number {
  let at = start;
  for (const { envelope, body } of events) {
    at = bytes.writeUInt32BE(body.length, bytes.writeUInt32BE(envelope.length, at));
    bytes.set(envelope, at);
    bytes.set(body, at + envelope.length);
    at += envelope.length + body.length;
  }
  return at;
}

/** `originals` are the events that were packed, if this process still has them. */
function unpackRecords(bytes: Buffer, start: number, originals?: readonly LogRecord[]): LogRecord[] {
  const records: LogRecord[] = [];
  for (let at = start; at < bytes.length; ) {
    const bodyAt = at + RECORD_HEADER_SIZE + bytes.readUInt32BE(at);
    const end = bodyAt + bytes.readUInt32BE(at + 4);
    const envelope = bytes.subarray(at + RECORD_HEADER_SIZE, bodyAt);
    const body = bytes.subarray(bodyAt, end);
    const original = originals?.[records.length];
    records.push(
      original?.facts
        ? { id: original.id, envelope, body, facts: original.facts }
        : { id: eventId(envelope), envelope, body },
    );
    at = end;
  }
  return records;
}
