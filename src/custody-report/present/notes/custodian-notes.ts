/**
 * The custody report's notes on multi-party approval: what the custodians, who approve sensitive operations,
 * can prevent, and how their rules can be bypassed.
 */

import { quorumText, type Rules } from '@lockholm/audit-verifier/approvals/rules';
import { toIsoTime } from '@lockholm/custody-rules/basis';
import { joinWords, partyText } from '@lockholm/custody-rules/party-names';
import { isQuorum } from '@lockholm/custody-rules/server-vocabulary';
import { REVIEW_DAYS } from '@lockholm/platform/service/custodians/actions';
import type { ApprovalReview, Safeguards } from '../../evaluate/results.ts';
import { noticeDelayDays } from './caveats.ts';

/** The most IDs that a note lists. */
const LISTED = 3;

export function custodianNotes(safeguards: Safeguards): readonly string[] {
  const { approvals } = safeguards;
  const sealed = sealNotes(safeguards);
  if (approvals === undefined)
    return ['This server has no multi-party approval, so its staff need no approvals.', ...sealed];
  return [
    ...staffNotes(approvals),
    'Anyone who can read the seal, the credentials file or the server’s memory still needs no approval.',
    ...listing(
      'Staff may have kept access keys from before the custodians, so replace these',
      approvals.earlierAccessKeys,
    ),
    ...listing(
      approvals.isSealRotatedSince
        ? 'With a seal from before its rotation, a backup from before the custodians is a way around them, so destroy both'
        : 'With the seal, a backup from before the custodians is a way around them until `lockholm seal rotate`',
      approvals.earlierBackups,
    ),
    ...listing(
      'Legal orders that were approved',
      approvals.legalOrders.map(({ id, authority }) => `${id} by ${authority}`),
    ),
    noticeNote(approvals.rules),
    ...sealed,
    ...listing(`Actions without a review after ${REVIEW_DAYS} days`, approvals.unreviewedActions),
    ...listing('Actions that a reviewer found unjustified', approvals.unjustifiedActions),
  ];
}

function sealNotes({ sealRotated: rotated, heldSlots, hasTheft }: Safeguards): readonly string[] {
  const holders = new Set(
    heldSlots.map((slot) =>
      isQuorum(slot) ? 'a share of the seal' : 'a credential that unseals the server',
    ),
  );
  const slots =
    holders.size === 0
      ? []
      : [
          `Keys in use are in the server’s memory. The answers are based on the weakest way to unseal the server. They assume that all who ever held ${[...holders].join(' or ')} could act together.`,
        ];
  if (rotated === undefined) return slots;
  const oldKeys = hasTheft
    ? 'For the reported theft, the report lists each stolen key that is still in use.'
    : 'It still has the access keys and KMS keys of that time, unless they were replaced.';
  return [
    ...slots,
    `A copy of seal and data from before the rotation of ${toIsoTime(rotated)} cannot decrypt any later secret. ${oldKeys}`,
  ];
}

function listing(title: string, ids: readonly string[]): readonly string[] {
  const more = ids.length > LISTED ? [`${ids.length - LISTED} more`] : [];
  return ids.length === 0 ? [] : [`${title}: ${joinWords([...ids.slice(0, LISTED), ...more])}.`];
}

function staffNotes(approvals: ApprovalReview): readonly string[] {
  return [
    ...(approvals.hasConfinedStaff
      ? [`Staff who are confined to the command need ${coalitionText(approvals)}.`]
      : []),
    ...listing(
      'The custodians do not bind staff who can act as the server’s user',
      approvals.unconfinedStaff.map(partyText),
    ),
  ];
}

function coalitionText({ rules, weakest }: ApprovalReview): string {
  const { quorum, persons } = weakest;
  const { length } = rules.people;
  return quorum.counsel === undefined && rules.people.every(({ roles }) => roles.includes('custodian'))
    ? `${persons} of ${length} custodians together`
    : `${persons} of the ${length} people in the rules together: a requester and ${quorumText(quorum)}`;
}

function noticeNote(rules: Rules): string {
  const days = noticeDelayDays(rules);
  if (days > 0)
    return `Notice of a legal order can be delayed by ${days} days, so this report cannot say that nothing was disclosed.`;
  return rules.actions.disclose === undefined
    ? 'The rules allow no legal orders.'
    : 'Notice of a legal order cannot be delayed.';
}
