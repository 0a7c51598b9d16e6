/**
 * Reads the tags of all resources and keys of a Region, with one call to the Resource Groups Tagging API. The
 * custody report on AWS uses them to select resources.
 */
import type { Scope } from './scope.ts';

interface Tag {
  readonly Key?: string;
  readonly Value?: string;
}

export interface RegionTags {
  readonly account: string;
  readonly region: string;
  /** Set if the list is incomplete. That affects the report only if the user selects resources by tag. */
  readonly error: string | undefined;
  /** The tags of each resource, keyed by `tagIndex`. AWS omits resources that never had a tag. */
  readonly tags: ReadonlyMap<string, readonly Tag[]>;
}

/**
 * Normalizes an ARN for lookup, by removing the account and a final `:*`. AWS writes a snapshot's ARN with or
 * without the account, and a log group's with or without `:*`.
 */
export const tagIndex = (arn: string): string => arn.replace(/:\*$/, '').split(':').toSpliced(4, 1).join(':');

export async function readTags(scope: Scope): Promise<readonly RegionTags[]> {
  const { output, error } = await scope.tryCall('tag:GetResources', { ResourcesPerPage: 100 });
  const listed = output?.ResourceTagMappingList;
  const tags = new Map(listed?.map(({ ResourceARN = '', Tags = [] }) => [tagIndex(ResourceARN), Tags]));
  const failure = error ?? (listed ? undefined : 'EmptyAnswer');
  return [{ account: scope.account.id, region: scope.region, error: failure, tags }];
}
