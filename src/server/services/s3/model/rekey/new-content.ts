/**
 * Re-encrypts the content of one version or upload under a new object key, for RekeyObjects. The new content
 * is tracked until a commit refers to it, and is freed if no commit does.
 */

import { backupBytesOf } from '../../../../../base/aws/bulk-work.ts';
import { ServiceError } from '../../../../../base/errors.ts';
import { exponentialBackoff, retry } from '../../../../../base/scheduling/retry.ts';
import type { RowsChange } from '../../../../platform/database/rows-contract.ts';
import { joinChanges } from '../../../../platform/database/table.ts';
import { isAlgorithm } from '../../content/digests.ts';
import type { ObjectKey } from '../../envelope/object-key.ts';
import type { Wrap } from '../../envelope/object-keys.ts';
import { encodePartList, openPartSums, type PartList, sealPartSums } from '../../envelope/part-list.ts';
import { ObjectReader } from '../../envelope/reader.ts';
import { digestsFor } from '../body-checksums.ts';
import { type WrittenPartList, writePartList } from '../multipart/join-parts.ts';
import { bindingOf, type ObjectRow } from '../rows.ts';
import { openKey } from '../stored-object.ts';
import {
  bodyOf,
  createObjectKey,
  discard,
  reserveSpace,
  type SealedContent,
  writeSealed,
} from '../writing/write.ts';
import type { Candidate, Destination, Rekey } from './planner.ts';

/** The old and the new key of a version or an upload. */
export interface ObjectKeyPair {
  readonly from: ObjectKey;
  readonly to: ObjectKey;
  /** The new key as it is stored. */
  readonly wrap: Wrap;
}

/**
 * The retry policy for KMS calls. A re-encryption calls KMS as fast as it can, and may exceed the request
 * quota.
 */
const WHILE_THROTTLED = {
  isTransient: (error: unknown) => error instanceof ServiceError && error.code === 'ThrottlingException',
  attempts: 8,
  pauseMs: exponentialBackoff(50, 1000),
};

/**
 * The re-encrypted content of one version or upload. Disposing of it erases the keys, and frees the content
 * unless `keep` was called.
 */
export class NewContent implements Disposable {
  readonly #rekey: Rekey;
  /** The object's name. */
  readonly #key: string;
  readonly #written: SealedContent[] = [];
  readonly #reservations: Disposable[] = [];
  readonly #objectKeys: ObjectKey[] = [];
  #isKept = false;

  constructor(rekey: Rekey, key: string) {
    this.#rekey = rekey;
    this.#key = key;
  }

  /**
   * Unwraps the old object key and creates a new one, using the caller's KMS permissions. `generations` has
   * the content ids to which the old and the new key are bound.
   */
  async createKeys(
    { wrap: old, head: { context } }: Candidate,
    { encryption }: Destination,
    generations: { readonly from: string; readonly to: string },
  ): Promise<ObjectKeyPair> {
    const { bucket, call, s3 } = this.#rekey;
    const wrapped = { generation: generations.from, wrap: old, context };
    const from = await retry(() => openKey(wrapped, bucket, this.#key, call, s3), WHILE_THROTTLED);
    this.#objectKeys.push(from);
    // An upload's key stays bound to the upload id, and a data key MUST NOT wrap two keys for the same id. So
    // use a new data key in that case.
    const keys = generations.from === generations.to ? s3.keys.withoutSharedDataKeys() : s3.keys;
    return retry(async () => {
      const made = createObjectKey({ encryption, context }, this.#key, generations.to, bucket, call, {
        keys,
      });
      this.#objectKeys.push(made.objectKey);
      return { from, to: made.objectKey, wrap: await made.wrap };
    }, WHILE_THROTTLED);
  }

  /**
   * Re-encrypts an object or a part under the new name `generation`, and verifies its checksum in the same
   * pass.
   */
  async reencrypt(
    kind: 'object' | 'part',
    source: Pick<ObjectRow, 'generation' | 'place' | 'size'>,
    { from, to, wrap }: ObjectKeyPair,
    generation: string,
  ): Promise<SealedContent> {
    const { bucket, s3 } = this.#rekey;
    const { size } = source;
    s3.reclaimer.checkOpen();
    const reservation = await reserveSpace(bucket, size, s3);
    this.#reservations.push(reservation);
    const all = { start: 0, end: size };
    const stored = s3.content.locate(source);
    const old = { stored, binding: bindingOf(bucket.id, this.#key, source.generation), size };
    const reader = await ObjectReader.open(old, from);
    try {
      const { algorithm, value = '' } = reader.manifest.checksum ?? {};
      const checks = isAlgorithm(algorithm) ? { checksum: { algorithm, value } } : {};
      const body = {
        payload: bodyOf(reader, all),
        checks,
        digests: digestsFor(checks, wrap.by === 's3-root'),
        generation,
        binding: bindingOf(bucket.id, this.#key, generation),
        reservation,
        ownFile: kind === 'part',
      };
      return await this.#add(await writeSealed(body, to, s3));
    } finally {
      await reader.close();
    }
  }

  /**
   * Re-encrypts the parts of an object, and writes a new part list. `old` is the generation of the old list.
   */
  async reencryptParts(list: PartList, old: string, keys: ObjectKeyPair): Promise<WrittenPartList> {
    const { bucket, s3 } = this.#rekey;
    const parts = await Array.fromAsync(list.parts, async (part) => {
      const { generation, gmac } = await this.reencrypt('part', part, keys, s3.content.newName());
      return { ...part, generation, gmac };
    });
    const generation = s3.content.newName();
    const sums = list.sums && openPartSums(keys.from, bindingOf(bucket.id, this.#key, old), list.sums);
    const sealed = sums && sealPartSums(keys.to, bindingOf(bucket.id, this.#key, generation), sums);
    const bytes = encodePartList({ parts, ...(sealed && { sums: sealed }) });
    const written = await writePartList(bytes, generation, bucket, this.#key, s3);
    await this.#add(written.sealed);
    return written;
  }

  /** Frees one part that is no longer needed. */
  discard(generation: string): void {
    const index = this.#written.findIndex((written) => written.generation === generation);
    if (index !== -1) for (const written of this.#written.splice(index, 1)) discard(written, this.#rekey.s3);
  }

  /** Returns the change that MUST be part of the commit that refers to the content. */
  async adopt(): Promise<RowsChange> {
    const { content } = this.#rekey.s3;
    // Release the reserved storage, because the commit frees as many bytes as it adds.
    this.#endReservations();
    const files = this.#written.filter(({ packed }) => packed === undefined);
    return joinChanges(await Array.fromAsync(files, ({ generation }) => content.adopt(generation)));
  }

  /**
   * Keeps the content on disposal. It MUST be called if a commit that refers to the content succeeded, or may
   * have.
   */
  keep(): void {
    this.#isKept = true;
  }

  [Symbol.dispose](): void {
    const { s3 } = this.#rekey;
    this.#endReservations();
    for (const key of this.#objectKeys) key.erase();
    for (const written of this.#written.splice(0)) {
      if (this.#isKept) {
        s3.content.confirm(written.generation);
        s3.backupSpace.count(backupBytesOf(written.manifest.size));
      } else discard(written, s3);
      if (written.packed !== undefined) s3.content.packs?.settle(written.packed.place);
    }
  }

  #endReservations(): void {
    for (const reservation of this.#reservations.splice(0)) reservation[Symbol.dispose]();
  }

  async #add(written: SealedContent): Promise<SealedContent> {
    this.#written.push(written);
    await written.packed?.durable;
    return written;
  }
}
