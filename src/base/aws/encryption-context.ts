/**
 * The canonical bytes of an encryption context, bound into every ciphertext as associated data: u32 count,
 * then for each pair, sorted by the UTF-8 bytes of its key: u32 length, key, u32 length, value. An absent
 * context is encoded as an empty one. See docs/internals/formats/ciphertext.md.
 */
export type EncryptionContext = Readonly<Record<string, string>>;

const EMPTY = Buffer.alloc(4);

/** Returns the canonical encoding. The buffer for an empty context is shared and MUST NOT be modified. */
export function canonicalContext(context: EncryptionContext | undefined): Buffer {
  let pairs = context === undefined ? [] : Object.entries(context);
  if (pairs.length === 0) return EMPTY;
  if (pairs.length > 1) pairs = sortedByUtf8(pairs);
  let size = 4;
  for (const [key, value] of pairs) size += 8 + Buffer.byteLength(key) + Buffer.byteLength(value);
  const out = Buffer.allocUnsafe(size);
  let at = out.writeUInt32BE(pairs.length, 0);
  for (const [key, value] of pairs) at = writeText(out, value, writeText(out, key, at));
  return out;
}

/** Returns the bytes of the keys and values in a canonical encoding, without the count and the lengths. */
export const textSize = (encoded: Buffer): number => encoded.length - 4 - 8 * encoded.readUInt32BE(0);

function writeText(out: Buffer, text: string, at: number): number {
  const length = out.write(text, at + 4);
  out.writeUInt32BE(length, at);
  return at + 4 + length;
}

/** Encodes each key once, instead of once for each comparison. */
const sortedByUtf8 = (pairs: readonly [string, string][]): [string, string][] =>
  pairs
    .map((pair) => ({ pair, key: Buffer.from(pair[0]) }))
    .sort((a, b) => Buffer.compare(a.key, b.key))
    .map(({ pair }) => pair);
