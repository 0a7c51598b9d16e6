/**
 * Helpers for deciding whether a set of approvers meets a quorum: the number of approvals from each role that
 * an operator's sensitive action needs under the approval rules.
 */
import { ServiceError } from '@lockholm/base/errors';
import {
  approvingRoles,
  type CoveredAction,
  coveredActions,
  type Person,
  type Quorum,
  type Rules,
} from './rules.ts';

export const refused = (reason: string): ServiceError => new ServiceError('ApprovalRefusedException', reason);

/** Returns the quorum for a kind of action. Throws ApprovalRefusedException if the action has no rule. */
export function quorumFor({ actions }: Rules, action: CoveredAction): Quorum {
  const quorum = actions[action];
  if (quorum !== undefined) return quorum;
  throw refused(`The rules have no entry "${action}", so no quorum may ${coveredActions[action]}.`);
}

/** Whether the person has one of the roles that the quorum names. */
export const mayApprove = ({ roles }: Person, quorum: Quorum): boolean =>
  approvingRoles.some((role) => quorum[role] !== undefined && roles.includes(role));

/**
 * Whether the people can fill every place in the quorum, with each person filling only one. For two roles,
 * the counts below are the condition of Hall's marriage theorem.
 */
export function meetsQuorum(people: readonly Person[], quorum: Quorum): boolean {
  const places = approvingRoles.reduce((sum, role) => sum + (quorum[role] ?? 0), 0);
  return (
    people.filter((person) => mayApprove(person, quorum)).length >= places &&
    approvingRoles.every(
      (role) => people.filter(({ roles }) => roles.includes(role)).length >= (quorum[role] ?? 0),
    )
  );
}

type Named = Pick<Person, 'name' | 'sshKey'>;

/**
 * Whether two entries are the same person. A match of either name or key suffices, because a change of the
 * rules can rename a key's owner, or give a person a new key.
 */
export const isSamePerson = (a: Named, b: Named): boolean => a.name === b.name || a.sshKey === b.sshKey;
