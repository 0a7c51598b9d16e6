/** The digests that are computed while a body arrives: the MD5 for its ETag, and its checksums. */
import { createHash } from 'node:crypto';
import { crc32 } from 'node:zlib';
import { createCRC32, createCRC64, type IHasher } from 'hash-wasm';
import type { Checksum } from '../envelope/manifest.ts';

export interface BodyDigest {
  update(piece: Buffer): void;
  /** Returns the digest. It can be called only once. */
  digest(): Buffer;
}

export const algorithms = ['crc32', 'crc32c', 'crc64nvme', 'sha1', 'sha256'] as const;
export type Algorithm = (typeof algorithms)[number];
export const isAlgorithm = (name: string | undefined): name is Algorithm =>
  (algorithms as readonly (string | undefined)[]).includes(name);
/** S3 computes it for objects that come without a checksum. */
export const DEFAULT_ALGORITHM: Algorithm = 'crc64nvme';

export interface CrcParameters {
  readonly bits: 32 | 64;
  /** Reflected: the highest bit is x^0. */
  readonly polynomial: bigint;
}

/**
 * IEEE 802.3, section 3.2.9; RFC 3720, section 12.1; NVM Command Set specification, "64b CRC". In each, the
 * initial value and the final XOR are all ones.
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

/** The size of each checksum in bytes. */
export const sizes: Readonly<Record<Algorithm, number>> = {
  crc32: 4,
  crc32c: 4,
  crc64nvme: 8,
  sha1: 20,
  sha256: 32,
};

/** The digests to compute. */
export interface WantedDigests {
  readonly md5: boolean;
  readonly checksums: readonly Algorithm[];
}

export interface BodyDigests {
  /** Hexadecimal. */
  readonly md5?: string;
  /** In the order of `WantedDigests.checksums`. */
  readonly checksums: readonly Checksum[];
}

export interface BodyDigester {
  update(piece: Buffer): void;
  /** Returns the digests. It can be called only once. */
  digests(): BodyDigests;
}

/** Creates a digester that computes all wanted digests in one pass over the body. */
export function createBodyDigester(wanted: WantedDigests): BodyDigester {
  const md5 = wanted.md5 ? createHash('md5') : undefined;
  const checksums = wanted.checksums.map((algorithm) => ({ algorithm, digest: newDigest(algorithm) }));
  return {
    update(piece) {
      md5?.update(piece);
      for (const { digest } of checksums) digest.update(piece);
    },
    digests: () => ({
      ...(md5 && { md5: md5.digest('hex') }),
      checksums: checksums.map(({ algorithm, digest }) => ({
        algorithm,
        value: digest.digest().toString('base64'),
      })),
    }),
  };
}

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
