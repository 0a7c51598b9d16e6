/**
 * The database rows and tables of buckets and objects (docs/internals/formats/content.md#object-rows).
 * Noncurrent versions are in versions/version-rows.ts, and multipart uploads in multipart/upload-rows.ts.
 *
 * A *bucket key* encrypts the metadata of a bucket's objects. A *generation* is the unique random name of one
 * piece of stored content. In the tables, `isDeciding` marks rows that authorization depends on, and
 * `charges` determines which account pays for a row.
 */

import type { Exposure } from '@lockholm/base/aws/migration';
import type { AccountId, Region } from '@lockholm/base/ids';
import type { Rows, Stored } from '@lockholm/platform/database/rows-contract';
import {
  defineIndex,
  defineRenewedTable,
  defineTable,
  type FileRef,
  indexSource,
} from '@lockholm/platform/database/table';
import { COMPLETE } from '@lockholm/platform/database/tally-contract';
import type { ObjectBinding } from '../envelope/binding.ts';
import { TAG_SIZE } from '../envelope/gcm.ts';
import type { Wrap, WrappedBucketKeys } from '../envelope/key-wrapping.ts';
import { MANIFEST_MAX, manifestOffset } from '../envelope/layout.ts';
import type { PackLocation } from '../envelope/pack-location.ts';
import { innerSize } from '../envelope/two-layers.ts';
import type { CorsRule } from './buckets/cors.ts';
import type { CostConfigurations } from './buckets/cost-configurations.ts';
import type { Lifecycle } from './lifecycle/lifecycle.ts';
import type { Tags } from './tags.ts';
import { type EarlierKey, versionCharges } from './tallies.ts';

/** A bucket's default encryption. */
export type BucketEncryption = (
  | { readonly algorithm: 'AES256' }
  /** `key` defaults to the AWS managed key `aws/s3`. */
  | { readonly algorithm: 'aws:kms' | 'aws:kms:dsse'; readonly key?: string }
) & {
  /** Whether KMS data keys are bound to the bucket's ARN instead of the object's. */
  readonly bucketKey?: boolean;
  /** Whether objects may be written under customer-provided keys (SSE-C). */
  readonly allowsCustomerKeys?: true;
};

export const ownerships = ['BucketOwnerEnforced', 'BucketOwnerPreferred', 'ObjectWriter'] as const;

/**
 * The setting that decides who owns the objects of a bucket. All values except `BucketOwnerEnforced` enable
 * access control lists.
 */
export type Ownership = (typeof ownerships)[number];

export const blockSettings = [
  'BlockPublicAcls',
  'IgnorePublicAcls',
  'BlockPublicPolicy',
  'RestrictPublicBuckets',
] as const;

export type PublicAccessBlock = Readonly<Record<(typeof blockSettings)[number], boolean>>;

/**
 * `COMPLIANCE` retention cannot be ended early. `GOVERNANCE` can, by a permitted caller who requests a
 * bypass.
 */
export type LockMode = 'GOVERNANCE' | 'COMPLIANCE';

/** The lock settings of a bucket whose objects can be locked. */
export interface BucketLock {
  /** The retention of new objects whose request does not specify one. */
  readonly default?: { readonly mode: LockMode; readonly days?: number; readonly years?: number };
  /**
   * Set if these settings came from the backup. Versions from the backup then keep their own locks, because
   * the default would irreversibly lock those whose retention has ended.
   */
  readonly isRetrieved?: true;
}

/** A bucket's owner, keys and settings. */
export interface BucketRow extends WrappedBucketKeys {
  readonly account: AccountId;
  readonly region: Region;
  /** Present if the bucket was created with this old name of eu-west-1, which GetBucketLocation returns. */
  readonly location?: 'EU';
  /** Milliseconds since the epoch. */
  readonly created: number;
  readonly encryption: BucketEncryption;
  /** Whether `encryption` is the default rather than set explicitly. */
  readonly hasDefaultEncryption: boolean;
  /** The bucket policy, with users and roles by their unique ids. */
  readonly policy?: string;
  readonly cors?: readonly CorsRule[];
  readonly tags?: Tags;
  readonly lifecycle?: Lifecycle;
  /** Absent if versioning was never enabled. Overwritten and deleted objects are then not kept. */
  readonly versioning?: 'Enabled' | 'Suspended';
  /** Present once a client has set it. MFA delete cannot be enabled. */
  readonly mfaDelete?: 'Disabled';
  /** Transfer acceleration. Like `configurations`, it is only stored and returned, and has no effect. */
  readonly acceleration?: 'Enabled' | 'Suspended';
  readonly configurations?: CostConfigurations;
  /** Absent if it was never set, which means that all settings are on; null once it was deleted. */
  readonly publicAccessBlock?: PublicAccessBlock | null;
  /** Absent if it was never set, which means `BucketOwnerEnforced`; null once it was deleted. */
  readonly ownership?: Ownership | null;
  /** Present if Object Lock is enabled. Versioning can then no longer be suspended. */
  readonly lock?: BucketLock;
  /** The record of re-encryptions. Absent until the first one begins. */
  readonly rekeys?: Rekeys;
}

