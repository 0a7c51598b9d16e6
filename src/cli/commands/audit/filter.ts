/** Builds the operator's search of the audit log from options such as `--key`, `--who` and `--since`. */

import type { ParsedEvent } from '@lockholm/audit-verifier/log/entry';
import { parseKeyId } from '@lockholm/base/ids';
import { didYouMean } from '@lockholm/base/text/did-you-mean';
import { isOwnerCopy, type JournalEntry } from '@lockholm/platform/audit/contract';
import { type EventSummary, summarize } from '@lockholm/platform/audit/event-summary';
import { type Criteria, createFilter, eventNameOf, LazyEvent } from '@lockholm/platform/audit/search/filter';
import { Failure } from '../../terminal/failure.ts';
import { callerCriteria } from './callers.ts';
import { type Search, SearchableLog } from './journal.ts';
import { createResourceMatcher } from './named-keys.ts';
import { type PeriodOptions, periodOf } from './period.ts';

export interface FilterOptions extends PeriodOptions {
  readonly account?: string;
  /** A key, alias, bucket or object. */
  readonly key?: string;
  readonly event?: string;
  /** The ID of an access key that the operator created. It also matches credentials derived from that key. */
  readonly operatorCredential?: string;
  /** A person's name, an account's id, a user or a role. */
  readonly who?: string;
}

export interface Filter extends Search {
  readonly log: SearchableLog;
  /** Summarizes an event. Of a batch, the summary covers only the objects that are searched for. */
  summarize(event: ParsedEvent): EventSummary;
  /**
   * Call this if nothing matched. Rejects with a Failure if the key, account or event name is not in the log
   * at all.
   */
  requireKnown(): Promise<void>;
}

/** The correction of a mistyped event name is looked for among this many of the latest entries. */
const HINT_ENTRIES = 10_000;

/** Builds a filter from the options. Rejects with a Failure for an invalid option or an unknown alias. */
export async function makeFilter(data: string, options: FilterOptions, now: number): Promise<Filter> {
  const { account, key, event, operatorCredential, who } = options;
  const { since, until } = periodOf(options, now);
  const log = await SearchableLog.open(data);
  const resource = key === undefined ? undefined : await createResourceMatcher(data, log, key);
  const criteria: Criteria = {
    Account: account,
    Resource: resource,
    Names: event === undefined ? undefined : [event],
    OperatorCredential: operatorCredential,
    ...(who !== undefined && (await callerCriteria(data, log, who))),
  };
  const filter = createFilter(criteria);
  const matches = (entry: JournalEntry): boolean => {
    resource?.record?.(entry);
    const parsed = new LazyEvent(entry);
    // A cross-account call has two events. Unless an account is selected, show only the event in the caller's
    // account.
    if (account === undefined && isOwnerCopy(parsed.envelope)) return false;
    const time = Date.parse(parsed.envelope.time);
    return (since ?? time) <= time && time <= (until ?? time) && filter.matches(parsed, entry.index);
  };
  const { terms } = filter;
  return {
    log,
    since,
    until,
    terms,
    matches,
    summarize: (parsed) => summarize(parsed, resource?.inBatch?.matches),
    requireKnown: () => requireKnown(log, options, criteria),
  };
}

async function requireKnown(
  log: SearchableLog,
  { account, key, event }: FilterOptions,
  { Resource, Account, Names }: Criteria,
): Promise<void> {
  const unknown = (what: string) => new Failure(`The audit log has no event of the ${what}.`);
  if (key !== undefined && !(await log.hasEvent({ Resource })))
    throw unknown(`${parseKeyId(key) ? 'key' : 'key, bucket or object'} ${key}`);
  if (account !== undefined && !(await log.hasEvent({ Account }))) throw unknown(`account ${account}`);
  if (event !== undefined && !(await log.hasEvent({ Names }))) {
    const latest = await log.findLast({ matches: () => true }, HINT_ENTRIES);
    const names = new Set(latest.map((entry) => eventNameOf(new LazyEvent(entry))));
    throw unknown(`name ${event}${didYouMean(event, [...names])}`);
  }
}
