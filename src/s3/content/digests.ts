/** The digests that are computed while a body arrives: the MD5 for its ETag, and its checksums. */
import { createHash } from 'node:crypto';
import { type Algorithm, algorithms, newDigest } from '@lockholm/platform/api/rest-xml/checksums';
import type { Checksum } from '../envelope/manifest.ts';

export {
  type Algorithm,
  algorithms,
  type CrcParameters,
  crcs,
  newDigest,
} from '@lockholm/platform/api/rest-xml/checksums';

export const isAlgorithm = (name: string | undefined): name is Algorithm =>
  (algorithms as readonly (string | undefined)[]).includes(name);
/** The checksum that S3 computes for an object that is uploaded without a checksum. */
export const DEFAULT_ALGORITHM: Algorithm = 'crc64nvme';

/** The size of each checksum in bytes. */
export const sizes: Readonly<Record<Algorithm, number>> = {
  crc32: 4,
  crc32c: 4,
  crc64nvme: 8,
  sha1: 20,
  sha256: 32,
};

/** The digests to compute. */
export interface RequestedDigests {
  readonly md5: boolean;
  readonly checksums: readonly Algorithm[];
}

export interface BodyDigests {
  /** Hexadecimal. */
  readonly md5?: string;
  /** In the order of `RequestedDigests.checksums`. */
  readonly checksums: readonly Checksum[];
}

export interface BodyDigester {
  update(piece: Buffer): void;
  /** Returns the digests. It can be called only once. */
  digests(): BodyDigests;
}

/** Creates a digester that computes all wanted digests in one pass over the body. */
export function createBodyDigester(wanted: RequestedDigests): BodyDigester {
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
