/**
 * Wraps and unwraps the keys of objects. An object's key is wrapped under one of:
 * - a data key from the account's S3 root key ("root"), which the server manages (SSE-S3; see s3-root.ts);
 * - a data key from KMS (SSE-KMS);
 * - a key that the client provides (SSE-C).
 *
 * This file also creates and caches bucket keys, which encrypt object metadata (bucket-key.ts).
 */
import type { Call } from '@lockholm/base/aws/call';
import type { EncryptionContext } from '@lockholm/base/aws/encryption-context';
import { randomBytes } from '@lockholm/base/crypto/random';
import type { AccountId } from '@lockholm/base/ids';
import { LruCache, MIB } from '@lockholm/base/lru-cache';
import type { CurrentMaterial, DataKeys } from '@lockholm/platform/service/data-keys';
import type { ObjectBinding } from './binding.ts';
import { BucketKey } from './bucket-key.ts';
import { altered } from './object-errors.ts';
import { ObjectKey } from './object-key.ts';
import type { S3Roots } from './s3-root.ts';
import { SharedDataKeys } from './shared-data-keys.ts';

/**
 * An object key that is wrapped under an SSE-S3 data key. `dataKey` and `objectKey` are ciphertexts in
 * base64.
 */
interface RootWrap {
  readonly by: 's3-root';
  readonly dataKey: string;
  readonly objectKey: string;
  /** Set if the encryption context of the data key has the bucket's ARN instead of the object's. */
  readonly of?: 'bucket';
  /** The id of the root. Absent for the account's first root key. */
  readonly root?: string;
}

/** The wrapped keys of a bucket, in base64. */
export interface WrappedBucketKeys {
  /**
   * The first key. It never changes, so it also distinguishes a bucket from an earlier one with the same
   * name.
   */
  readonly key: string;
  /**
   * The keys that were added by rotations of the seal, oldest first, each with the number of the rotation
   * (`sealGeneration`) for which it was made.
   */
  readonly laterKeys?: readonly { readonly key: string; readonly sealGeneration: number }[];
}

/** A wrapped object key as it is stored. `dataKey` and `objectKey` are ciphertexts in base64. */
export type Wrap =
  | RootWrap
  | {
      readonly by: 'kms';
      readonly dataKey: string;
      readonly objectKey: string;
      readonly keyArn: string;
      readonly materialId: string;
      /** Set if S3 Bucket Keys are enabled: the encryption context then has the bucket's ARN. */
      readonly of?: 'bucket';
      /** The key of the outer layer, if the object has two layers of encryption (DSSE-KMS). */
      readonly outer?: RootWrap;
    }
  /** SSE-C: the client sends the wrapping key with each request, and it is never stored. */
  | { readonly by: 'customer'; readonly objectKey: string; readonly of?: never };
type StoredWrap = Exclude<Wrap, { readonly by: 'customer' }>;

type Roots = Pick<S3Roots, 'current' | 'generate' | 'unwrap'>;
type CallFacts = Pick<Call, 'caller' | 'region'>;
const base64 = (bytes: Uint8Array): string => Buffer.from(bytes).toString('base64');

/** Returns a random ETag, which reveals nothing about the content. */
export const opaqueEtag = (): string => randomBytes(16).toString('hex');

/** Wraps an object key under a customer-provided key (SSE-C). */
export const wrapByCustomer = (key: ObjectKey, binding: ObjectBinding, customerKey: Uint8Array): Wrap => ({
  by: 'customer',
  objectKey: base64(key.wrap(customerKey, binding)),
});

/** Unwraps an object key under SSE-C. Returns undefined if the customer-provided key is wrong. */
export const openByCustomer = (
  { objectKey }: Pick<Wrap, 'objectKey'>,
  binding: ObjectBinding,
  customerKey: Uint8Array,
): ObjectKey | undefined => ObjectKey.unwrap(customerKey, Buffer.from(objectKey, 'base64'), binding);

/** The estimated memory of a cached bucket key, and of each of its later keys. */
const BUCKET_KEY_BYTES = 1536;
const LATER_KEY_BYTES = 128;

