/**
 * Finds a refused request by its request id or event id, so that an account's administrators can look up the
 * reason (STS API reference, "DecodeAuthorizationMessage").
 *
 * An id contains the time at which its request arrived. The search therefore reads only the account's first
 * entries from that time on, within limits that are the same for a recent, an old and a forged id.
 */

import { envelopeIncludes, type ParsedEvent, parseEvent } from '@lockholm/audit-verifier/log/entry';
import type { Refusal } from '@lockholm/base/aws/call';
import { timeInUuid } from '@lockholm/base/crypto/random-uuid';
import { accountInArn } from '@lockholm/base/ids';
import { FairQueue } from '@lockholm/base/scheduling/fair-queue';
import { yieldIfDue } from '@lockholm/base/scheduling/time-slice';
import { type AccountLog, isOwnerCopy } from '../contract.ts';
import { deniedObjectsOf } from '../decision-explanation.ts';
import { FAILS_IN_PART } from '../event-outcome.ts';

/** The limits of one search. Entries are stored in blocks of at most 1 MiB. */
const SEARCH_ENTRIES = 10_000;
const SEARCH_BLOCKS = 200;
/** A refusal is searched for only this long after its request arrived. */
export const REFUSAL_WINDOW_MS = 3_600_000;

/** The envelope of a call that failed, wholly or in part, contains one of these texts. */
const FAILURE_MARKS = ['"errorCode":', ...FAILS_IN_PART.map((name) => `"name":"${name}"`)];

interface TimedLog extends AccountLog {
  /** Returns an index before which all events are older than `time`. */
  indexBefore(time: number): Promise<number>;
}

export function searchRefusals(log: TimedLog): {
  /** Returns undefined unless the id belongs to a refusal whose reason the account may see. */
  find(account: string, id: string): Promise<ParsedEvent | undefined>;
} {
  const queue = new FairQueue(1);
  return {
    async find(account, id) {
      const since = timeInUuid(id);
      if (since === undefined) return undefined;
      await log.catchUp();
      return queue.run(account, () => findRefusal(failedCalls(log, account, since), id));
    },
  };
}

/** Yields the account's failed calls from the time `since` on, until the search reaches a limit. */
async function* failedCalls(log: TimedLog, account: string, since: number): AsyncGenerator<ParsedEvent> {
  const until = since + REFUSAL_WINDOW_MS;
  // `until` gives no index, because later times precede the event if the clock was set back.
  const [from, to] = [await log.indexBefore(since), log.size];
  let entries = 0;
  let blocks = 0;
  for await (const { entry } of log.search({ account, from, to, since, until, newestFirst: false })) {
    // A step without an entry reports progress, such as the end of a block.
    if (entry === undefined) blocks += 1;
    else entries += 1;
    if (blocks > SEARCH_BLOCKS || entries > SEARCH_ENTRIES) return;
    if (entry !== undefined && FAILURE_MARKS.some((mark) => envelopeIncludes(entry, mark)))
      yield parseEvent(entry);
    await yieldIfDue();
  }
}

/**
 * Returns the refusal that made the call with this id fail. If KMS refuses a call that S3 or EC2 makes for
 * the caller, the refusal is in an earlier event. The two events have the same error message, which names the
 * caller.
 */
async function findRefusal(calls: AsyncIterable<ParsedEvent>, id: string): Promise<ParsedEvent | undefined> {
  const byMessage = new Map<string | undefined, ParsedEvent>();
  for await (const call of calls) {
    const { envelope, body } = call;
    if (isOwnerCopy(envelope)) continue;
    if (envelope.requestId === id || envelope.id === id)
      return isVisibleRefusal(call) ? call : byMessage.get(body?.errorMessage);
    if (
      body?.errorMessage !== undefined &&
      body.userIdentity.invokedBy !== undefined &&
      isVisibleRefusal(call)
    )
      byMessage.set(body.errorMessage, call);
  }
  return undefined;
}

/** Whether an event is a refusal whose reason the event's account may see. */
function isVisibleRefusal({ envelope, body }: ParsedEvent): boolean {
  const decision = body?.decision;
  if (decision === undefined || !('missing' in decision)) return false;
  return !isOwnerCopy(envelope) && mayKnow(envelope.account, decision);
}

/** Like `isVisibleRefusal`, but includes the account's batches with denials whose reason is not recorded. */
export const isVisibleDenial = (event: ParsedEvent): boolean =>
  isVisibleRefusal(event) || (!isOwnerCopy(event.envelope) && deniedObjectsOf(event) !== undefined);

/**
 * Whether the reason for a refusal reveals nothing about another account. Callers must not learn whether
 * another account's key or role exists. A missing permission in the caller's own policies is safe to
 * disclose, because those are checked only after the resource policy has allowed the request.
 */
function mayKnow(account: string, { resource, missing }: Refusal): boolean {
  const owner = accountInArn(resource);
  return owner === '' || owner === account || OWN_KINDS.has(missing[0] ?? '');
}
/** The kinds of policy that belong to the caller. */
const OWN_KINDS: ReadonlySet<string> = new Set(['identity', 'boundary', 'session']);
