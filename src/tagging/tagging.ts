/**
 * Defines the dependencies of the tagging operations, and the interface through which they list and tag the
 * resources of other services.
 */

import type * as model from '@lockholm/base/aws/shapes/resourcegroupstaggingapi';
import type { AccountRegion } from '@lockholm/base/ids';
import type { LruCache } from '@lockholm/base/lru-cache';
import type { FairQueue } from '@lockholm/base/scheduling/fair-queue';
import type { ServiceCall } from '@lockholm/platform/service/operation';
import { operationsOf } from '@lockholm/platform/service/operation';

export type Tags = Readonly<Record<string, string>>;

export interface TaggedResource {
  readonly arn: string;
  readonly tags: Tags;
}
interface ListedResource extends TaggedResource {
  /** The sort key within the source. */
  readonly id: string;
}

/** The resources of one kind. */
export interface ResourceSource {
  /** The resource type as ResourceTypeFilters names it, such as `kms:key`. */
  readonly type: string;
  /** Lists resources by id, starting after `after`. Returns fewer than `limit` only if there are no more. */
  list(
    accountRegion: AccountRegion,
    after: string | undefined,
    limit: number,
  ): Promise<readonly ListedResource[]>;
  /** Returns a handle for an ARN, or undefined if the ARN is of another resource type. */
  named(arn: string, scope: AccountRegion): NamedResource | undefined;
}

export interface NamedResource {
  /** Finds a resource of the account and Region. Undefined if it does not exist there. */
  find(): Promise<TaggedResource | undefined>;
  /** `tag` and `untag` call the resource's service as the caller, and reject with its ServiceError. */
  tag(call: ServiceCall, tags: Tags): Promise<void>;
  untag(call: ServiceCall, tagKeys: readonly string[]): Promise<void>;
}

/** The distinct tag keys, or the distinct values of one tag key. */
export interface DistinctTags {
  /** Sorted in ascending order. */
  readonly items: readonly string[];
  /** Whether `items` reaches the end of the listing. */
  readonly isWhole: boolean;
  /** When they were read, in milliseconds since the epoch. */
  readonly time: number;
}

export interface Tagging {
  readonly sources: readonly ResourceSource[];
  /** Limits concurrent searches, because an account may have many thousands of resources. */
  readonly searches: FairQueue;
  /** The latest results of GetTagKeys and GetTagValues, keyed by listing. */
  readonly distinctTags: LruCache<DistinctTags>;
}

export const operation = operationsOf<typeof model, Tagging>();
