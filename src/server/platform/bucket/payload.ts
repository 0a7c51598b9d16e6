import { createHash } from 'node:crypto';

/** A request body and its SHA-256, which is signed so that the store rejects changed bytes. */
export class Payload {
  readonly chunks: Uint8Array[] = [];
  size = 0;
  readonly #hash = createHash('sha256');

  add(chunk: Uint8Array): this {
    this.chunks.push(chunk);
    this.size += chunk.length;
    this.#hash.update(chunk);
    return this;
  }

  get sha256(): string {
    return this.#hash.copy().digest('hex');
  }

  /** The body's MD5 in base64. It is computed on each access. */
  get md5(): string {
    return this.chunks.reduce((hash, chunk) => hash.update(chunk), createHash('md5')).digest('base64');
  }
}
