/**
 * Builds and tests the *summary* in the header of a block of the audit log, with which a search skips the
 * block without reading it: docs/internals/formats/audit-log.md#summaries.
 *
 * Whether a block is skipped shows in a search's duration, and in where its page ends. With one set of terms
 * for the whole block, a tenant could therefore test for other tenants' keys and names. So each account has
 * its own *section*, with only what the account may see, and its searches test no other section. Everything
 * else is in the hidden section, which only the operator's searches use.
 *
 * A summary depends only on the block's events. The scrub relies on that to rebuild a damaged header.
 */

import { LruCache, MIB, memoize, textBytes } from '@lockholm/base/lru-cache';
import type { EncodedEvent, SearchRange } from '../contract.ts';
import { type EntryFacts, entryFacts } from '../entry-facts.ts';
import { loggedIdentityText } from '../event-identity.ts';
import { isHiddenEvent, isHiddenResource } from './hidden.ts';
import { callerTerms, resourceTerms, TERM_SIZE, termOf } from './terms.ts';

/** The times of a section's events, in milliseconds since the epoch, and their terms, concatenated. */
type Section = readonly [account: string, earliest: number, latest: number, terms: string];
export type BlockSummary = readonly Section[];

/** An event has `facts` if this process has encoded it. */
type LogRecord = EncodedEvent & { readonly facts?: EntryFacts };

/** Stands for the account in the hidden section. */
const HIDDEN = '';
/** A longer name may be truncated in the stored event. */
const WHOLE_NAME = 256;

/**
 * Whether a block may have an event that a search wants. A term can also match across two stored terms, which
 * costs only a needless read.
 */
export function mayMatch(summary: BlockSummary, { account, since, until, terms = [] }: SearchRange): boolean {
  // An event's hidden resources are not in the section that has its other terms.
  const hidden = account === undefined ? (summary.find(([owner]) => owner === HIDDEN)?.[3] ?? '') : '';
  return summary.some(
    ([owner, earliest, latest, stored]) =>
      (account === undefined || owner === account) &&
      since <= latest &&
      earliest <= until &&
      terms.every((choices) => choices.some((term) => stored.includes(term) || hidden.includes(term))),
  );
}

/**
 * Returns the times of each account's events in a block. Returns undefined if there is a hidden section,
 * because it does not say whose events it has.
 */
export function accountsOf(summary: BlockSummary): [string, number, number][] | undefined {
  if (summary.some(([owner]) => owner === HIDDEN)) return undefined;
  return summary.map(([account, earliest, latest]) => [account, earliest, latest]);
}

/**
 * Whether no search can miss one of these events because of the summary. Events whose body was erased are not
 * checked, because their terms can no longer be computed.
 */
export function isSummaryOf(summary: BlockSummary, events: readonly LogRecord[]): boolean {
  const needed = summarizeBlock(events.filter(({ body }) => body.length > 0));
  const isStored = ([account, earliest, latest, terms]: Section): boolean => {
    const stored = summary.find(([owner]) => owner === account);
    if (stored === undefined || !(stored[1] <= earliest && latest <= stored[2])) return false;
    return stored[3] === terms || splitTerms(terms).every((term) => stored[3].includes(term));
  };
  return needed?.every(isStored) ?? false;
}

/**
 * Returns the summary of a block's events. If an event is malformed, it returns undefined instead of stopping
 * the log, and every search reads that block.
 */
export function summarizeBlock(events: readonly LogRecord[]): BlockSummary | undefined {
  const sections = new Map<string, SectionBuilder>();
  const sectionOf = (account: string) => sections.getOrInsertComputed(account, () => new SectionBuilder());
  try {
    for (const event of events) {
      const facts = storedFacts(event);
      const section = sectionOf(isHiddenEvent(facts) ? HIDDEN : facts.account);
      section.addEvent(facts, identityOf(event, facts));
      for (const arn of facts.resources)
        (isHiddenResource(facts, arn) ? sectionOf(HIDDEN) : section).addResource(arn, facts.time);
    }
  } catch {
    return undefined;
  }
  return Array.from(sections, ([account, section]) => section.finish(account));
}

/**
 * Returns the fields of an event as it is stored. The fields that a new event carries save parsing it, unless
 * the encoder may have shortened them, as it does for failed calls.
 */
function storedFacts({ id, envelope, body, facts }: LogRecord): EntryFacts {
  const isWhole = facts !== undefined && facts.errorCode === undefined && facts.name.length <= WHOLE_NAME;
  return isWhole ? facts : entryFacts({ id, envelope, body });
}

