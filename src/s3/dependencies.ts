/** The call, the target and the dependencies that an S3 operation receives. */

import type { Call } from '@lockholm/base/aws/call';
import type { EncryptionContext } from '@lockholm/base/aws/encryption-context';
import type { Clock } from '@lockholm/base/clock';
import type { ServiceError } from '@lockholm/base/errors';
import type { Region } from '@lockholm/base/ids';
import type { LruCache } from '@lockholm/base/lru-cache';
import type { ServerNames } from '@lockholm/platform/api/bucket-host';
import type { Ledger } from '@lockholm/platform/api/ledger';
import type { Authorizer } from '@lockholm/platform/auth/authorizer';
import type { Rows, RowsChange } from '@lockholm/platform/database/rows-contract';
import type { BackupSpace } from '@lockholm/platform/service/platform';
import type { DiskReserve } from './content/disk-reserve.ts';
import type { ContentStore } from './content/store.ts';
import type { ObjectKeys } from './envelope/key-wrapping.ts';
import type { PartList } from './envelope/part-list.ts';
import type { S3Action } from './model/access-by-action.ts';
import type { DatabaseCorruption } from './model/database-corruption.ts';
import type { EarlyReply } from './model/early-reply.ts';
import type { EncryptionChoice } from './model/encryption-choice.ts';
import type { ObjectName } from './model/names.ts';
import type { ObjectReads } from './model/object-reads.ts';
import type { StoredBucket } from './model/rows.ts';
import type { FailedRead } from './model/storage/damaged-content.ts';
import type { StorageReclaimer } from './model/storage/storage-reclaimer.ts';
import type { Tags } from './model/tags.ts';

/** An encryption key that the client sends with its request (SSE-C). */
export interface CustomerKey {
  readonly bytes: Buffer;
  /** Base64. */
  readonly md5: string;
}

/** The customer-provided keys of one request. */
export interface CustomerKeys {
  readonly customerKey?: CustomerKey;
  /** The key of the object that is copied. */
  readonly sourceCustomerKey?: CustomerKey;
}

export type S3Call = Call<RowsChange> & CustomerKeys;

/** The services and state that all S3 operations share. start.ts creates them. */
export interface S3 {
  readonly rows: Rows;
  /** The server's host names, which determine whether a request's host name selects a bucket. */
  readonly names: ServerNames;
  readonly authorizer: Authorizer;
  /** Converts the users and roles in a policy from ARNs to unique ids, and back. */
  readonly principals: {
    /** Rejects with ServiceError for a user or role that does not exist. */
    toIds(policy: string): Promise<string>;
    toArns(policy: string): Promise<string>;
  };
  /** Wraps and unwraps the encryption keys of objects. */
  readonly keys: ObjectKeys;
  /** Returns the ARN of a KMS key, or undefined if the caller may not generate data keys with it. */
  findKeyArn(call: S3Call, key: string, context: EncryptionContext): Promise<string | undefined>;
  readonly content: ContentStore;
  /** The recently read part lists of multipart objects, by bucket, object key and content id (generation). */
  readonly partLists: LruCache<PartList>;
  /** Frees the disk space of deleted objects, and runs background work. */
  readonly reclaimer: StorageReclaimer;
  /** Reports a failed read, so that the file is checked and repaired in the background. */
  readonly reportDamage: (read: FailedRead) => void;
  /** Refuses requests that rely on the absence of rows, while the database is known to be corrupt. */
  readonly corruption: DatabaseCorruption;
  /** Tracks the free space of the backup repository. */
  readonly backupSpace: BackupSpace;
  /** Reserves space against an account's storage limit. */
  readonly ledger: Pick<Ledger, 'reserve'>;
  /**
   * Brings the cache of database rows up to date. Present in a high-availability cluster, where other nodes
   * write too.
   */
  readonly catchUp?: (() => Promise<unknown>) | undefined;
  /** The objects that the current call has looked up. Present only in the per-call copy of this interface. */
  readonly objectReads?: ObjectReads;
  readonly clock: Pick<Clock, 'now'>;
  readonly disk: Pick<DiskReserve, 'problem' | 'reserve'>;
  /**
   * Returns the time against which retentions are checked, in milliseconds since the epoch. While the clock
   * may be wrong, this is the last trusted time (platform/jobs/clock-guard.ts). `since` is when the
   * version was written.
   */
  readonly trustedTime: (since: number) => Promise<number>;
  /** The setting `regions`. If it is empty, the server accepts requests for all Regions. */
  readonly regions: readonly Region[];
  /** The URL scheme with which clients reach the server. */
  readonly scheme: 'http' | 'https';
}

/**
 * Maps lowercase header names to their supported values, or to `any`. A name that ends in `-` is a prefix.
 */
export type SupportedHeaders = Readonly<Record<string, 'any' | readonly string[]>>;

/** The bucket and the object key that a request addresses, and the results of its authorization. */
export interface S3Target {
  /** The bucket's name. */
  readonly name: string;
  readonly key: string;
  readonly bucket: StoredBucket | undefined;
  /** Present if the response may start before the operation ends. */
  readonly early?: EarlyReply | undefined;
  /** The encryption of the new object. Present if the operation creates an object or an upload. */
  readonly choice?: EncryptionChoice | undefined;
  /** The bucket that is copied from. */
  readonly from?: StoredBucket | undefined;
  /** For a batch operation, the objects for which the caller lacks permission. */
  readonly refused?: ReadonlyMap<ObjectName, ServiceError> | undefined;
  /**
   * Whether the caller is allowed another action on the request's target, or on another object in the bucket.
   * With `required`, the audit event records the reason for a denial.
   */
  may(action: S3Action, object?: ObjectFacts, need?: 'required'): Promise<boolean>;
  /** Like `may`, for the source of a copy. */
  mayFrom?(action: S3Action): Promise<boolean>;
}

/**
 * The details of an action on one object that policy conditions can test, in addition to the request headers.
 */
export interface ObjectFacts extends ObjectName {
  /** The ETag that an item of DeleteObjects requires. */
  readonly ifMatch?: string | undefined;
  /** The tags that a copy inherits from its source. */
  readonly newTags?: Tags;
  /** The tags that the object has, if the operation has read them already. */
  readonly tags?: Tags;
  /** The encryption that the object will get, expressed as the equivalent upload headers. */
  readonly encryption?: Readonly<Record<string, string>>;
}
