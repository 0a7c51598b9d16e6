/**
 * Stores the operator actions that have been approved by the *custodians*, the people who must jointly
 * approve sensitive operations. audit-verifier/approvals/actions.ts defines the actions. An action's database
 * row also prevents its approved request from being used again.
 */

import type { ApprovedAction } from '@lockholm/audit-verifier/approvals/actions';
import { DAY_MS } from '@lockholm/base/clock';
import type { AccountId } from '@lockholm/base/ids';
import type { Rows } from '../../database/rows-contract.ts';
import { scanAll } from '../../database/scan-all.ts';
import { defineTable } from '../../database/table.ts';

/**
 * Approved actions, keyed by the id of their *statement*, the request that the custodians signed. Rows are
 * never deleted.
 */
export const actionTable = defineTable<ApprovedAction>({
  name: 'approved-action',
  sinceSchema: 16,
  secret: 'none',
  backup: 'sync',
  isDeciding: true,
  onReset: 'keep',
  token: 'none',
  files: 'none',
  charges: 'none',
});

/** The number of days within which an approved action must be reviewed. */
export const REVIEW_DAYS = 30;

/**
 * Returns the approved actions, oldest first. With `account`, it returns only those that the account may see.
 */
export async function listActions(rows: Rows, account?: AccountId): Promise<readonly ApprovedAction[]> {
  const found: ApprovedAction[] = [];
  for await (const { value } of scanAll(rows, actionTable, ''))
    if (account === undefined || value.accounts === 'all' || value.accounts.includes(account))
      found.push(value);
  return found.sort((a, b) => a.time - b.time);
}

/**
 * Returns whether an action still needs a review. The action that sets the first approval rules needs no
 * review, because all custodians sign those rules. Its statement refers to no earlier rules.
 */
export const needsReview = ({ review, statement }: Pick<ApprovedAction, 'review' | 'statement'>): boolean =>
  review === undefined && statement.rules !== '';

export const isReviewOverdue = (action: ApprovedAction, now: number): boolean =>
  needsReview(action) && now - action.time > REVIEW_DAYS * DAY_MS;