/** The keys of a body are sorted and quotes in values are escaped, so only `uses` can follow the identity. */
const IDENTITY_FIELD = Buffer.from('"userIdentity":');
const USES_FIELD = Buffer.from(',"uses":[');

/** Returns the JSON of an event's `userIdentity` without parsing the body. It is empty for an erased body. */
function identityOf({ body }: LogRecord, facts: EntryFacts): string {
  if (facts.caller !== undefined) return loggedIdentityText(facts, facts.caller);
  if (body.length === 0) return '';
  const bytes = Buffer.from(body.buffer, body.byteOffset, body.length);
  const start = bytes.lastIndexOf(IDENTITY_FIELD) + IDENTITY_FIELD.length;
  const uses = bytes.indexOf(USES_FIELD, start);
  return bytes.toString('utf8', start, uses === -1 ? bytes.length - 1 : uses);
}

/** Caches the terms of a value, because most events repeat the values of earlier ones. */
function cachedTerms(compute: (value: string) => readonly string[]): typeof compute {
  const sizeOf = (terms: readonly string[]) => terms.reduce((sum, term) => sum + textBytes(term), 0);
  const cache = new LruCache<readonly string[]>({ bytes: 4 * MIB, sizeOf });
  return (value) => cache.getOrCreate(value, compute);
}
const termsOfResource = cachedTerms(resourceTerms);
const termsOfIdentity = cachedTerms((text) =>
  callerTerms(text === '' ? undefined : { userIdentity: JSON.parse(text) }),
);
const cachedTerm = (kind: Parameters<typeof termOf>[0]) => memoize(MIB / 8, (text) => termOf(kind, text));
const [termOfAccount, termOfName] = [cachedTerm('account'), cachedTerm('name')];
const [termOfSource, termOfRegion] = [cachedTerm('source'), cachedTerm('region')];
const flagTerm = (kind: Parameters<typeof termOf>[0]) => {
  const [yes, no] = [termOf(kind, true), termOf(kind, false)];
  return (isSet: boolean): string => (isSet ? yes : no);
};
const [termOfReadOnly, termOfFailed] = [flagTerm('readOnly'), flagTerm('failed')];
const termOfUsesKey = flagTerm('usesKey');

const splitTerms = (terms: string): readonly string[] =>
  Array.from({ length: terms.length / TERM_SIZE }, (_, i) => terms.slice(i * TERM_SIZE, (i + 1) * TERM_SIZE));

/** Collects the distinct terms of a section, in the order in which they first occur. */
class SectionBuilder {
  readonly #terms = new Set<string>();
  /** The identities and the resources whose terms have been added. */
  readonly #identities = new Set<string>();
  readonly #resources = new Set<string>();
  #previous: EntryFacts | undefined;
  #earliest = Infinity;
  #latest = -Infinity;

  /** Adds an event without its resources. */
  addEvent(facts: EntryFacts, identity: string): void {
    this.#addTime(facts.time);
    if (this.#previous === undefined || !isSameKind(this.#previous, facts))
      this.#terms
        .add(termOfAccount(facts.account))
        .add(termOfName(facts.name))
        .add(termOfSource(facts.source))
        .add(termOfRegion(facts.region))
        .add(termOfReadOnly(facts.readOnly))
        .add(termOfFailed(facts.errorCode !== undefined))
        .add(termOfUsesKey(facts.uses.length > 0));
    this.#previous = facts;
    this.#addOnce(this.#identities, identity, termsOfIdentity);
    for (const { keyArn } of facts.uses) this.#addOnce(this.#resources, keyArn, termsOfResource);
  }

  addResource(arn: string, time: number): void {
    this.#addTime(time);
    this.#addOnce(this.#resources, arn, termsOfResource);
  }

  finish(account: string): Section {
    return [account, this.#earliest, this.#latest, [...this.#terms].join('')];
  }

  #addTime(time: number): void {
    this.#earliest = Math.min(this.#earliest, time);
    this.#latest = Math.max(this.#latest, time);
  }

  #addOnce(seen: Set<string>, value: string, termsOf: (value: string) => readonly string[]): void {
    if (seen.has(value)) return;
    seen.add(value);
    for (const term of termsOf(value)) this.#terms.add(term);
  }
}

/** Whether two events have the same terms, apart from those of their callers and resources. */
const isSameKind = (one: EntryFacts, other: EntryFacts): boolean =>
  one.account === other.account &&
  one.name === other.name &&
  one.source === other.source &&
  one.region === other.region &&
  one.readOnly === other.readOnly &&
  one.errorCode === other.errorCode &&
  one.uses.length === other.uses.length;
