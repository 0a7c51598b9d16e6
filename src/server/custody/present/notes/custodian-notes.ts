/**
 * The custody report's notes on multi-party approval: what the custodians, who approve sensitive operations,
 * can prevent, and how their rules can be bypassed.
 */

import { toIsoTime } from '../../../../custody/basis.ts';
import { joinWords, partyText } from '../../../../custody/party-names.ts';
import type { People } from '../../../../custody/people.ts';
import { quorumText, type Rules } from '../../../../verify/approvals/rules.ts';
import { scanAll } from '../../../platform/database/scan-all.ts';
import { isReviewOverdue, listActions, REVIEW_DAYS } from '../../../platform/service/custodians/actions.ts';
import { noticeTable } from '../../../platform/service/custodians/notices.ts';
import type { Collector, Sources } from '../../collect/index.ts';
import type { Machine } from '../../collect/state.ts';
import { backupExists, machinesOf, weakestQuorum } from '../../collect/state.ts';
import { noticeDelayDays } from './caveats.ts';

/** The most IDs that a note lists. */
const LISTED = 3;

export async function custodianNotes(
  { custodianContext: { custodians, people, credentials }, backups, machine, theft }: Collector,
  { rows, now, approvedActions = () => listActions(rows) }: Sources,
): Promise<readonly string[]> {
  const sealed = sealNotes(machine, theft !== undefined);
  if (custodians === undefined)
    return ['This server has no multi-party approval, so its staff need no approvals.', ...sealed];
  const isOlder = ({ created }: { readonly created: number }) => created <= custodians.established;
  const actions = await approvedActions();
  return [
    ...staffNotes(custodians.rules, people),
    'Anyone who can read the seal, the credentials file or the server’s memory still needs no approval.',
    ...listing(
      'Staff may have kept access keys from before the custodians, so replace these',
      credentials.filter(isOlder).map(({ accessKeyId }) => accessKeyId),
    ),
    ...listing(
      (machine.seal.rotated ?? 0) > custodians.established
        ? 'With a seal from before its rotation, a backup from before the custodians is a way around them, so destroy both'
        : 'With the seal, a backup from before the custodians is a way around them until `lockholm seal rotate`',
      backups
        .filter(backupExists)
        .filter(isOlder)
        .map(({ id }) => id),
    ),
    ...listing(
      'Legal orders that were approved',
      await Array.fromAsync(
        scanAll(rows, noticeTable, ''),
        ({ value }) => `${value.id} by ${value.authority}`,
      ),
    ),
    noticeNote(custodians.rules),
    ...sealed,
    ...listing(
      `Actions without a review after ${REVIEW_DAYS} days`,
      actions.filter((action) => isReviewOverdue(action, now())).map(({ statement }) => statement.id),
    ),
    ...listing(
      'Actions that a reviewer found unjustified',
      actions.filter(({ review }) => review?.verdict === 'unjustified').map(({ statement }) => statement.id),
    ),
  ];
}

function sealNotes(machine: Machine, hasTheft: boolean): readonly string[] {
  // The seals of different nodes can have different slots (ways to unseal), but they have the same root key.
  const seals = machinesOf(machine).map(({ seal }) => seal);
  const { rotated } = machine.seal;
  const slots = [
    ...listing(
      'The answers are based on the weakest slot of the seal, and keys in use are in the server’s memory. The holders of these slots, past or present, are assumed to act together',
      [...new Set(seals.flatMap(({ heldSlots = [] }) => heldSlots))],
    ),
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

function staffNotes(rules: Rules, people: People): readonly string[] {
  const staff = people.of('staff');
  const unconfined = staff.filter((party) => people.serversUser.includes(party));
  return [
    ...(unconfined.length < staff.length
      ? [`Staff who are confined to the command need ${coalitionText(rules)}.`]
      : []),
    ...listing(
      'The custodians do not bind staff who can act as the server’s user',
      unconfined.map(partyText),
    ),
  ];
}

function coalitionText(rules: Rules): string {
  const { quorum, persons } = weakestQuorum(rules);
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
