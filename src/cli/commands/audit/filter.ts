/**
 * Builds the filter that selects audit log events from options such as `--key`, `--who` and `--since`.
 *
 * An entry of the log has an *envelope*, with fields such as the time and the account, and a *body* with the
 * details.
 */

import {
  type Body,
  type Envelope,
  parseBody,
  parseEnvelope,
  parseEvent,
} from '@lockholm/audit-verifier/log/entry';
import { accountInArn, parseKeyId } from '@lockholm/base/ids';
import { didYouMean } from '@lockholm/base/text/did-you-mean';
import { isOwnerCopy, type JournalEntry } from '@lockholm/platform/audit/contract';
import { Failure } from '../../terminal/failure.ts';
import { callerMatcher } from './callers.ts';
import { readJournal } from './journal.ts';
import { createResourceMatcher, type ResourceMatcher } from './named-keys.ts';
import { type Period, type PeriodOptions, periodOf } from './period.ts';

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

export interface Filter {
  readonly since: number | undefined;
  readonly matches: (entry: JournalEntry) => boolean;
  /**
   * Call this if nothing matched. Rejects with a Failure if the key, account or event name is not in the log
   * at all.
   */
  readonly requireKnown: () => Promise<void>;
}

/** Builds a filter from the options. Rejects with a Failure for an invalid option or an unknown alias. */
export async function makeFilter(data: string, options: FilterOptions, now: number): Promise<Filter> {
  const { account, key, operatorCredential, who } = options;
  const period = periodOf(options, now);
  const keys = key === undefined ? undefined : await createResourceMatcher(data, key);
  const isOfCaller = who === undefined ? undefined : await callerMatcher(data, who);
  const matches = (entry: JournalEntry): boolean => {
    const envelope = parseEnvelope(entry);
    // A cross-account call has two events. Unless an account is selected, show only the event in the caller's
    // account.
    if (account === undefined && isOwnerCopy(envelope)) return false;
    // Check the key first, because the matcher tracks alias changes, even in entries that are not shown.
    if (keys !== undefined && !keys.matches(entry, arnsOf(envelope, bodyOf(envelope, entry)))) return false;
    return (
      !isOutsidePeriod(Date.parse(envelope.time), period) &&
      matchesOperatorCredential(entry, operatorCredential) &&
      (isOfCaller === undefined || isOfCaller(parseEvent(entry))) &&
      matchesEventAndAccount(envelope, entry, options)
    );
  };
  return { since: period.since, matches, requireKnown: () => requireKnown(data, options, keys) };
}

const isOutsidePeriod = (time: number, { since, until }: Period): boolean =>
  (since !== undefined && time < since) || (until !== undefined && time > until);

const matchesOperatorCredential = (entry: JournalEntry, id: string | undefined): boolean =>
  id === undefined || parseBody(entry)?.userIdentity.operatorCredential === id;

/** Applies `--event` and `--account`. They are tested together because both may need the parsed body. */
function matchesEventAndAccount(
  envelope: Envelope,
  entry: JournalEntry,
  { account, event }: FilterOptions,
): boolean {
  if (account === undefined && event === undefined) return true;
  const body = bodyOf(envelope, entry);
  if (event !== undefined && (body?.eventName ?? envelope.name) !== event) return false;
  return account === undefined || accountsOf(envelope, body).includes(account);
}

/** Parses the body only if it has fields that did not fit in the envelope. */
const bodyOf = (envelope: Envelope, entry: JournalEntry): Body | undefined =>
  envelope.inBody === undefined ? undefined : parseBody(entry);
const arnsOf = (envelope: Envelope, body: Body | undefined): readonly string[] => [
  ...(body?.resources ?? envelope.resources),
  ...envelope.uses.map((use) => use.key),
];
/**
 * Returns the accounts that an event concerns. The owners of its resources are included, unless they have
 * their own copy of the event.
 */
const accountsOf = (envelope: Envelope, body: Body | undefined): readonly string[] => [
  envelope.account,
  ...(envelope.shared === undefined ? arnsOf(envelope, body).map(accountInArn) : []),
];

async function requireKnown(
  data: string,
  { account, key, event }: FilterOptions,
  keys: ResourceMatcher | undefined,
): Promise<void> {
  const accounts = new Set<string>();
  const events = new Set<string>();
  let hasKey = false;
  for await (const entry of readJournal(data)) {
    const envelope = parseEnvelope(entry);
    const body = bodyOf(envelope, entry);
    events.add(body?.eventName ?? envelope.name);
    for (const each of accountsOf(envelope, body)) accounts.add(each);
    hasKey ||= keys?.matches(entry, arnsOf(envelope, body)) ?? true;
  }
  const known = [
    { what: `${parseKeyId(key ?? '') ? 'key' : 'key, bucket or object'} ${key}`, isKnown: hasKey, hint: '' },
    { what: `account ${account}`, isKnown: account === undefined || accounts.has(account), hint: '' },
    {
      what: `name ${event}`,
      isKnown: event === undefined || events.has(event),
      hint: didYouMean(event ?? '', [...events]),
    },
  ];
  const unknown = known.find(({ isKnown }) => !isKnown);
  if (unknown !== undefined)
    throw new Failure(`The audit log has no event of the ${unknown.what}${unknown.hint}.`);
}
