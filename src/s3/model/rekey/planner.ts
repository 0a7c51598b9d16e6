/**
 * Decides whether an object version needs re-encryption, and whether the caller is allowed to re-encrypt it
 * (docs/internals/design.md#re-encryption).
 *
 * The owner of a KMS key can destroy the data under it. Moving a version to another key is therefore
 * authorized like a copy followed by the permanent deletion of the original. Moving it to rotated material of
 * the same key does not change who can destroy it, and needs only `s3:RekeyObjects`. Imported material is an
 * exception: it can be deleted at once, so it is treated as another key.
 *
 * An upload in progress is authorized like the version that it will become. The permission to abort the
 * upload is not enough: its client would notice an abort, but would complete a moved upload and then rely on
 * the object.
 */

import { SSE_S3 } from '@lockholm/base/aws/rekey';
import type { CurrentMaterial } from '@lockholm/platform/service/data-keys';
import type { BulkClaim } from '@lockholm/platform/service/platform';
import type { S3, S3Call, S3Target } from '../../dependencies.ts';
import type { ObjectMetadata } from '../../envelope/bucket-key.ts';
import type { Wrap } from '../../envelope/key-wrapping.ts';
import type { S3Action } from '../access-by-action.ts';
import { encryptionConditions, encryptionContextWithArn } from '../encryption.ts';
import { BYPASS_ACTION, isLocked } from '../lock.ts';
import { bucketArn, objectArn } from '../names.ts';
import type { BucketEncryption, ObjectRow, StoredBucket } from '../rows.ts';
import { bucketKeyOf } from '../stored-object.ts';
import { Obstacle } from './obstacle.ts';

/** A version, or an upload in progress. */
export interface Candidate extends Pick<ObjectRow, 'earlier' | 'lock' | 'modified' | 'wrap'> {
  readonly key: string;
  /** Absent for an upload, and in a bucket that never had versions. */
  readonly version: string | undefined;
  /**
   * Whether this is an upload. If so, `lock` is the lock that the object would get if it were completed now.
   */
  readonly isUpload: boolean;
  /** Whether an attacker may have unwrapped this upload's key during a compromise that has since ended. */
  readonly isKeyStolen?: boolean;
  /** The decrypted metadata. */
  readonly head: ObjectMetadata;
  /** The encrypted metadata as it is stored, in base64. */
  readonly sealedMetadata: string;
}

/** The encryption and the key material that a version should have. */
export interface Destination {
  readonly encryption: BucketEncryption;
  /** Absent under SSE-S3. */
  readonly material: CurrentMaterial | undefined;
}

/** The parameters and dependencies of one RekeyObjects call. */
export interface Rekey {
  readonly bucket: StoredBucket;
  readonly prefix: string;
  /** Whether `prefix` is the whole name of one object. */
  readonly isExact: boolean;
  /** The KMS key that all versions move to, or SSE_S3. If it is absent, each version keeps its key. */
  readonly keyId: string | undefined;
  /**
   * The backup space that is reserved for this call. Undefined if the caller has chosen not to wait for the
   * backup.
   */
  readonly claim: BulkClaim | undefined;
  /** Tests whether the caller has a permission. */
  readonly may: S3Target['may'];
  readonly call: S3Call;
  readonly s3: S3;
}

/** Chooses and authorizes the destination of each candidate in one RekeyObjects call. */
export class Planner {
  readonly #rekey: Rekey;
  /** The current material of each KMS key, cached so that KMS is asked only once per call. */
  readonly #materials = new Map<string, CurrentMaterial>();

  constructor(rekey: Rekey) {
    this.#rekey = rekey;
  }

