/** The dependencies of the S3 operations. They are assembled in `server/`. */

import type { Call } from '../../core/call.ts';
import type { LruCache } from '../../core/lru-cache.ts';
import type { Authorizer } from '../../platform/auth/authorizer.ts';
import type { Rows, RowsChange } from '../../platform/database/rows-contract.ts';
import type { BodyThreads } from './content/body-threads.ts';
import type { DiskReserve } from './content/disk-reserve.ts';
import type { ObjectFiles } from './content/files.ts';
import type { Packs } from './content/packs.ts';
import type { StorageReclaimer } from './content/storage-reclaimer.ts';
import type { StorageLimits } from './content/usage.ts';
import type { ObjectKeys } from './envelope/object-keys.ts';
import type { PartList } from './envelope/part-list.ts';
import type { ObjectReads } from './object-reads.ts';
import type { CustomerKeys } from './requests/customer-key.ts';

export type S3Call = Call<RowsChange> & CustomerKeys;

export interface S3 {
  readonly rows: Rows;
  readonly authorizer: Authorizer;
  /** Replace users and roles in a policy by their unique ids, and back. */
  readonly principals: {
    /** Rejects with ServiceError for a user or role that does not exist. */
    toIds(policy: string): Promise<string>;
    toArns(policy: string): Promise<string>;
  };
  readonly keys: ObjectKeys;
  /** Files of objects that are too large for a pack. */
  readonly files: ObjectFiles;
  readonly packs: Packs;
  /** Recently read part lists, by bucket, key and generation. */
  readonly partLists: LruCache<PartList>;
  readonly bodyThreads: BodyThreads;
  readonly reclaimer: StorageReclaimer;
  readonly limits: StorageLimits;
  /** Present in the copy that one call receives. */
  readonly objectReads?: ObjectReads;
  readonly disk: DiskReserve;
  /**
   * Returns the time against which retentions are checked, in milliseconds since the epoch. While the clock may be
   * wrong, this is the last trusted time (platform/database/clock-guard.ts).
   */
  readonly trustedTime: () => Promise<number>;
  /** The URL scheme with which clients reach the server. */
  readonly scheme: 'http' | 'https';
}
