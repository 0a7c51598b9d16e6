/**
 * The filter of every search of the audit log, by a tenant or by the operator. Each criterion becomes a test
 * of events, and the terms (terms.ts) with which the journal skips the blocks that have no such event.
 */

import {
  type Body,
  type EntryBytes,
  type Envelope,
  type ParsedEvent,
  parseBody,
  parseEnvelope,
} from '@lockholm/audit-verifier/log/entry';
import type * as model from '@lockholm/base/aws/shapes/lockholm';
import { accountInArn } from '@lockholm/base/ids';
import { categoryOf } from '../cloudtrail.ts';
import type { SearchTerms } from '../contract.ts';
import { personIn, principalIn } from '../event-caller.ts';
import { FAILS_IN_PART, hasFailed, itemsOf, LISTS_OBJECTS } from '../event-outcome.ts';
import { personId } from '../person-id.ts';
import { isSameName, type NameMatcher } from './names.ts';
import { termOf } from './terms.ts';

export interface PersonSearch {
  readonly name: string;
  /** The `personId` of each person who has or had the name. */
  readonly ids: ReadonlySet<string>;
}

/** The members of the API's filter, with names resolved. */
type Values = Required<Omit<model.EventFilter, 'Person' | 'Principal' | 'Resource' | 'Name'>> & {
  /** The event has one of these names, in any ASCII case. */
  readonly Names: readonly string[];
  readonly Person: PersonSearch;
  readonly Principal: NameMatcher;
  /** It is tested on the event's resources, on the keys that it used, and on the objects of a batch. */
  readonly Resource: NameMatcher;
  /** The event is in this account's log, or names a resource of this account, which has no copy of it. */
  readonly Account: string;
};

/** An event must meet every criterion that is defined. */
export type Criteria = { readonly [Name in keyof Values]?: Values[Name] | undefined };

export interface EventFilter {
  readonly terms: SearchTerms;
  /** Tests the event of the entry at `index`. */
  matches(event: ParsedEvent, index: number): boolean;
}

/** Each event that matches MUST have a term of each list. Without `terms`, the condition skips no block. */
interface Condition extends Pick<EventFilter, 'matches'> {
  readonly terms?: SearchTerms | undefined;
}

/** Returns the body only if it has fields that did not fit in the envelope. */
const overflowOf = (event: ParsedEvent): Body | undefined => event.envelope.inBody && event.body;

export const eventNameOf = (event: ParsedEvent): string =>
  overflowOf(event)?.eventName ?? event.envelope.name;

const usesOf = (event: ParsedEvent) => overflowOf(event)?.uses ?? event.envelope.uses;

export const resourcesOf = (event: ParsedEvent): readonly string[] =>
  overflowOf(event)?.resources ?? event.envelope.resources;

const arnsOf = (event: ParsedEvent): readonly string[] => [
  ...resourcesOf(event),
  ...usesOf(event).map(({ key }) => key),
];

function isEventOfPerson(body: Body | undefined, { name, ids }: PersonSearch): boolean {
  const person = personIn(body);
  return person !== undefined && (isSameName(person.name, name) || ids.has(personId(person)));
}

/** Returns a condition that requires a value, which is also its term. */
const equals =
  <T extends string | boolean>(
    kind: Parameters<typeof termOf>[0],
    valueIn: (event: ParsedEvent) => unknown,
  ) =>
  (value: T): Condition => ({ terms: [[termOf(kind, value)]], matches: (event) => valueIn(event) === value });

const nameTerms = (names: readonly string[]): readonly string[] => names.map((name) => termOf('name', name));

/** The term `failed` says only whether an event has an `errorCode`, so other events are found by name. */
const failedCondition = (isFailed: boolean, { Resource }: Criteria): Condition => ({
  terms: isFailed ? [[termOf('failed', true), ...nameTerms(FAILS_IN_PART)]] : undefined,
  matches: (event) => hasFailed(event, Resource?.inBatch?.matches) === isFailed,
});

