/**
 * ListEvents and CountEvents, which search an account's audit log. Unlike CloudTrail's LookupEvents, they
 * cover all Regions, include data events, and accept several filters at once.
 */

import { isBucketName } from '@lockholm/base/aws/bucket-name';
import type * as model from '@lockholm/base/aws/shapes/lockholm';
import { validationError } from '@lockholm/base/errors';
import { type AccountRegion, parseKmsArn } from '@lockholm/base/ids';
import { parsePerson } from '@lockholm/custody-rules/person-name';
import { normalizeSubject } from '@lockholm/custody-rules/subject-name';
import { recordOf } from '@lockholm/platform/audit/cloudtrail';
import { type EventSummary, summarize } from '@lockholm/platform/audit/event-summary';
import type { Criteria } from '@lockholm/platform/audit/search/filter';
import {
  anyOf,
  callerEndingIn,
  callersOf,
  iamResourceNamed,
  keyIdStartingWith,
  type NameMatcher,
  resourceNamed,
  storedAt,
} from '@lockholm/platform/audit/search/names';
import { findPeopleNamed } from '@lockholm/platform/auth/person-search';
import { noResource } from '@lockholm/platform/service/resolvers';
import { getBucket } from '@lockholm/s3';
import { resolveKey } from './keys/stored-data.ts';
import { operation, type Parts } from './operation.ts';

const DEFAULT_RESULTS = 50;
const MAX_COUNTS = 2000;

export const listEvents = operation('ListEvents', {
  on: noResource,
  accepts: 'all',
  readOnly: true,
  audit: ['Filter', 'StartTime', 'EndTime'],
  async run(input, call, _, parts) {
    const criteria = await resolveFilter(parts, call, input.Filter);
    const request = { ...input, criteria };
    return parts.search.list(call.account, request, input.MaxResults ?? DEFAULT_RESULTS, (parsed) => ({
      ...summarize(parsed, criteria.Resource?.inBatch?.matches),
      Record: JSON.stringify(recordOf(parsed)),
    }));
  },
});

export const countEvents = operation('CountEvents', {
  on: noResource,
  accepts: 'all',
  readOnly: true,
  audit: ['Filter', 'StartTime', 'EndTime'],
  async run(input, call, _, parts) {
    const criteria = await resolveFilter(parts, call, input.Filter);
    const counts = new Map<string, model.EventCount>();
    const tokens = await parts.search.visit(call.account, { ...input, criteria }, (parsed) => {
      if (counts.size >= MAX_COUNTS) return 'full';
      const event = summarize(parsed, criteria.Resource?.inBatch?.matches);
      const { Time } = event;
      const group = groupOf(event, input);
      const id = JSON.stringify(group);
      const { Count = 0, First = Time, Last = Time } = counts.get(id) ?? {};
      counts.set(id, {
        ...group,
        Count: Count + 1,
        First: Math.min(First, Time),
        Last: Math.max(Last, Time),
      });
      return undefined;
    });
    return { Counts: [...counts.values()], ...tokens };
  },
});

/** Returns the fields by which CountEvents groups an event. `Person` is the SSO user behind the caller. */
function groupOf(event: EventSummary, { Period, ByCaller }: model.CountEventsRequest) {
  const { Time, Name, ErrorCode, Principal, SourceIPAddress, AccessKeyId, OperatorCredential } = event;
  const { Person, PersonSubject, PersonVia, ItemOutcome, DryRun } = event;
  return {
    Name,
    ...(ErrorCode !== undefined && { ErrorCode }),
    ...(ItemOutcome !== undefined && { ItemOutcome }),
    ...(DryRun && { DryRun }),
    ...(Period !== undefined && { PeriodStart: Time - (Time % (Period * 1000)) }),
    ...(ByCaller && {
      Principal,
      SourceIPAddress,
      ...(AccessKeyId !== undefined && { AccessKeyId }),
      ...(OperatorCredential !== undefined && { OperatorCredential }),
      ...(Person !== undefined && PersonSubject !== undefined && { Person, PersonSubject, PersonVia }),
    }),
  };
}

async function resolveFilter(
  parts: Parts,
  home: AccountRegion,
  { Name, Person, Principal, Resource, ...others }: model.EventFilter = {},
): Promise<Criteria> {
  // Only the encryption context of such an event names the bucket, and searches do not cover that field.
  if (others.UsesKey && Resource !== undefined && (await namesS3Data(parts, home, Resource)))
    throw validationError(
      'Key use cannot be searched by a bucket or an object. Filter by its key, or search all events for its reads and writes.',
    );
  return {
    ...others,
    Names: Name === undefined ? undefined : [Name],
    Person: Person === undefined ? undefined : await findPeopleNamed(parts.rows, Person),
    Principal: Principal === undefined ? undefined : callerMatcher(home, Principal),
    Resource: Resource === undefined ? undefined : await resourceMatcher(parts, home, Resource),
  };
}

/** Whether a name can only be that of a bucket or an object. A name without a type can be an alias too. */
async function namesS3Data({ rows, kms }: Parts, home: AccountRegion, name: string): Promise<boolean> {
  if (normalizeSubject(name).startsWith('s3://')) return true;
  const [bucket = ''] = name.split('/');
  if (['alias', 'key'].includes(bucket) || !isBucketName(bucket)) return false;
  const isOwn = (await getBucket(rows, bucket))?.value.account === home.account;
  return isOwn && (await resolveKey(kms, home, `alias/${name}`)) === undefined;
}

/**
 * Matches a caller by its ARN or by the end of it. A role includes its sessions, and an account's ID includes
 * its callers. A session and a root user stand only for themselves. Throws a validation error for an ARN of
 * another account, because the log does not have the names of that account's callers.
 */
function callerMatcher(home: AccountRegion, name: string): NameMatcher {
  const owner = name.startsWith('arn:') ? parsePerson(name)?.account : undefined;
  if (owner !== undefined && owner !== home.account)
    throw validationError(
      `The log has the callers of another account only by their IDs. To find them, filter by ${owner}.`,
    );
  const isSingle = /(?:^|:)(?:assumed-role\/[^/]*\/|root$)/.test(name);
  const group = isSingle ? undefined : (parsePerson(name) ?? parsePerson(`role/${name}`));
  return group === undefined ? callerEndingIn(name) : anyOf(callerEndingIn(name), callersOf(group));
}

/**
 * Matches a resource by any name that a user may know it by. A name without a type, such as `vault`, matches
 * both the bucket and the alias. Only the aliases of the caller's account are resolved. Rejects with a
 * validation error for `alias/NAME` if there is no such alias, because the events of its key would be missed.
 */
async function resourceMatcher({ kms }: Parts, home: AccountRegion, name: string): Promise<NameMatcher> {
  const subject = normalizeSubject(name);
  if (subject.startsWith('s3://')) return storedAt(subject.slice('s3://'.length));
  if (name.startsWith('arn:')) {
    const place = parseKmsArn(name);
    const key = place?.account === home.account ? await resolveKey(kms, place, name) : undefined;
    return anyOf(resourceNamed(name), resourceNamed(key ?? name));
  }
  const isAlias = name.startsWith('alias/');
  const key = await resolveKey(kms, home, isAlias ? name : `alias/${name}`);
  if (isAlias && key === undefined)
    throw validationError(
      `There is no alias ${name} in ${home.region}. For a deleted alias, or one of another Region, filter by the key’s ID.`,
    );
  return anyOf(
    storedAt(name),
    resourceNamed(name),
    resourceNamed(key ?? name),
    keyIdStartingWith(name),
    iamResourceNamed(name),
  );
}