  /**
   * Returns the candidate's destination, or undefined if it needs no re-encryption. Rejects with Obstacle or
   * a KMS error.
   */
  async plan(candidate: Candidate): Promise<Destination | undefined> {
    if (candidate.wrap.by === 'customer') {
      if (this.#rekey.keyId === undefined) return undefined;
      throw new Obstacle(
        'CustomerProvidedKey',
        'It is under a customer-provided key (SSE-C). Copy it with that key.',
      );
    }
    const destination = await this.#destinationOf(candidate);
    if (!candidate.isKeyStolen && (await this.#isAt(candidate, destination))) return undefined;
    await this.#authorize(candidate, destination);
    return destination;
  }

  /**
   * Repeats the authorization just before the commit, with the current row and the key material that was
   * actually used. A lock may have been added, or a key rotated, during the re-encryption. Rejects with
   * Obstacle.
   */
  confirm(candidate: Candidate, { encryption, material }: Destination, wrap: Wrap): Promise<void> {
    const used = material && wrap.by === 'kms' ? { ...material, materialId: wrap.materialId } : material;
    return this.#authorize(candidate, { encryption, material: used });
  }

  /**
   * Returns the destination. It keeps the number of layers and the encryption context, which key policies may
   * test.
   */
  async #destinationOf({ key, wrap, head }: Candidate): Promise<Destination> {
    const { bucket, keyId = wrap.by === 'kms' ? wrap.keyArn : undefined, call, s3 } = this.#rekey;
    if (keyId === undefined || keyId === SSE_S3)
      return { encryption: { algorithm: 'AES256' }, material: undefined };
    const bucketKey = wrap.by === 'kms' ? wrap.of === 'bucket' : bucket.value.encryption.bucketKey === true;
    const arn = bucketKey ? bucketArn(bucket.id) : objectArn(bucket.id, key);
    const material =
      this.#materials.get(keyId) ??
      (await s3.keys.currentMaterial(call, keyId, encryptionContextWithArn(arn, head.context)));
    this.#materials.set(keyId, material);
    if (material.isSuperseded)
      throw new Obstacle(
        'BackupNotReady',
        'The key’s newest material is not in the backup yet. Run this again once it is.',
      );
    const algorithm = wrap.by === 'kms' && wrap.outer !== undefined ? 'aws:kms:dsse' : 'aws:kms';
    return { encryption: { algorithm, key: material.keyArn, bucketKey }, material };
  }

  /**
   * Whether the candidate already has the destination's key material, and the newest keys that S3 manages.
   */
  async #isAt({ wrap, earlier, sealedMetadata }: Candidate, { material }: Destination): Promise<boolean> {
    const { bucket, s3 } = this.#rekey;
    // UpdateObjectEncryption only rewraps the object key, so the holders of the earlier KMS key may still
    // have it.
    if (earlier.some(({ isRewrapped }) => isRewrapped)) return false;
    const bucketKey = await bucketKeyOf(bucket, s3);
    if (bucketKey.numberOf(Buffer.from(sealedMetadata, 'base64')) !== bucketKey.newest) return false;
    const byRoot = wrap.by === 's3-root' ? wrap : wrap.by === 'kms' ? wrap.outer : undefined;
    if (byRoot && byRoot.root !== (await s3.keys.currentRoot(bucket.value.account))) return false;
    if (wrap.by !== 'kms') return material === undefined;
    return wrap.keyArn === material?.keyArn && wrap.materialId === material.materialId;
  }

  async #authorize(candidate: Candidate, { encryption, material }: Destination): Promise<void> {
    const { key, version, head } = candidate;
    const tags = head.tags ?? {};
    const facts = { key, version, tags, encryption: encryptionConditions(encryption) };
    const { bucket } = this.#rekey;
    const may: Rekey['may'] = (action, object) => this.#rekey.may(action, object, 'required');
    if (!(await may('s3:RekeyObjects', facts))) throw lacks('s3:RekeyObjects');
    if (!isAnotherKey(candidate.wrap, material)) return;
    for (const action of actionsToMove(candidate, bucket))
      if (!(await may(action, { key, version, tags }))) throw lacks(action);
    // Bucket policies enforce a particular KMS key through conditions on s3:PutObject.
    if (!(await may('s3:PutObject', { ...facts, version: undefined, newTags: tags })))
      throw new Obstacle(
        'AccessDenied',
        'You may not upload it under that key (s3:PutObject). Check the bucket policy.',
      );
    if (!(await may('s3:PutEncryptionConfiguration'))) throw lacks('s3:PutEncryptionConfiguration');
    await this.#checkLock(candidate);
  }

  async #checkLock(candidate: Candidate): Promise<void> {
    const { key, version, lock } = candidate;
    const { may, s3 } = this.#rekey;
    if (lock === undefined) return;
    if (!(await isLocked(candidate, await may(BYPASS_ACTION, { key, version }), s3))) return;
    if (candidate.isUpload)
      throw new Obstacle(
        'ObjectLocked',
        'It will be locked once it is complete. Abort it, and upload it under the new key.',
      );
    if (lock.hold)
      throw new Obstacle('ObjectLocked', 'It can move to another key once its legal hold is lifted.');
    const bypass = lock.retention?.mode === 'GOVERNANCE' ? `, or with ${BYPASS_ACTION}` : '';
    throw new Obstacle(
      'ObjectLocked',
      `It can move to another key when its retention ends${bypass}.`,
      lock.retention?.until,
    );
  }
}

function isAnotherKey(wrap: Wrap, material: CurrentMaterial | undefined): boolean {
  if (wrap.by !== 'kms') return material !== undefined;
  if (wrap.keyArn !== material?.keyArn) return true;
  return material.isImported && wrap.materialId !== material.materialId;
}

/** Returns the actions that read the candidate and delete it permanently. */
function actionsToMove({ isUpload }: Candidate, { value }: StoredBucket): readonly S3Action[] {
  const onVersion: readonly S3Action[] =
    value.versioning === undefined
      ? ['s3:GetObject', 's3:DeleteObject']
      : ['s3:GetObjectVersion', 's3:DeleteObjectVersion'];
  return isUpload ? [...onVersion, 's3:AbortMultipartUpload'] : onVersion;
}

const lacks = (action: S3Action): Obstacle =>
  new Obstacle('AccessDenied', `You need the permission ${action} for it.`);
