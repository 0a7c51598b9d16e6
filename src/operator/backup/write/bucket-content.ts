/** Reads the content of objects from their bucket, for a backup. */

import { setTimeout as sleep } from 'node:timers/promises';
import { assertDefined } from '../../../core/ids.ts';
import { BucketError } from '../../../platform/bucket/errors.ts';
import type { FileRef } from '../../../platform/database/table.ts';
import { AlteredObject, type ContentBucket, MissingObject } from '../../../services/s3/index.ts';
import type { RepositoryAccess } from '../repository/access.ts';
import { COPY_CHUNK, writeCopy } from '../repository/copies.ts';

const RETRY_MS = 5000;

function ignoreLost(error: unknown): undefined {
  if (!(error instanceof MissingObject || error instanceof AlteredObject)) throw error;
}

export class BucketContent {
  readonly #bucket: Pick<ContentBucket, 'locate'>;
  readonly #repository: RepositoryAccess;
  readonly #isLone: boolean;

  constructor(bucket: Pick<ContentBucket, 'locate'>, repository: RepositoryAccess, isLone: boolean) {
    this.#bucket = bucket;
    this.#repository = repository;
    this.#isLone = isLone;
  }

  /** Copies an object unless the repository has it. Returns false if neither has it. One of a wrong size counts as lost. */
  async copy(name: string, generation: string, sizes: FileRef['sizes']): Promise<boolean> {
    const { min, max } = assertDefined(sizes, 'sizes of an object');
    if (await this.#repository.copy(name, null)) return true;
    return this.patiently(async () => {
      const source = await this.#bucket.locate(generation).open();
      source.willReadTo?.(max + COPY_CHUNK);
      const read = async (at: number) => {
        const chunk = await source.fill(Buffer.allocUnsafe(COPY_CHUNK), at).catch(ignoreLost);
        if (chunk === undefined) return undefined;
        const end = at + chunk.length;
        return end > max || (chunk.length < COPY_CHUNK && end < min) ? undefined : chunk;
      };
      return writeCopy(this.#repository, name, read, () => undefined).finally(() => source.close());
    });
  }

  /** Returns an object that was once in a pack, or undefined if it is lost. */
  read(generation: string, size: number): Promise<Buffer | undefined> {
    return this.patiently(async () => this.#bucket.locate(generation).readSmall(size)).catch(ignoreLost);
  }

  /**
   * Repeats the work until the bucket is back. A failure would count as an outage of the repository, and so refuse new
   * KMS keys. A lone snapshot fails instead.
   */
  async patiently<T>(work: () => Promise<T>): Promise<T> {
    for (;;) {
      try {
        return await work();
      } catch (error) {
        if (this.#isLone || !(error instanceof BucketError)) throw error;
      }
      await sleep(RETRY_MS, undefined, { ref: false });
      // This rejects once the session has ended.
      await this.#repository.list('end');
    }
  }
}
