/**
 * Re-encrypts the content of one version or upload under a new object key, for RekeyObjects. The new content
 * is tracked until a commit refers to it, and is freed if no commit does.
 *
 * A caller creates the keys, re-encrypts the content, includes the result of `adopt` in its commit, and then
 * calls `keep`. A *generation* is the unique name of one piece of content, to which its ciphertext is bound.
 */

import { backupBytesOf } from '@lockholm/base/aws/bulk-work';
import { ServiceError } from '@lockholm/base/errors';
import { exponentialBackoff, retry } from '@lockholm/base/scheduling/retry';
import type { RowsChange } from '@lockholm/platform/database/rows-contract';
import { joinChanges } from '@lockholm/platform/database/table';
import { isAlgorithm } from '../../content/digests.ts';
import type { ObjectBinding } from '../../envelope/binding.ts';
import type { Wrap } from '../../envelope/key-wrapping.ts';
import type { Checksum } from '../../envelope/manifest.ts';
import type { ObjectKey } from '../../envelope/object-key.ts';
import { encodePartList, openPartSums, type PartList, sealPartSums } from '../../envelope/part-list.ts';
import { ObjectReader } from '../../envelope/reader.ts';
import { type BodyChecks, digestsFor } from '../body-checksums.ts';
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

/** The generations to which the old and the new key are bound. */
interface GenerationPair {
  readonly from: string;
  readonly to: string;
}

/** The location and size of a stored object or part. */
type SourceContent = Pick<ObjectRow, 'generation' | 'place' | 'size'>;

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
  readonly #objectName: string;
  /** The content that disposal either confirms or frees. */
  readonly #written: SealedContent[] = [];
  readonly #reservations: Disposable[] = [];
  readonly #objectKeys: ObjectKey[] = [];
  #isKept = false;

  constructor(rekey: Rekey, objectName: string) {
    this.#rekey = rekey;
    this.#objectName = objectName;
  }

  /** Unwraps the old object key and creates a new one, using the caller's KMS permissions. */
  async createKeys(
    candidate: Candidate,
    { encryption }: Destination,
    generations: GenerationPair,
  ): Promise<ObjectKeyPair> {
    const { bucket, call, s3 } = this.#rekey;
    const name = this.#objectName;
    const { context } = candidate.head;
    const wrappedKey = { generation: generations.from, wrap: candidate.wrap, context };
    const oldKey = await retry(() => openKey(wrappedKey, bucket, name, call, s3), WHILE_THROTTLED);
    this.#objectKeys.push(oldKey);
    // An upload's key stays bound to the upload id, and a data key MUST NOT wrap two keys for the same id. So
    // use a new data key in that case.
    const keys = generations.from === generations.to ? s3.keys.withoutSharedDataKeys() : s3.keys;
    return retry(async () => {
      const newKey = createObjectKey({ encryption, context }, name, generations.to, bucket, call, { keys });
      this.#objectKeys.push(newKey.objectKey);
      return { from: oldKey, to: newKey.objectKey, wrap: await newKey.wrap };
    }, WHILE_THROTTLED);
  }

  /**
   * Re-encrypts an object or a part under the new name `generation`, and verifies its checksum in the same
   * pass.
   */
  async reencrypt(
    kind: 'object' | 'part',
    source: SourceContent,
    keys: ObjectKeyPair,
    generation: string,
  ): Promise<SealedContent> {
    const { bucket, s3 } = this.#rekey;
    s3.reclaimer.checkOpen();
    const reservation = await reserveSpace(bucket, source.size, s3);
    this.#reservations.push(reservation);
    const reader = await this.#openReader(source, keys.from);
    try {
      const { checksum } = reader.manifest;
      const checks = checksOf(checksum);
      const isSseS3 = keys.wrap.by === 's3-root';
      const body = {
        payload: bodyOf(reader, { start: 0, end: source.size }),
        checks,
        digests: digestsFor(checks, isSseS3),
        generation,
        binding: this.#bindingOf(generation),
        reservation,
        ownFile: kind === 'part',
      };
      return await this.#track(await writeSealed(body, keys.to, s3));
    } finally {
      await reader.close();
    }
  }

  /** Re-encrypts the parts of an object and their checksums, and writes a new part list. */
  async reencryptParts(
    oldList: PartList,
    oldGeneration: string,
    keys: ObjectKeyPair,
  ): Promise<WrittenPartList> {
    const { bucket, s3 } = this.#rekey;
    const parts = await Array.fromAsync(oldList.parts, async (part) => {
      const { generation, gmac } = await this.reencrypt('part', part, keys, s3.content.newName());
      return { ...part, generation, gmac };
    });
    const newGeneration = s3.content.newName();
    const plainSums = oldList.sums && openPartSums(keys.from, this.#bindingOf(oldGeneration), oldList.sums);
    const sums = plainSums && sealPartSums(keys.to, this.#bindingOf(newGeneration), plainSums);
    const newList: PartList = sums ? { parts, sums } : { parts };
    const written = await writePartList(encodePartList(newList), newGeneration, bucket, this.#objectName, s3);
    await this.#track(written.sealed);
    return written;
  }

  /** Frees one part that is no longer needed. */
  discard(generation: string): void {
    const part = this.#written.find((written) => written.generation === generation);
    if (part === undefined) return;
    this.#written.splice(this.#written.indexOf(part), 1);
    discard(part, this.#rekey.s3);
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
    this.#endReservations();
    for (const key of this.#objectKeys) key.erase();
    for (const written of this.#written.splice(0)) this.#confirmOrDiscard(written);
  }

  #confirmOrDiscard(written: SealedContent): void {
    const { s3 } = this.#rekey;
    if (this.#isKept) {
      s3.content.confirm(written.generation);
      s3.backupSpace.count(backupBytesOf(written.manifest.size));
    } else {
      discard(written, s3);
    }
    if (written.packed !== undefined) s3.content.packs?.settle(written.packed.place);
  }

  #bindingOf(generation: string): ObjectBinding {
    return bindingOf(this.#rekey.bucket.id, this.#objectName, generation);
  }

  #openReader(source: SourceContent, key: ObjectKey) {
    const stored = this.#rekey.s3.content.locate(source);
    return ObjectReader.open({ stored, binding: this.#bindingOf(source.generation), size: source.size }, key);
  }

  #endReservations(): void {
    for (const reservation of this.#reservations.splice(0)) reservation[Symbol.dispose]();
  }

  /** Registers new content for disposal, and resolves once the content is durable. */
  async #track(written: SealedContent): Promise<SealedContent> {
    this.#written.push(written);
    await written.packed?.durable;
    return written;
  }
}

/** Returns the check that the plaintext matches its stored checksum, if it has one. */
function checksOf(checksum: Checksum | undefined): BodyChecks {
  if (checksum === undefined) return {};
  const { algorithm, value } = checksum;
  return isAlgorithm(algorithm) ? { checksum: { algorithm, value } } : {};
}
