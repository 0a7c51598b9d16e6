/**
 * The operations with which a tenant oversees the custodians, the people who must approve sensitive operator
 * actions. They return the approval rules, the approved actions on the account, and the legal orders of which
 * the account has been notified. An action's `statement` is the description of it that the custodians signed.
 */

import type { ApprovedAction, Signed } from '@lockholm/audit-verifier/approvals/actions';
import { makePageToken, parsePageToken, takePage } from '@lockholm/base/aws/paging';
import type * as model from '@lockholm/base/aws/shapes/lockholm';
import { ServiceError } from '@lockholm/base/errors';
import { canonicalJson } from '@lockholm/base/text/canonical-json';
import { isReviewOverdue, listActions, needsReview } from '@lockholm/platform/service/custodians/actions';
import { type Notice, noticedOrders } from '@lockholm/platform/service/custodians/notices';
import { getRules } from '@lockholm/platform/service/custodians/rules';
import { noResource } from '@lockholm/platform/service/resolvers';
import { operation } from './operation.ts';

const PAGE = 50;
/** The number of earlier rule sets to return. This many fit in the first line of an exported audit log. */
const EARLIER_RULES = 32;
const reading = { on: noResource, accepts: 'all', readOnly: true, audit: [] } as const;

export const getCustodianRules = operation('GetCustodianRules', {
  ...reading,
  async run(_input, { account }, _, { rows }) {
    const record = await getRules(rows);
    if (record === undefined) return {};
    const { rules, hash, established, changed } = record;
    const EarlierRules = (await listActions(rows, account))
      .filter(({ statement }) => statement.operation === 'PutRules')
      .slice(-EARLIER_RULES - 1, -1)
      .map(({ statement }) => String(statement.input.Rules));
    return {
      Rules: JSON.stringify(rules),
      Hash: hash,
      Established: established,
      Changed: changed,
      EarlierRules,
    };
  },
});

export const listOperatorActions = operation('ListOperatorActions', {
  ...reading,
  async run(input, { account, time }, _, { rows }) {
    const { items, ...next } = pageOf(
      'actions',
      await listActions(rows, account),
      input,
      ({ statement }) => statement.id,
    );
    return { Actions: items.map((action) => shownAction(action, time)), ...next };
  },
});

export const listOrders = operation('ListOrders', {
  ...reading,
  async run(input, { account }, _, { rows }) {
    const { items, ...next } = pageOf('orders', await noticedOrders(rows, account), input, ({ id }) => id);
    return { Orders: items.map(shownOrder), ...next };
  },
});

/**
 * Returns one page of `all`. These records are never deleted, so a page token can name the last item of its
 * page.
 */
function pageOf<T>(
  listing: string,
  all: readonly T[],
  { NextToken, MaxResults = PAGE }: model.ListOrdersRequest,
  idOf: (item: T) => string,
) {
  const [after] = parsePageToken(listing, NextToken ?? '') ?? [];
  const start = all.findIndex((item) => idOf(item) === after) + 1;
  if (NextToken !== undefined && start === 0)
    throw new ServiceError(
      'InvalidNextTokenException',
      'The token does not belong to this list. Start again without it.',
    );
  const { items, next } = takePage(all.slice(start), MaxResults, (last) =>
    makePageToken(listing, idOf(last)),
  );
  return { items, ...(next !== undefined && { NextToken: next }) };
}

const shownSignature = ({ name, sshKey, signature }: Signed): model.Signature => ({
  Name: name,
  SshKey: sshKey,
  Signature: signature,
});

function shownAction(action: ApprovedAction, now: number): model.OperatorAction {
  const { statement, review } = action;
  const waiting = isReviewOverdue(action, now) ? 'overdue' : 'open';
  return {
    Id: statement.id,
    Time: action.time,
    Operation: statement.operation,
    Effects: statement.effects,
    Requester: statement.requester,
    Reason: statement.reason,
    Approvers: action.approvers,
    Statement: canonicalJson(statement),
    Signatures: action.signatures.map(shownSignature),
    ReviewStatus: review?.verdict ?? (needsReview(action) ? waiting : 'not needed'),
    ...(review && { Review: { By: shownSignature(review), Note: review.note, Time: review.time } }),
  };
}

const shownOrder = (order: Notice): model.Order => ({
  Id: order.id,
  Authority: order.authority,
  Jurisdiction: order.jurisdiction,
  Basis: order.basis,
  DocumentHash: order.documentHash,
  Scope: order.scope,
  Ciphertexts: order.ciphertexts,
  Approved: order.approved,
  Noticed: order.noticed,
});
