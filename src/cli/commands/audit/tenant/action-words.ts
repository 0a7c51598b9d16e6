/**
 * Describes the operator's actions that a tenant's `lockholm audit verify` found since its last run. All text
 * comes from the server, which may be hostile.
 */

import type { Verified } from '@lockholm/audit-verifier/tenant/check';
import type { OperatorAction } from '@lockholm/audit-verifier/tenant/operator-actions';
import type { JsonObject } from '@lockholm/base/text/json';
import { unpadded } from '@lockholm/base/text/printable';

const DETAILS_MAX = 1000;

/** Advice for the tenant, by action name. Actions without advice are printed too. */
const RESPONSES = new Map<string, (input: JsonObject) => string | undefined>([
  [
    'AnnounceRootRecipient',
    () =>
      'If you did not ask for this, object now with your own recipient: lockholm account recipient age1... --profile PROFILE. ' +
      'If you have none, get one with: lockholm login --new-key',
  ],
  ['RotateSeal', ({ stolen, Stolen }) => ((stolen ?? Stolen) ? AFTER_THEFT : undefined)],
]);

const AFTER_THEFT =
  'The seal and the data were stolen, and your access keys and KMS keys with them. Run now: lockholm account secure --profile PROFILE';

const RULES_CHANGED =
  'The custodians’ rules are not those of your last check. Read them: lockholm audit operator';

/** Returns lines that are safe to print, or none if the operator has done nothing. */
export function actionLines({ actions, unlistedActions, hasNewRules, saved }: Verified): readonly string[] {
  // A listed PutRules action already reports that the rules for multi-party approval have changed.
  const isExplained = actions.some(({ name }) => name === 'PutRules');
  const lines = [
    ...actions.flatMap((action) => [
      unpadded(`${action.time} ${action.name}`),
      ...describe(action).map((line) => `  ${unpadded(line)}`),
    ]),
    ...Object.entries(unlistedActions).map(([name, count]) =>
      unpadded(
        `${count} more of ${name}. To see all events, run this check with --events and without --new.`,
      ),
    ),
    ...(hasNewRules && !isExplained ? [RULES_CHANGED] : []),
  ];
  return lines.length === 0
    ? []
    : [`Actions of the operator that concern account ${saved.account}:`, ...lines];
}

function describe({ name, resources, details, approval, review }: OperatorAction): readonly string[] {
  const response = RESPONSES.get(name)?.(approval?.statement.input ?? details) ?? [];
  if (approval) {
    const { operation, effects, requester, reason } = approval.statement;
    const finding = review ? [`${review.name} found ${operation} ${review.verdict}: ${review.note}`] : [];
    // For a review, print only the finding. The reviewed action has its own event.
    if (review && name === 'ReviewAction') return finding;
    const approvers = [approval.approvers].flat().join(', ');
    return [
      effects,
      `Requested by ${requester}: ${reason}`,
      `Approved by ${approvers}`,
      finding,
      response,
    ].flat();
  }
  const facts = [
    ...[resources].flat().map(String),
    ...Object.entries(details).map(([member, value]) => `${member}: ${JSON.stringify(value)}`),
  ].join(', ');
  const shortened = facts.length > DETAILS_MAX ? `${facts.slice(0, DETAILS_MAX)}...` : facts;
  return [shortened || [], response].flat();
}
