/**
 * Parses and validates the requests of NBD's transmission phase, and encodes its replies (doc/proto.md of the
 * NBD project, "Transmission").
 */
import { BLOCK_SIZE } from '../layout.ts';
import type { BlockMap } from '../store/block-map.ts';
import { Disconnect } from './channel.ts';
import type { Extensions } from './handshake.ts';
import {
  allocationContext,
  CHUNK_MAGIC,
  chunkTypes,
  commandFlags,
  commands,
  integer,
  MAX_PAYLOAD,
  nbdErrors,
  REQUEST_MAGIC,
  SIMPLE_REPLY_MAGIC,
} from './protocol.ts';

export interface NbdRequest {
  readonly flags: number;
  readonly command: number;
  readonly cookie: bigint;
  /** Inexact above 2^53, which is far beyond the end of any volume. */
  readonly offset: number;
  readonly length: number;
}

/** Parses a request header. Throws Disconnect if its magic number is wrong. */
export function parseRequest(head: Buffer): NbdRequest {
  if (head.readUInt32BE() !== REQUEST_MAGIC) throw new Disconnect();
  return {
    flags: head.readUInt16BE(4),
    command: head.readUInt16BE(6),
    cookie: head.readBigUInt64BE(8),
    offset: head.readUInt32BE(16) * 2 ** 32 + head.readUInt32BE(20),
    length: head.readUInt32BE(24),
  };
}

/**
 * For each command: the flags that it accepts besides FUA (force unit access), its maximum length, and the
 * error for a range beyond the end of the volume ("Error values").
 */
const rules = new Map<number, { flags: number; maxLength: number; outside: number }>([
  [commands.read, { flags: 0, maxLength: MAX_PAYLOAD, outside: nbdErrors.invalid }],
  [commands.write, { flags: 0, maxLength: MAX_PAYLOAD, outside: nbdErrors.noSpace }],
  [commands.flush, { flags: 0, maxLength: 0, outside: nbdErrors.invalid }],
  [commands.trim, { flags: 0, maxLength: Infinity, outside: nbdErrors.invalid }],
  [commands.writeZeroes, { flags: commandFlags.noHole, maxLength: Infinity, outside: nbdErrors.noSpace }],
  [commands.blockStatus, { flags: commandFlags.oneExtent, maxLength: Infinity, outside: nbdErrors.invalid }],
]);

/** Returns the NBD error for a request that is not valid, or 0. */
export function checkRequest(
  { command, flags, offset, length }: NbdRequest,
  size: number,
  extensions: Extensions,
): number {
  const rule = rules.get(command);
  if (rule === undefined || (flags & ~(rule.flags | commandFlags.fua)) !== 0) return nbdErrors.invalid;
  if (length > rule.maxLength || (length === 0 && command !== commands.flush)) return nbdErrors.invalid;
  if (command === commands.blockStatus && !extensions.blockStatus) return nbdErrors.invalid;
  return offset + length > size ? rule.outside : 0;
}

/** Returns a reply without data. `error` is 0 for success. */
export function statusReply(request: NbdRequest, error: number, { structuredReplies }: Extensions): Buffer {
  if (error === 0 || !structuredReplies) return simpleHead(request, error);
  return Buffer.concat([chunkHead(request, chunkTypes.error, 6), integer(4, error), integer(2, 0)]);
}

/** Returns the bytes that precede the data of a read. */
export function readHead(request: NbdRequest, { structuredReplies }: Extensions): Buffer {
  if (!structuredReplies) return simpleHead(request, 0);
  const head = Buffer.concat([chunkHead(request, chunkTypes.data, 8 + request.length)], 28);
  head.writeBigUInt64BE(BigInt(request.offset), 20);
  return head;
}

/** Returns the reply to BLOCK_STATUS, which lists the allocated and unallocated extents of a range. */
export function blockStatusReply(request: NbdRequest, map: BlockMap): Buffer {
  const extents: { length: number; state: number }[] = [];
  for (const { offset, length } of pieces(request, BLOCK_SIZE)) {
    const state = map.get(Math.floor(offset / BLOCK_SIZE)) === undefined ? allocationContext.unmapped : 0;
    const last = extents.at(-1);
    if (last?.state === state) last.length += length;
    else if (last !== undefined && request.flags & commandFlags.oneExtent) break;
    else extents.push({ length, state });
  }
  const numbers = [allocationContext.id, ...extents.flatMap(({ length, state }) => [length, state])];
  return Buffer.concat([
    chunkHead(request, chunkTypes.blockStatus, 4 * numbers.length),
    ...numbers.map((each) => integer(4, each)),
  ]);
}

export type Range = Pick<NbdRequest, 'offset' | 'length'>;

/** Splits a range at the multiples of `unit`. */
export function pieces({ offset, length }: Range, unit: number): Range[] {
  const found: Range[] = [];
  for (let done = 0; done < length; ) {
    const size = Math.min(length - done, unit - ((offset + done) % unit));
    found.push({ offset: offset + done, length: size });
    done += size;
  }
  return found;
}

function simpleHead({ cookie }: NbdRequest, error: number): Buffer {
  const head = Buffer.allocUnsafe(16);
  head.writeUInt32BE(SIMPLE_REPLY_MAGIC);
  head.writeUInt32BE(error, 4);
  head.writeBigUInt64BE(cookie, 8);
  return head;
}

/** Returns the header of a structured reply. Each reply is a single chunk, so the flag DONE is always set. */
function chunkHead({ cookie }: NbdRequest, type: number, length: number): Buffer {
  const head = Buffer.allocUnsafe(20);
  head.writeUInt32BE(CHUNK_MAGIC);
  head.writeUInt16BE(1, 4);
  head.writeUInt16BE(type, 6);
  head.writeBigUInt64BE(cookie, 8);
  head.writeUInt32BE(length, 16);
  return head;
}
