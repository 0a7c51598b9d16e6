/** Reads the content of objects from their bucket, for a backup. */

import { assertDefined } from '@lockholm/base/ids';
import type { FileRef } from '@lockholm/platform/database/table';
import { AlteredObject, type ContentBucket, MissingObject } from '@lockholm/s3';
import { COPY_CHUNK, checked } from '../repository/copies.ts';
import type { RepositoryAccess } from '../repository/removals.ts';
import type { WithRetries } from './retries.ts';

function ignoreLost(error: unknown): undefined {
  if (!(error instanceof MissingObject || error instanceof AlteredObject)) throw error;
}

/** Reads objects for a backup, and retries while their bucket is unavailable. */
export class BucketContent {
  readonly #bucket: Pick<ContentBucket, 'locate'>;
  readonly #repository: RepositoryAccess;
  readonly #withRetries: WithRetries;

  constructor(bucket: Pick<ContentBucket, 'locate'>, repository: RepositoryAccess, withRetries: WithRetries) {
    this.#bucket = bucket;
    this.#repository = repository;
    this.#withRetries = withRetries;
  }

  /**
   * Copies an object unless the repository has it. `generation` is the content's id in the bucket. Returns
   * false if neither the bucket nor the repository has the content. An object with a wrong size or checksum
   * counts as lost.
   */
  async copy(name: string, generation: string, ref: FileRef): Promise<boolean> {
    const { min, max } = assertDefined(ref.sizes, 'sizes of an object');
    // Without a source, `copy` only checks whether the repository has the file.
    if (await this.#repository.copy(name, null)) return true;
    return this.#withRetries(async () => {
      const source = await this.#bucket.locate(generation).open();
      const read = async (at: number) => {
        const chunk = await source.fill(Buffer.allocUnsafe(COPY_CHUNK), at).catch(ignoreLost);
        if (chunk === undefined) return undefined;
        const end = at + chunk.length;
        const isLast = chunk.length < COPY_CHUNK;
        const hasWrongSize = end > max || (isLast && end < min);
        return hasWrongSize ? undefined : chunk;
      };
      try {
        source.prefetch?.({ start: 0, end: max + COPY_CHUNK });
        return await this.#repository.copy(name, checked(read, ref));
      } finally {
        await source.close();
      }
    });
  }

  /**
   * Reads a small object, which backups store as a byte range of a file that many objects share. Returns
   * undefined if it is lost.
   */
  read(generation: string, size: number): Promise<Buffer | undefined> {
    return this.#withRetries(async () => this.#bucket.locate(generation).readSmall(size)).catch(ignoreLost);
  }
}
