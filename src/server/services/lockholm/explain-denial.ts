import { timeInUuid } from '../../../base/crypto/random-uuid.ts';
import type { ParsedEvent } from '../../../verify/log/entry.ts';
import { explainDecision, matchPrinted, requestIdIn } from '../../platform/audit/decision-explanation.ts';
import { isVisibleRefusal } from '../../platform/audit/views/refusals.ts';
import { noResource } from '../../platform/service/resolvers.ts';
import { operation } from './operation.ts';

/**
 * Explains a denial from the account's audit log. An id leads directly to its event. Anything else is
 * searched for from the newest event backwards, one page in each call.
 */
export const explainDenial = operation('ExplainDenial', {
  on: (input, call, parts) => noResource(input, call, parts, 'sts:DecodeAuthorizationMessage'),
  accepts: 'all',
  readOnly: true,
  audit: ['Message'],
  async run({ Message = '', NextToken }, { account }, _, { refusals, search }) {
    const wanted = requestIdIn(Message);
    if (timeInUuid(wanted) !== undefined) return explained(await refusals.find(account, wanted));
    const isWanted = matchPrinted(wanted);
    let found: ParsedEvent | undefined;
    const page = await search.visit(account, { NextToken }, (event) => {
      if (isVisibleRefusal(event) && isWanted(event)) found = event;
      return found && 'full';
    });
    return found ? explained(found) : { NextToken: page.NextToken };
  },
});

const explained = (event: ParsedEvent | undefined) =>
  event ? { Explanation: JSON.stringify(explainDecision(event)) } : {};
