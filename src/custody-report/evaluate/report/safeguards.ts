/**
 * Reviews the server's safeguards against its own staff, for the notes of the custody report: the seal, and
 * multi-party approval by custodians.
 */

import type { Rules } from '@lockholm/audit-verifier/approvals/rules';
import { scanAll } from '@lockholm/platform/database/scan-all';
import { isReviewOverdue, listActions } from '@lockholm/platform/service/custodians/actions';
import { noticeTable } from '@lockholm/platform/service/custodians/notices';
import type { Collector, Sources } from '../../collect/index.ts';
import { backupExists, machinesOf, weakestQuorum } from '../../collect/state.ts';

export interface Safeguards {
  /** When the seal was last rotated, in milliseconds since the epoch. */
  readonly sealRotated: number | undefined;
  /** The slots of the seal (ways to unseal) that have or had holders. */
  readonly heldSlots: readonly string[];
  readonly hasTheft: boolean;
  /** Undefined if the server has no custodians. */
  readonly approvals: ApprovalReview | undefined;
}

/** What the custodians can prevent, and the ways around them. The lists have names or IDs. */
export interface ApprovalReview {
  readonly rules: Rules;
  /** The smallest quorum for any action that could lead to content. */
  readonly weakest: ReturnType<typeof weakestQuorum>;
  readonly hasConfinedStaff: boolean;
  /** The staff who can act as the server's user. */
  readonly unconfinedStaff: readonly string[];
  /** The access keys and backups from before the custodians, and whether the seal was rotated since. */
  readonly earlierAccessKeys: readonly string[];
  readonly earlierBackups: readonly string[];
  readonly isSealRotatedSince: boolean;
  readonly legalOrders: readonly { readonly id: string; readonly authority: string }[];
  readonly unreviewedActions: readonly string[];
  readonly unjustifiedActions: readonly string[];
}

export async function reviewSafeguards(collector: Collector, sources: Sources): Promise<Safeguards> {
  const { machine, theft } = collector;
  // The seals of different nodes can have different slots, but they have the same root key.
  const slots = machinesOf(machine).flatMap(({ seal }) => seal.heldSlots ?? []);
  return {
    sealRotated: machine.seal.rotated,
    heldSlots: [...new Set(slots)],
    hasTheft: theft !== undefined,
    approvals: await reviewApprovals(collector, sources),
  };
}

async function reviewApprovals(
  { custodianContext: { custodians, people, credentials }, backups, machine }: Collector,
  { rows, now, approvedActions = () => listActions(rows) }: Sources,
): Promise<ApprovalReview | undefined> {
  if (custodians === undefined) return undefined;
  const { rules, established } = custodians;
  const isEarlier = ({ created }: { readonly created: number }) => created <= established;
  const actions = await approvedActions();
  const staff = people.of('staff');
  const unconfinedStaff = staff.filter((party) => people.serversUser.includes(party));
  return {
    rules,
    weakest: weakestQuorum(rules),
    hasConfinedStaff: unconfinedStaff.length < staff.length,
    unconfinedStaff,
    earlierAccessKeys: credentials.filter(isEarlier).map(({ accessKeyId }) => accessKeyId),
    earlierBackups: backups
      .filter(backupExists)
      .filter(isEarlier)
      .map(({ id }) => id),
    isSealRotatedSince: (machine.seal.rotated ?? 0) > established,
    legalOrders: await Array.fromAsync(scanAll(rows, noticeTable, ''), ({ value: { id, authority } }) => ({
      id,
      authority,
    })),
    unreviewedActions: actions
      .filter((action) => isReviewOverdue(action, now()))
      .map(({ statement }) => statement.id),
    unjustifiedActions: actions
      .filter(({ review }) => review?.verdict === 'unjustified')
      .map(({ statement }) => statement.id),
  };
}
