/**
 * Events that open and close the counters of an engine session. They let a reader of the journal check that
 * no use of a key is missing: uses of a key material in a session are numbered from 1, and the closing event
 * has the last number. Closing events belong to the accounts of the keys, so that each tenant finds its own.
 */
import { assertDefined, parseKmsArn } from '../../../../base/ids.ts';
import type { EventFacts } from '../contract.ts';
import type { EntryFacts } from '../entry-facts.ts';
import { type EventAccount, LOCKHOLM_SOURCE, lockholmEvent } from '../lockholm-event.ts';

const OPENED = 'CounterSessionOpened';
const CLOSED = 'CounterSessionClosed';
/** The number of counters that fit into one event's additionalEventData (event-body.ts). */
const COUNTERS_MAX = 256;

export interface Counter {
  readonly keyArn: string;
  readonly materialId: string;
  /** The last number that was seen. */
  readonly last: number;
}

/** Returns the event that must precede the first key use of an engine session. */
export const sessionOpened = (home: EventAccount, time: number, session: string, lane: string): EventFacts =>
  lockholmEvent(OPENED, home, time, { session, lane });

/**
 * Returns the closing events, the tenants' first. The last event, in the home account, marks the session as
 * closed.
 */
export function sessionClosed(
  home: EventAccount,
  time: number,
  session: string,
  counters: readonly Counter[],
): readonly EventFacts[] {
  const parts: EventFacts[] = [];
  for (const [owner, own] of Map.groupBy(counters, ownerOf)) {
    const [account = home.account, region = home.region] = owner.split(' ');
    for (let at = 0; at < own.length; at += COUNTERS_MAX) {
      const some = own.slice(at, at + COUNTERS_MAX);
      const detail = { session, counters: some.map(({ materialId, last }) => [materialId, last]) };
      parts.push(lockholmEvent(CLOSED, { account, region }, time, detail));
    }
  }
  return [...parts, lockholmEvent(CLOSED, home, time, { session, counters: [], closed: true })];
}

function ownerOf({ keyArn }: Counter): string {
  const arn = assertDefined(parseKmsArn(keyArn), 'key ARN');
  return `${arn.account} ${arn.region}`;
}

export type CounterEvent =
  | { readonly kind: 'opened'; readonly session: string; readonly lane: string }
  | {
      readonly kind: 'closed';
      readonly session: string;
      readonly counters: readonly (readonly [materialId: string, last: number])[];
      /** Whether this is the last of the session's closing events. */
      readonly closed: boolean;
    };

/** Parses an event that opens or closes a session. Returns undefined for any other event. */
export function counterEventOf(facts: EntryFacts): CounterEvent | undefined {
  if (facts.type !== 'LockholmEvent' || facts.source !== LOCKHOLM_SOURCE) return undefined;
  const { session, lane, counters, closed } = facts.additionalEventData ?? {};
  if (typeof session !== 'string') return undefined;
  if (facts.name === OPENED) return { kind: 'opened', session, lane: String(lane) };
  if (facts.name !== CLOSED || !Array.isArray(counters)) return undefined;
  const pairs = counters.map(([materialId, last]) => [String(materialId), Number(last)] as const);
  return { kind: 'closed', session, counters: pairs, closed: closed === true };
}