/** Wraps and unwraps object keys, and caches bucket keys. Only `revealDataKey` returns a data key. */
export class ObjectKeys {
  readonly #roots: Roots;
  readonly #kms: DataKeys;
  readonly #shared = new SharedDataKeys();
  /** The callers that wait for each data key that is being unwrapped. */
  readonly #unwrapping = new Map<string, PromiseWithResolvers<Uint8Array>[]>();
  /** Keyed by the bucket's first wrapped key. */
  readonly #bucketKeys = new LruCache<BucketKey>({
    bytes: 2 * MIB,
    sizeOf: ({ newest }) => BUCKET_KEY_BYTES + newest * LATER_KEY_BYTES,
  });

  constructor(roots: Roots, kms: DataKeys) {
    this.#roots = roots;
    this.#kms = kms;
  }

  /**
   * Returns an instance that gets KMS data keys from `kms`. It has its own bucket key cache, because the
   * custody report shows which keys are in this instance's cache.
   */
  withDataKeys(kms: DataKeys): ObjectKeys {
    return new ObjectKeys(this.#roots, kms);
  }

  /**
   * Returns an instance that shares no data keys with this one, so that its next SSE-S3 data key is a new
   * one.
   */
  withoutSharedDataKeys(): ObjectKeys {
    return new ObjectKeys(this.#roots, this.#kms);
  }

  /** Returns the key material that KMS would currently use to wrap a data key under `kmsKey`. */
  currentMaterial(call: CallFacts, kmsKey: string, context: EncryptionContext): Promise<CurrentMaterial> {
    return this.#kms.currentMaterial(call, kmsKey, context);
  }

  /**
   * Wraps the key of a new object under the S3 root of the bucket's owner. The caller still has to erase
   * `key`.
   */
  async wrap(
    key: ObjectKey,
    binding: ObjectBinding,
    account: AccountId,
    context: EncryptionContext,
  ): Promise<RootWrap> {
    const make = () => this.#roots.generate(account, context);
    const scope = { account, bucket: binding.bucket, root: await this.#roots.current(account) };
    const { plaintext, wrapped, root } = await this.#shared.get(scope, make);
    const objectKey = base64(key.wrap(plaintext, binding));
    return { by: 's3-root', dataKey: wrapped, objectKey, of: 'bucket', ...(root !== undefined && { root }) };
  }

  /**
   * Returns the id of the account's current S3 root key, or undefined if the account still uses its first
   * root key.
   */
  currentRoot(account: AccountId): Promise<string | undefined> {
    return this.#roots.current(account);
  }

  /** Wraps an object key under a new data key from KMS. */
  async wrapByKms(
    key: ObjectKey,
    binding: ObjectBinding,
    kmsKey: string,
    context: EncryptionContext,
    call: CallFacts,
  ): Promise<Extract<Wrap, { readonly by: 'kms' }>> {
    const { plaintext, wrapped, keyArn, materialId } = await this.#kms.generate(call, kmsKey, context);
    const objectKey = base64(key.wrap(plaintext, binding));
    plaintext.fill(0);
    return { by: 'kms', dataKey: base64(wrapped), keyArn, materialId, objectKey };
  }

  /** Unwraps an object key, which the caller erases. Rejects with AlteredObject if it is not authentic. */
  async open(
    binding: ObjectBinding,
    account: AccountId,
    wrap: StoredWrap,
    context: EncryptionContext,
    call: CallFacts,
  ): Promise<ObjectKey> {
    const dataKey =
      wrap.by === 's3-root'
        ? await this.#unwrapTogether(account, wrap.dataKey, context)
        : await this.#kms.unwrap(call, wrap.keyArn, Buffer.from(wrap.dataKey, 'base64'), context);
    const key = ObjectKey.unwrap(dataKey, Buffer.from(wrap.objectKey, 'base64'), binding);
    dataKey.fill(0);
    if (key === undefined) throw altered(binding.generation, 'its wrapped key is not authentic');
    return key;
  }

  /**
   * Checks that KMS lets the caller decrypt this data key, which is in base64. Rejects with KMS's error
   * otherwise.
   */
  async checkDataKey(
    call: CallFacts,
    { keyArn, dataKey }: { readonly keyArn: string; readonly dataKey: string },
    context: EncryptionContext,
  ): Promise<void> {
    (await this.#kms.unwrap(call, keyArn, Buffer.from(dataKey, 'base64'), context)).fill(0);
  }

  /**
   * Has KMS decrypt a data key for the caller, and returns it in base64. Returns undefined unless that key
   * wraps the object key of `binding`. A KMS data key wraps only one object key, so the result opens no other
   * object. The encryption context alone does not ensure that, because it may name only the bucket.
   */
  async revealDataKey(
    call: CallFacts,
    binding: ObjectBinding,
    wrap: Readonly<Record<'keyArn' | 'dataKey' | 'objectKey', string>>,
    context: EncryptionContext,
  ): Promise<string | undefined> {
    const dataKey = await this.#kms.unwrap(call, wrap.keyArn, Buffer.from(wrap.dataKey, 'base64'), context);
    const key = ObjectKey.unwrap(dataKey, Buffer.from(wrap.objectKey, 'base64'), binding);
    const revealed = key && base64(dataKey);
    key?.erase();
    dataKey.fill(0);
    return revealed;
  }

  /** Generates the key of a new bucket and returns it wrapped, in base64. */
  async createBucketKey(account: AccountId, context: EncryptionContext): Promise<string> {
    const { plaintext, wrapped } = await this.#roots.generate(account, context);
    this.#cache(base64(wrapped), [plaintext]);
    return base64(wrapped);
  }

  async bucketKey(
    account: AccountId,
    bucket: WrappedBucketKeys,
    context: EncryptionContext,
  ): Promise<BucketKey> {
    const known = this.#bucketKeys.get(bucket.key);
    if (known !== undefined && known.newest >= (bucket.laterKeys?.length ?? 0)) return known;
    const unwrapping = [bucket, ...(bucket.laterKeys ?? [])].map(({ key }) =>
      this.#roots.unwrap(account, Buffer.from(key, 'base64'), context),
    );
    return this.#cache(bucket.key, await Promise.all(unwrapping));
  }

  /** Whether the bucket key is in the cache. */
  isOpen = (wrapped: string): boolean => this.#bucketKeys.has(wrapped);

  /** Evicts the key of a deleted bucket from the cache. */
  release(wrapped: string): void {
    this.#bucketKeys.delete(wrapped);
  }

  /**
   * Empties the bucket key cache. It is needed when another node deletes a bucket, because the notification
   * of that change does not identify the bucket's key.
   */
  releaseAll(): void {
    this.#bucketKeys.clear();
  }

  /**
   * Unwraps an SSE-S3 data key, and returns a copy that the caller erases.
   *
   * Concurrent requests for the same key share one call to the key engine. That is common, because clients
   * read several ranges of an object, or objects that were written together, in parallel. The key is not
   * cached afterwards. KMS data keys are never shared, because KMS must authorize and log each read.
   */
  #unwrapTogether(account: AccountId, wrapped: string, context: EncryptionContext): Promise<Uint8Array> {
    const name = `${account} ${wrapped} ${JSON.stringify(context)}`;
    const waiting = this.#unwrapping.getOrInsertComputed(name, () => []);
    const own = Promise.withResolvers<Uint8Array>();
    if (waiting.push(own) > 1) return own.promise;
    this.#roots.unwrap(account, Buffer.from(wrapped, 'base64'), context).then(
      (plaintext) => {
        this.#unwrapping.delete(name);
        for (const { resolve } of waiting) resolve(Buffer.from(plaintext));
        plaintext.fill(0);
      },
      (error: unknown) => {
        this.#unwrapping.delete(name);
        for (const { reject } of waiting) reject(error);
      },
    );
    return own.promise;
  }

  #cache(wrapped: string, plaintexts: readonly Uint8Array[]): BucketKey {
    const key = new BucketKey(...plaintexts);
    for (const plaintext of plaintexts) plaintext.fill(0);
    this.#bucketKeys.set(wrapped, key);
    return key;
  }
}