/** A search for an object also reads the blocks that have both its bucket and a batch. */
function resourceCondition(resource: NameMatcher): Condition {
  const { terms, inBatch } = resource;
  const isNamed: Condition['matches'] = (event, index) =>
    arnsOf(event).some((arn) => resource.matches(arn, index));
  if (inBatch === undefined) return { terms: terms && [terms], matches: isNamed };
  const isListed = (event: ParsedEvent): boolean =>
    LISTS_OBJECTS.includes(event.envelope.name) &&
    itemsOf(event)?.named.some(({ Arn }) => inBatch.matches(Arn)) === true;
  return {
    terms: terms && [
      [...terms, ...inBatch.bucketTerms],
      [...terms, ...nameTerms(LISTS_OBJECTS)],
    ],
    matches: (event, index) => isNamed(event, index) || isListed(event),
  };
}

type CreateCondition<Value> = (value: NonNullable<Value>, criteria: Criteria) => Condition;

/** The conditions are tested in this order. Those that need only the envelope come first. */
const CONDITIONS: { readonly [Name in keyof Values]-?: CreateCondition<Values[Name]> } = {
  Id: (id) => ({ matches: ({ envelope }) => envelope.id === id || envelope.requestId === id }),
  ReadOnly: equals('readOnly', ({ envelope }) => envelope.readOnly),
  Failed: failedCondition,
  Source: equals('source', ({ envelope }) => envelope.source),
  Region: equals('region', ({ envelope }) => envelope.region),
  Category: (category) => ({ matches: ({ envelope }) => categoryOf(envelope) === category }),
  UsesKey: equals('usesKey', (event) => usesOf(event).length > 0),
  Names: (names) => ({
    terms: [nameTerms(names)],
    matches: (event) => names.some((name) => isSameName(name, eventNameOf(event))),
  }),
  Resource: resourceCondition,
  Account: (account) => ({
    terms: [[termOf('account', account)]],
    matches: (event) =>
      event.envelope.account === account ||
      (event.envelope.shared === undefined && arnsOf(event).some((arn) => accountInArn(arn) === account)),
  }),
  AccessKeyId: equals('accessKey', ({ body }) => body?.userIdentity.accessKeyId),
  OperatorCredential: equals('operatorCredential', ({ body }) => body?.userIdentity.operatorCredential),
  PersonSubject: equals('personSubject', ({ body }) => personIn(body)?.subject),
  Person: (search) => ({
    terms: [[termOf('personName', search.name), ...Array.from(search.ids, (id) => termOf('personId', id))]],
    matches: ({ body }) => isEventOfPerson(body, search),
  }),
  Principal: (caller) => ({
    terms: caller.terms && [caller.terms],
    matches: ({ body }, index) => caller.matches(principalIn(body), index),
  }),
};

function conditionOf<Name extends keyof Values>(name: Name, criteria: Criteria): Condition | undefined {
  const value = criteria[name];
  const create = CONDITIONS[name] as CreateCondition<Criteria[Name]>;
  return value === undefined ? undefined : create(value, criteria);
}

export function createFilter(criteria: Criteria): EventFilter {
  const names = Object.keys(CONDITIONS) as (keyof Values)[];
  const conditions = names.flatMap((name) => conditionOf(name, criteria) ?? []);
  return {
    terms: conditions.flatMap(({ terms }) => terms ?? []),
    matches: (event, index) => conditions.every((condition) => condition.matches(event, index)),
  };
}

/** An event whose body is parsed at its first use, because the envelope alone rules out most events. */
export class LazyEvent implements ParsedEvent {
  readonly envelope: Envelope;
  readonly #entry: EntryBytes;
  #body: Body | undefined;

  constructor(entry: EntryBytes) {
    this.envelope = parseEnvelope(entry);
    this.#entry = entry;
  }

  get body(): Body | undefined {
    this.#body ??= parseBody(this.#entry);
    return this.#body;
  }
}
