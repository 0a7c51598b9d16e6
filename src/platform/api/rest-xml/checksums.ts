/** Computes the checksums of S3's `x-amz-checksum-*` headers incrementally. */
import { createHash } from 'node:crypto';
import { crc32 } from 'node:zlib';
import { createCRC32, createCRC64, type IHasher } from 'hash-wasm';

export interface BodyDigest {
  update(piece: Buffer): void;
  /** Returns the digest. It can be called only once. */
  digest(): Buffer;
}

export const algorithms = ['crc32', 'crc32c', 'crc64nvme', 'sha1', 'sha256'] as const;
export type Algorithm = (typeof algorithms)[number];

export interface CrcParameters {
  readonly bits: 32 | 64;
  /** The polynomial in reflected form: the highest bit is x^0. */
  readonly polynomial: bigint;
}

/**
 * The CRC parameters. Sources: IEEE 802.3, section 3.2.9; RFC 3720, section 12.1; NVM Command Set
 * specification, "64b CRC". In each, the initial value and the final XOR are all ones.
 */
export const crcs = {
  crc32: { bits: 32, polynomial: 0xedb88320n },
  crc32c: { bits: 32, polynomial: 0x82f63b78n },
  crc64nvme: { bits: 64, polynomial: 0x9a6c9329ac4bc9b5n },
} as const satisfies Partial<Record<Algorithm, CrcParameters>>;

/**
 * Creating a hasher is asynchronous, so all digests of an algorithm share one, and save and load their own
 * state.
 */
const hashers = {
  crc32c: await createCRC32(Number(crcs.crc32c.polynomial)),
  crc64nvme: await createCRC64(crcs.crc64nvme.polynomial.toString(16)),
};

const makers: Readonly<Record<Algorithm, () => BodyDigest>> = {
  crc32: () => new Crc32(),
  crc32c: () => new HasherDigest(hashers.crc32c),
  crc64nvme: () => new HasherDigest(hashers.crc64nvme),
  sha1: () => createHash('sha1'),
  sha256: () => createHash('sha256'),
};

/** Starts an incremental checksum. CRCs are returned big-endian. */
export const newDigest = (algorithm: Algorithm): BodyDigest => makers[algorithm]();

class Crc32 implements BodyDigest {
  #value = 0;
  update(piece: Buffer): void {
    this.#value = crc32(piece, this.#value);
  }
  digest(): Buffer {
    const out = Buffer.alloc(4);
    out.writeUInt32BE(this.#value);
    return out;
  }
}

class HasherDigest implements BodyDigest {
  readonly #hasher: IHasher;
  #state: Uint8Array;

  constructor(hasher: IHasher) {
    this.#hasher = hasher;
    this.#state = hasher.init().save();
  }
  update(piece: Buffer): void {
    this.#state = this.#hasher.load(this.#state).update(piece).save();
  }
  digest(): Buffer {
    return Buffer.from(this.#hasher.load(this.#state).digest('binary'));
  }
}
