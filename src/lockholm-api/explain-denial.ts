import type { ParsedEvent } from '@lockholm/audit-verifier/log/entry';
import type { ExplainDenialRequest } from '@lockholm/base/aws/shapes/lockholm';
import { timeInUuid } from '@lockholm/base/crypto/random-uuid';
import type { AccountId } from '@lockholm/base/ids';
import { explainDecision, matchPrinted, requestIdIn } from '@lockholm/platform/audit/decision-explanation';
import { isVisibleDenial, REFUSAL_WINDOW_MS } from '@lockholm/platform/audit/views/refusals';
import { noResource } from '@lockholm/platform/service/resolvers';
import { operation, type Parts } from './operation.ts';

export const explainDenial = operation('ExplainDenial', {
  on: (input, call, parts) => noResource(input, call, parts, 'sts:DecodeAuthorizationMessage'),
  accepts: 'all',
  readOnly: true,
  // A pasted error message can contain a secret, such as a presigned URL.
  audit: [],
  async run(input, { account, record }, _, parts) {
    const { event, NextToken } = await findDenial(parts, account, input);
    if (event === undefined) return { NextToken };
    record.additionalEventData = { explainedEventId: event.envelope.id };
    return { Explanation: JSON.stringify(explainDecision(event)) };
  },
});

/**
 * Searches one page of the account's audit log for a denial. Returns the event, or else a token if more pages
 * remain.
 *
 * An id usually leads directly to its event. That lookup misses if the request stayed open during many other
 * calls, or if the clock was set back, so the pages then cover the period after the id's time. Any other text
 * is searched for from the newest event backwards.
 */
export async function findDenial(
  { refusals, search }: Pick<Parts, 'refusals' | 'search'>,
  account: AccountId,
  { Message = '', NextToken }: ExplainDenialRequest,
): Promise<{ readonly event?: ParsedEvent; readonly NextToken?: string | undefined }> {
  const wanted = requestIdIn(Message);
  let event = NextToken === undefined ? await refusals.find(account, wanted) : undefined;
  if (event !== undefined) return { event };
  const StartTime = timeInUuid(wanted);
  const period =
    StartTime === undefined ? {} : { StartTime, EndTime: StartTime + REFUSAL_WINDOW_MS, OldestFirst: true };
  const isWanted = matchPrinted(wanted);
  const page = await search.visit(account, { ...period, NextToken, criteria: { Failed: true } }, (each) => {
    if (isVisibleDenial(each) && isWanted(each)) event = each;
    return event && 'full';
  });
  return event === undefined ? { NextToken: page.NextToken } : { event };
}
