/**
 * The constants of the NBD protocol (doc/proto.md in github.com/NetworkBlockDevice/nbd, "Values"). All are
 * big-endian.
 */

export const INIT_MAGIC = Buffer.from('NBDMAGIC');
export const OPTION_MAGIC = Buffer.from('IHAVEOPT');
export const OPTION_REPLY_MAGIC = Buffer.from('0003e889045565a9', 'hex');
export const REQUEST_MAGIC = 0x25609513;
export const SIMPLE_REPLY_MAGIC = 0x67446698;
export const CHUNK_MAGIC = 0x668e33ef;
export const REQUEST_SIZE = 28;
/** The longest read or write, in bytes. */
export const MAX_PAYLOAD = 32 * 1024 * 1024;

export const handshakeFlags = { fixedNewstyle: 1, noZeroes: 2 } as const;
export const options = {
  exportName: 1,
  abort: 2,
  list: 3,
  startTls: 5,
  info: 6,
  go: 7,
  structuredReply: 8,
  listMetaContext: 9,
  setMetaContext: 10,
} as const;
export const optionReplies = {
  ack: 1,
  server: 2,
  info: 3,
  metaContext: 4,
  unsupported: 2 ** 31 + 1,
  invalid: 2 ** 31 + 3,
  tlsRequired: 2 ** 31 + 5,
  unknown: 2 ** 31 + 6,
} as const;
export const infoTypes = { export: 0, blockSize: 3 } as const;
export const exportFlags = {
  hasFlags: 1,
  flush: 4,
  fua: 8,
  trim: 32,
  writeZeroes: 64,
  multiConnection: 256,
} as const;
export const commands = {
  read: 0,
  write: 1,
  disconnect: 2,
  flush: 3,
  trim: 4,
  writeZeroes: 6,
  blockStatus: 7,
} as const;
export const commandFlags = { fua: 1, noHole: 2, oneExtent: 8 } as const;
export const chunkTypes = { data: 1, blockStatus: 5, error: 2 ** 15 + 1 } as const;
export const nbdErrors = { io: 5, invalid: 22, noSpace: 28 } as const;
/** The only metadata context. An unmapped block has the state "hole and zero". */
export const allocationContext = { name: 'base:allocation', id: 1, unmapped: 3 } as const;

/** Encodes an unsigned integer in 2, 4 or 8 bytes. */
export function integer(size: 2 | 4 | 8, value: number | bigint): Buffer {
  const bytes = Buffer.alloc(8);
  bytes.writeBigUInt64BE(BigInt(value));
  return bytes.subarray(8 - size);
}
