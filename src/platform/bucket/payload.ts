import { createHash, type Hash } from 'node:crypto';
import { crc32 } from 'node:zlib';

export type Checksum = 'crc32' | 'md5' | 'sha256';

export const CHECKSUM_HEADERS = {
  crc32: 'X-Amz-Checksum-Crc32',
  md5: 'Content-MD5',
  sha256: 'X-Amz-Content-Sha256',
} as const satisfies Record<Checksum, string>;

/**
 * A request body and its checksums, with which the store can reject changed bytes. Only the checksums that
 * the constructor names are computed. Each chunk is hashed when it is added, so that a large body does not
 * block the thread.
 */
export class Payload {
  readonly chunks: Uint8Array[] = [];
  size = 0;
  #crc32: number | undefined;
  readonly #md5: Hash | undefined;
  readonly #sha256: Hash | undefined;

  constructor(checksums: readonly Checksum[]) {
    if (checksums.includes('crc32')) this.#crc32 = 0;
    if (checksums.includes('md5')) this.#md5 = createHash('md5');
    if (checksums.includes('sha256')) this.#sha256 = createHash('sha256');
  }

  add(chunk: Uint8Array): this {
    this.chunks.push(chunk);
    this.size += chunk.length;
    if (this.#crc32 !== undefined) this.#crc32 = crc32(chunk, this.#crc32);
    this.#md5?.update(chunk);
    this.#sha256?.update(chunk);
    return this;
  }

  /** The CRC32 in base64, if it is computed. */
  get crc32(): string | undefined {
    return this.#crc32 === undefined ? undefined : encodeCrc32(this.#crc32);
  }

  /** The headers that carry the checksums. The request's signature covers them. */
  get headers(): Readonly<Record<string, string>> {
    return {
      ...(this.crc32 && { [CHECKSUM_HEADERS.crc32]: this.crc32 }),
      ...(this.#md5 && { [CHECKSUM_HEADERS.md5]: this.#md5.copy().digest('base64') }),
      [CHECKSUM_HEADERS.sha256]: this.#sha256?.copy().digest('hex') ?? 'UNSIGNED-PAYLOAD',
    };
  }
}

function encodeCrc32(value: number): string {
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32BE(value);
  return bytes.toString('base64');
}
