/**
 * ListEvents and CountEvents, which search an account's audit log. Unlike CloudTrail's LookupEvents, they
 * cover all Regions, include data events, and accept several filters at once.
 */

import type { ParsedEvent } from '@lockholm/audit-verifier/log/entry';
import type * as model from '@lockholm/base/aws/shapes/lockholm';
import { recordOf } from '@lockholm/platform/audit/cloudtrail';
import { type EventSummary, summarize } from '@lockholm/platform/audit/event-summary';
import { findPeopleNamed, isEventOfPerson, type PersonSearch } from '@lockholm/platform/auth/person-search';
import type { Rows } from '@lockholm/platform/database/rows-contract';
import { noResource } from '@lockholm/platform/service/resolvers';
import { operation } from './operation.ts';

const DEFAULT_RESULTS = 50;
const MAX_COUNTS = 2000;

export const listEvents = operation('ListEvents', {
  on: noResource,
  accepts: 'all',
  readOnly: true,
  audit: ['Filter', 'StartTime', 'EndTime'],
  async run(input, { account }, _, { search, rows }) {
    const filter = await resolveFilter(rows, input.Filter);
    return search.list(account, input, input.MaxResults ?? DEFAULT_RESULTS, (parsed) => {
      const event = select(parsed, filter);
      return event && { ...event, Record: JSON.stringify(recordOf(parsed)) };
    });
  },
});

export const countEvents = operation('CountEvents', {
  on: noResource,
  accepts: 'all',
  readOnly: true,
  audit: ['Filter', 'StartTime', 'EndTime'],
  async run(input, { account }, _, { search, rows }) {
    const filter = await resolveFilter(rows, input.Filter);
    const counts = new Map<string, model.EventCount>();
    const tokens = await search.visit(account, input, (parsed) => {
      if (counts.size >= MAX_COUNTS) return 'full';
      const event = select(parsed, filter);
      if (event === undefined) return undefined;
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
  const { Person, PersonSubject, PersonVia } = event;
  return {
    Name,
    ...(ErrorCode !== undefined && { ErrorCode }),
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

type ResolvedFilter = Omit<model.EventFilter, 'Person'> & { readonly Person: PersonSearch | undefined };

const resolveFilter = async (rows: Rows, filter: model.EventFilter = {}): Promise<ResolvedFilter> => ({
  ...filter,
  Person: filter.Person === undefined ? undefined : await findPeopleNamed(rows, filter.Person),
});

/** Returns the summary of an event that matches every member of the filter. */
function select(parsed: ParsedEvent, filter: ResolvedFilter): EventSummary | undefined {
  const { Id, Resource, Failed, UsesKey, Person, ...exact } = filter;
  const event = summarize(parsed);
  const { uses } = parsed.envelope;
  const isMatch =
    (Object.keys(exact) as (keyof typeof exact)[]).every(
      (name) => exact[name] === undefined || exact[name] === event[name],
    ) &&
    (Person === undefined || isEventOfPerson(parsed.body, Person)) &&
    (Id === undefined || Id === event.EventId || Id === event.RequestId) &&
    (Failed === undefined || Failed === (event.ErrorCode !== undefined)) &&
    (UsesKey === undefined || UsesKey === uses.length > 0) &&
    (Resource === undefined ||
      [...event.Resources, ...uses.map(({ key }) => key)].some((arn) => isNamedBy(arn, Resource)));
  return isMatch ? event : undefined;
}

/**
 * Whether the filter `name` matches an ARN. It can be an ARN, a bucket's ARN for all its objects, or the
 * beginning of a KMS key id.
 */
function isNamedBy(arn: string, name: string): boolean {
  if (!name.startsWith('arn:')) return arn.startsWith('arn:aws:kms:') && arn.includes(`:key/${name}`);
  const isBucket = name.startsWith('arn:aws:s3:::') && !name.includes('/');
  return arn === name || (isBucket && arn.startsWith(`${name}/`));
}
