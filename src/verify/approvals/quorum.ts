import { ServiceError } from '../../base/errors.ts';
import {
  approvingRoles,
  type CoveredAction,
  coveredActions,
  type Person,
  type Quorum,
  type Rules,
} from './rules.ts';

export const refused = (reason: string): ServiceError => new ServiceError('ApprovalRefusedException', reason);

/** Throws ApprovalRefusedException if the action has no rule. */
export function quorumFor({ actions }: Rules, action: CoveredAction): Quorum {
  const quorum = actions[action];
  if (quorum !== undefined) return quorum;
  throw refused(`The rules have no entry "${action}", so no quorum may ${coveredActions[action]}.`);
}

export const mayApprove = ({ roles }: Person, quorum: Quorum): boolean =>
  approvingRoles.some((role) => quorum[role] !== undefined && roles.includes(role));

/**
 * Whether the people fill every place of the quorum, one place each. For two roles, this is Hall's condition.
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

/** Either suffices, because a change of the rules can rename a key or give a name a new key. */
export const isSamePerson = (a: Named, b: Named): boolean => a.name === b.name || a.sshKey === b.sshKey;
