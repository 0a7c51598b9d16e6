/** The texts with which the CLI and the web console present the result of ListAccess. */
import type { AccessEntry, ListAccessResponse } from './shapes/lockholm.ts';

export const howOf = ({ Through, Grant }: AccessEntry): string =>
  [...Through, ...(Grant ? ['by a grant'] : [])].join(', then ') || 'directly';

export const conditionsOf = ({ Conditions }: AccessEntry): string => Conditions.join('; ') || 'none';

/** Says why a list with `IsTruncated` is incomplete. */
export const truncationText = ({ UnexaminedAccounts }: ListAccessResponse): string =>
  UnexaminedAccounts
    ? `This answer is incomplete, because account ${UnexaminedAccounts.join(' and account ')} has more policies than can be analysed. The list assumes that its remaining users and roles are allowed everything.`
    : 'This list is incomplete, because the search reached its limit. For the whole list, ask the operator to run lockholm policy who-can.';

/** Describes a suspended connection key of a volume. `names` are the principals that have one. */
export const waitingKeyText = (names: string, canResume: boolean): string =>
  canResume
    ? `A connection key of ${names} is suspended. It works again if that access is restored.`
    : `A connection key of ${names} is suspended, and never works again, because its credential has ended. Its client can continue only with a new credential that has access.`;
