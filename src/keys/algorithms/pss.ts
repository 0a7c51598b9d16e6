/**
 * EMSA-PSS encoding of a digest (RFC 8017, section 9.1). Every modulus length is a multiple of 8 bits, so an
 * encoded message is as long as the modulus and its first bit is 0.
 */
import { createHash } from 'node:crypto';
import { randomBytes } from '@lockholm/base/crypto/random';

/**
 * The parameters of PSS. Hashes are named as in node:crypto. Digest and salt together MUST be at least two
 * bytes shorter than the modulus.
 */
export interface PssParameters {
  readonly hash: string;
  readonly mgfHash: string;
  readonly saltLength: number;
}

const ZEROS = Buffer.alloc(8);
const TRAILER = 0xbc;

/** Encodes a digest with a random salt. `modulusSize` is in bytes. */
export function encodePss(
  { hash, mgfHash, saltLength }: PssParameters,
  digest: Uint8Array,
  modulusSize: number,
): Buffer {
  const salt = randomBytes(saltLength);
  const h = hashOfSalted(hash, digest, salt);
  const size = modulusSize - h.length - 1;
  const db = Buffer.concat([Buffer.alloc(size - salt.length - 1), Buffer.of(1), salt]);
  return Buffer.concat([masked(db, mgfHash, h), h, Buffer.of(TRAILER)]);
}

/** Returns whether `encoded`, which MUST be as long as the modulus, is a valid encoding of the digest. */
export function verifyPss(
  { hash, mgfHash, saltLength }: PssParameters,
  digest: Uint8Array,
  encoded: Buffer,
): boolean {
  const size = encoded.length - digest.length - 1;
  const h = encoded.subarray(size, -1);
  const maskedDb = encoded.subarray(0, size);
  if (encoded.at(-1) !== TRAILER || ((maskedDb[0] ?? 0x80) & 0x80) !== 0) return false;
  const db = masked(maskedDb, mgfHash, h);
  const saltAt = size - saltLength;
  const padded = db.subarray(0, saltAt - 1).every((byte) => byte === 0) && db[saltAt - 1] === 1;
  return padded && hashOfSalted(hash, digest, db.subarray(saltAt)).equals(h);
}

const hashOfSalted = (hash: string, digest: Uint8Array, salt: Uint8Array): Buffer =>
  createHash(hash).update(ZEROS).update(digest).update(salt).digest();

/** XORs `db` with MGF1 of `seed` (RFC 8017, appendix B.2.1), and clears the first bit. */
function masked(db: Uint8Array, hash: string, seed: Uint8Array): Buffer {
  const out = Buffer.from(db);
  for (let at = 0, counter = 0; at < out.length; counter += 1) {
    const count = Buffer.alloc(4);
    count.writeUInt32BE(counter);
    for (const byte of createHash(hash).update(seed).update(count).digest()) {
      if (at === out.length) break;
      out[at] = (out[at] ?? 0) ^ byte;
      at += 1;
    }
  }
  out[0] = (out[0] ?? 0) & 0x7f;
  return out;
}