/**
 * The re-encryption passes that have begun in a bucket, numbered from 1. A slow write checks this record
 * before it commits, in case its KMS key has been replaced in the meantime.
 */
export interface Rekeys {
  readonly passes: number;
  /** The latest passes that moved a prefix to another key, newest first. `keyArn` is `AES256` for SSE-S3. */
  readonly moves: readonly { readonly pass: number; readonly prefix: string; readonly keyArn: string }[];
  /** The number of the newest pass that was dropped from `moves` for lack of space, or 0. */
  readonly forgotten: number;
}

/** Buckets, by their name. */
export const bucketTable = defineRenewedTable<BucketRow>({
  name: 'bucket',
  sinceSchema: 16,
  secret: { kind: 'bucket-key', renewal: 'by-server' },
  backup: 'sync',
  isDeciding: true,
  onReset: 'clear',
  token: 'none',
  files: 'none',
  charges: {
    of: ({ id, value: { account } }) => ({ account, bucket: id }),
    tallies: ({ id }) => [{ bucket: id, name: COMPLETE, peak: 0 }],
  },
});

/** Describes the part list of a multipart object, which is stored as a small encrypted object of its own. */
export interface ObjectParts {
  readonly count: number;
  /** The size of the part list in bytes. */
  readonly list: number;
  /** The upload id, which the wrapped object key is bound to instead of the generation. */
  readonly upload: string;
  /** Which of the bucket's keys encrypts the part list. Absent for the first key, whose number is 0. */
  readonly bucketKey?: number;
}

export interface Retention {
  readonly mode: LockMode;
  /** Milliseconds since the epoch. */
  readonly until: number;
}

/** The lock of one version. */
export interface ObjectLock {
  readonly retention?: Retention;
  /** A legal hold, which has no end; false once it was lifted. */
  readonly hold?: boolean;
}

/**
 * What a migrated version records about its original in the source, the service that it was migrated from.
 * Times are in milliseconds since the epoch.
 */
export interface StatedVersion {
  /** The version id at the source. */
  readonly version: string;
  /** The modification time at the source. */
  readonly date: number;
  /**
   * The version's position among the migrated versions of its key, from 1. A gap shows that a version was
   * deleted. Absent for a version that was retrieved from the backup.
   */
  readonly position?: number;
  /** When the version made its predecessor noncurrent. If absent, the real time of the write applies. */
  readonly since?: number;
}

/** Returns the date that clients see, and from which lifecycle rules count. Locks use `modified`. */
export const lastModifiedOf = ({ modified, stated }: Pick<ObjectRow, 'modified' | 'stated'>): number =>
  stated?.date ?? modified;

/** One version of an object: the location of its content, its wrapped key and its encrypted metadata. */
export interface ObjectRow {
  /** The unique random name of the stored content, or of the part list of a multipart object. */
  readonly generation: string;
  /**
   * The generation that the client originally wrote. Set if a re-encryption has replaced the content of the
   * version `null`.
   */
  readonly firstGeneration?: string;
  /** The checksum of the stored ciphertext, for backups. */
  readonly gmac: string;
  readonly size: number;
  /**
   * The real time of the write, in milliseconds since the epoch. For a migrated version, clients see
   * `stated.date` instead.
   */
  readonly modified: number;
  readonly stated?: StatedVersion;
  /**
   * The external services that held this content before a migration. Copies and re-encryptions keep the list.
   */
  readonly exposures?: readonly Exposure[];
  /** The key that encrypts the content, wrapped under a data key or a customer-provided key. */
  readonly wrap: Wrap;
  /** The keys that protected this content before `wrap`. Backups may still hold the content under them. */
  readonly earlier: readonly EarlierKey[];
  /** The object's metadata (`ObjectMetadata`), encrypted with the bucket key, in base64. */
  readonly head: string;
  /**
   * Set if `head` was changed after the write. This random id then replaces the generation when the metadata
   * is encrypted.
   */
  readonly headId?: string;
  readonly lock?: ObjectLock;
  /** The id of this version; absent for the version `null`. */
  readonly version?: string;
  /**
   * The sequence number of a `null` version that was written while versioning was suspended. Other versions
   * have that number in their id.
   */
  readonly order?: number;
  /** The location in a pack, a file that small objects share. Absent if the object has its own file. */
  readonly place?: PackLocation;
  /** Present for an object from a multipart upload. */
  readonly parts?: ObjectParts;
}

