/**
 * The GetResources operation of the tagging API, which finds the tagged resources of all services by tag,
 * type or ARN.
 */

import type {
  GetResourcesInput,
  ResourceTagMapping,
  TagFilter,
} from '@lockholm/base/aws/shapes/resourcegroupstaggingapi';
import type { AccountRegion } from '@lockholm/base/ids';
import { noResource } from '@lockholm/platform/service/resolvers';
import { invalidParameter } from '../errors.ts';
import { pageTokenAt, parsePosition, walkTaggedResources } from '../tagged-resources.ts';
import type { TaggedResource, Tagging, Tags } from '../tagging.ts';
import { operation } from '../tagging.ts';

const RESOURCES = { default: 50, min: 1, max: 100 } as const;
const TAGS = { min: 100, max: 500 } as const;
/** The number of batches after which a call returns a partial page and a token. */
const MAX_BATCHES = 100;

/**
 * Resource Groups Tagging API reference, "GetResources". It needs no permission on the resources themselves.
 * Without tag policies every resource is compliant.
 */
export const getResources = operation('GetResources', {
  on: noResource,
  accepts: 'all',
  readOnly: true,
  audit: [
    'TagFilters',
    'ResourceTypeFilters',
    'ResourceARNList',
    'ResourcesPerPage',
    'TagsPerPage',
    'IncludeComplianceDetails',
    'ExcludeCompliantResources',
  ],
  async run(input, call, _found, tagging) {
    const { ExcludeCompliantResources: onlyNonCompliant, IncludeComplianceDetails: details } = input;
    requireSuitable(input);
    if (onlyNonCompliant) return { PaginationToken: '', ResourceTagMappingList: [] };
    const { found, token } =
      input.ResourceARNList === undefined
        ? await tagging.searches.run(call.account, () => search(input, call, tagging))
        : { found: await named(input.ResourceARNList, call, tagging), token: '' };
    return { PaginationToken: token, ResourceTagMappingList: found.map((each) => shown(each, details)) };
  },
});

function requireSuitable(input: GetResourcesInput): void {
  const { ResourcesPerPage: resources, TagsPerPage: tags } = input;
  const searches = [
    'TagFilters',
    'ResourceTypeFilters',
    'PaginationToken',
    'ResourcesPerPage',
    'TagsPerPage',
  ];
  const other = searches.find((member) => input[member as keyof GetResourcesInput] !== undefined);
  if (input.ResourceARNList !== undefined && other !== undefined)
    throw invalidParameter(`You cannot specify both ResourceARNList and ${other}.`);
  if (input.ExcludeCompliantResources && !input.IncludeComplianceDetails)
    throw invalidParameter('ExcludeCompliantResources needs IncludeComplianceDetails.');
  if (resources !== undefined && (resources < RESOURCES.min || resources > RESOURCES.max))
    throw invalidParameter(`ResourcesPerPage must be from ${RESOURCES.min} to ${RESOURCES.max}.`);
  if (tags !== undefined && (tags < TAGS.min || tags > TAGS.max))
    throw invalidParameter(`TagsPerPage must be from ${TAGS.min} to ${TAGS.max}.`);
}

interface Found {
  readonly found: readonly TaggedResource[];
  readonly token: string;
}

async function search(
  input: GetResourcesInput,
  accountRegion: AccountRegion,
  { sources }: Tagging,
): Promise<Found> {
  const { ResourceTypeFilters: types = [], TagFilters: filters = [] } = input;
  const { ResourcesPerPage: maxResources = RESOURCES.default, TagsPerPage: maxTags = TAGS.max } = input;
  const wanted = sources.filter(
    ({ type }) => types.length === 0 || types.some((each) => matchesType(type, each)),
  );
  const matchers = filters.map(compileFilter);
  const found: TaggedResource[] = [];
  let tags = 0;
  let batches = 0;
  let last = parsePosition(accountRegion, input.PaginationToken);
  for await (const { resource, position } of walkTaggedResources(wanted, accountRegion, last)) {
    if (resource !== undefined && matchers.every((matches) => matches(resource.tags))) {
      tags += Object.keys(resource.tags).length;
      if (last !== undefined && tags > maxTags) return { found, token: pageTokenAt(accountRegion, last) };
      found.push(resource);
    }
    last = position;
    if (resource === undefined) batches += 1;
    if (found.length >= maxResources || batches >= MAX_BATCHES)
      return { found, token: pageTokenAt(accountRegion, last) };
  }
  return { found, token: '' };
}

/** A filter names either a service (`kms`) or a resource type (`kms:key`). */
const matchesType = (type: string, filter: string): boolean =>
  type === filter || type.startsWith(`${filter}:`);

/**
 * Compiles a tag filter into a predicate. It uses a set, so that matching costs no more than reading the
 * tags.
 */
function compileFilter({ Key: key, Values }: TagFilter): (tags: Tags) => boolean {
  const values = new Set(Values);
  return (tags) =>
    key === undefined || (Object.hasOwn(tags, key) && (values.size === 0 || values.has(tags[key] as string)));
}

async function named(
  arns: readonly string[],
  accountRegion: AccountRegion,
  { sources }: Tagging,
): Promise<readonly TaggedResource[]> {
  const all = await Promise.all(
    [...new Set(arns)].map((arn) => {
      const resource = sources
        .map((source) => source.named(arn, accountRegion))
        .find((each) => each !== undefined);
      return resource?.find();
    }),
  );
  return all.filter((each) => each !== undefined && Object.keys(each.tags).length > 0) as TaggedResource[];
}

const shown = ({ arn, tags }: TaggedResource, details = false): ResourceTagMapping => ({
  ResourceARN: arn,
  Tags: Object.entries(tags).map(([Key, Value]) => ({ Key, Value })),
  ...(details && {
    ComplianceDetails: { NoncompliantKeys: [], KeysWithNoncompliantValues: [], ComplianceStatus: true },
  }),
});
