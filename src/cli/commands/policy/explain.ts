/**
 * `lockholm policy explain`: finds a request in the audit log, and shows the policy statements that decided
 * it.
 */

import { parseEvent } from '@lockholm/audit-verifier/log/entry';
import { type DecisionExplanation, reasonsOf } from '@lockholm/base/aws/decision-text';
import * as model from '@lockholm/base/aws/shapes/lockholm';
import { isOwnerCopy, type JournalEntry } from '@lockholm/platform/audit/contract';
import { explainDecision, matchPrinted, requestIdIn } from '@lockholm/platform/audit/decision-explanation';
import { hasFailed } from '@lockholm/platform/audit/event-outcome';
import { createFilter, LazyEvent } from '@lockholm/platform/audit/search/filter';
import type { Command } from 'commander';
import { ApiClient } from '../../client/api-client.ts';
import { addProfileOptions } from '../../client/api-profile.ts';
import { actsAsTenant } from '../../client/custody-connection.ts';
import { addServerOptions } from '../../program/program.ts';
import { Failure } from '../../terminal/failure.ts';
import { printJson, printLines } from '../../terminal/output.ts';
import { progressLine } from '../../terminal/progress.ts';
import { SearchableLog } from '../audit/journal.ts';
import { addJournalAdvice } from '../audit/tail.ts';

export function registerExplain(policy: Command): void {
  const command = policy
    .command('explain')
    .summary('Explain why a request was allowed or denied')
    .description(
      'Explain why a request was allowed or denied. The output shows the deciding statement, or the permission that was missing. With a profile, this explains only your own account’s denied requests, and needs the permission sts:DecodeAuthorizationMessage.',
    )
    .argument(
      '[request]',
      'a request ID, an event ID, the caller as user/NAME or role/NAME, or all or part of the error message in quotes (default: the last denied request)',
    );
  addServerOptions(addProfileOptions(command)).action(async (request, options) => {
    await addJournalAdvice(async () => {
      const found = (await actsAsTenant(options))
        ? await findDenial(await ApiClient.open(options), request)
        : await findRequest(options.data, request);
      if (options.json) printJson(found);
      else printLines([...headOf(found), ...reasonsOf(found)]);
    });
  });
}

/**
 * Explains the request with this id, or else the last denied request that matches. Rejects with a Failure if
 * the audit log has no such request.
 */
async function findRequest(data: string, request = ''): Promise<DecisionExplanation> {
  const wanted = requestIdIn(request);
  const isWanted = matchPrinted(wanted);
  const matches = (entry: JournalEntry): boolean => {
    const event = new LazyEvent(entry);
    const { envelope } = event;
    // A cross-account request is logged twice. Use the event in the caller's account.
    if (isOwnerCopy(envelope)) return false;
    if (envelope.id === wanted || envelope.requestId === wanted) return true;
    if (!hasFailed(event) || !isWanted(event)) return false;
    const { Outcome, DeniedObjects } = explainDecision(event);
    return Outcome === 'refused' || DeniedObjects !== undefined;
  };
  // Only an id can name a request that succeeded.
  const { terms } = createFilter(wanted === '' ? { Failed: true } : {});
  const [entry] = await (await SearchableLog.open(data)).findLast({ terms, matches }, 1);
  if (entry !== undefined) return explainDecision(parseEvent(entry));
  throw new Failure(
    wanted === '' ? 'No request was refused.' : `The audit log has no event and no request ${wanted}.`,
  );
}

/** Like `findRequest`, for the denials that the profile's account may see. */
async function findDenial(api: ApiClient, request: string | undefined): Promise<DecisionExplanation> {
  const progress = progressLine();
  try {
    let page: model.ExplainDenialResponse = {};
    let pages = 0;
    do {
      page = await api.call(model, 'ExplainDenial', { Message: request, NextToken: page.NextToken });
      if (page.Explanation !== undefined) return JSON.parse(page.Explanation);
      progress.show(`Searched ${++pages} pages of the audit log`);
    } while (page.NextToken !== undefined);
  } finally {
    progress.end();
  }
  throw new Failure(
    `Your account's audit log has no ${request === undefined ? '' : 'such '}request that a policy denied.\n` +
      "A denial by another account's key or role is not shown: ask that account to check its policy. " +
      'To see a request that was allowed, or that failed for another reason: lockholm audit show ID',
  );
}

/**
 * Returns the heading. A refused request's error is omitted, because the reasons that follow are more
 * precise.
 */
const headOf = ({ Time, Event, Principal, RequestId, Outcome, Error: error }: DecisionExplanation) => [
  `${Time}  ${Event} by ${Principal ?? '(erased)'}, request ${RequestId}`,
  ...(error === undefined || Outcome === 'refused' ? [] : [error]),
  '',
];