/** What a copied object or part inherits from its source. */
export interface CopiedFrom extends Partial<Pick<ObjectRow, 'earlier' | 'exposures'>> {
  /**
   * Set if an object is copied onto itself: the source's `attributesOf`. If-Match then also requires that
   * these attributes are unchanged.
   */
  readonly self?: string;
}

/**
 * Returns a string that changes whenever an object's metadata, tags or lock change. The ETag does not cover
 * these.
 */
export const attributesOf = ({ headId, generation, lock }: ObjectRow): string =>
  [headId ?? generation, lock?.hold, lock?.retention?.mode, lock?.retention?.until].join();

/** The current version of each object. The row id is `<bucket>/<key>`. */
export const objectTable = defineTable<ObjectRow>({
  name: 'object',
  sinceSchema: 16,
  secret: {
    kind: 'data-key',
    renewal: { byOwner: 'It needs the owner’s permissions on the KMS key: lockholm key rekey.' },
    isPerObject: true,
  },
  backup: 'async',
  isDeciding: false,
  onReset: 'clear',
  token: 'none',
  files: { of: (row) => [contentFile(row)] },
  charges: versionCharges,
});

export type StoredBucket = Stored<BucketRow>;
export type StoredObject = Stored<ObjectRow>;

/** The index of buckets by owner. The row id is `<account>/<bucket>`. */
export const bucketsByAccount = defineIndex<Pick<BucketRow, 'region' | 'created'>>({
  name: 'bucket-by-account',
  sources: [
    indexSource(bucketTable, ({ id, value: { account, region, created } }) => [
      [bucketByAccountRowId(account, id), { region, created }],
    ]),
  ],
  sinceSchema: 16,
  secret: 'none',
  backup: 'sync',
  isDeciding: true,
  onReset: 'clear',
  token: 'none',
  files: 'none',
  charges: 'none',
});

export const bucketByAccountRowId = (account: AccountId, bucket: string): string => `${account}/${bucket}`;
export const objectRowId = (bucket: string, key: string): string => `${bucket}/${key}`;

/** Returns the row of a bucket, synchronously if it is cached. */
export const getBucket = (rows: Rows, bucket: string): StoredBucket | Promise<StoredBucket | undefined> =>
  rows.peek(bucketTable, bucket) ?? rows.get(bucketTable, bucket);

/** The database methods that are needed to find and list versions. */
export type VersionRows = Pick<Rows, 'peek' | 'get' | 'getTogether' | 'scan'>;

/** Returns the row of an object's current version, synchronously if it is cached. */
export function getObject(
  rows: VersionRows,
  bucket: string,
  key: string,
): StoredObject | Promise<StoredObject | undefined> {
  const rowId = objectRowId(bucket, key);
  return rows.peek(objectTable, rowId) ?? rows.get(objectTable, rowId);
}

/** Returns the identity to which an object's ciphertexts are bound. It does not depend on the version id. */
export const bindingOf = (bucket: string, key: string, generation: string): ObjectBinding => ({
  bucket,
  key,
  version: 'null',
  generation: Buffer.from(generation, 'hex'),
});

/**
 * Returns where the content of an object or a part is stored. For a multipart object, that is its part list.
 */
export const contentFile = ({
  generation,
  gmac,
  place,
  parts,
  size,
}: Pick<ObjectRow, 'generation' | 'gmac' | 'place' | 'parts' | 'size'>): FileRef => ({
  path: place ? `objects/packs/${place.pack}` : `objects/${generation.slice(0, 2)}/${generation}`,
  range: place ?? 'whole',
  isList: parts !== undefined,
  gmac,
  ...(place ? { generation } : { sizes: sealedSizes(parts?.list ?? size) }),
});

/**
 * Returns the range of possible file sizes. It allows for two layers of encryption, which a part's row does
 * not record.
 */
const sealedSizes = (size: number) => ({
  min: manifestOffset(size) + TAG_SIZE,
  max: manifestOffset(innerSize(size)) + MANIFEST_MAX,
});
