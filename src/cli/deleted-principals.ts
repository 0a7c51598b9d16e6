/**
 * A policy shows a deleted user or role by its unique id, and cannot be saved with it. Commands that edit a
 * policy therefore drop these ids. No caller has them, so that changes no decision.
 */
import { isUniqueId } from '../base/ids.ts';

type Principal = '*' | { readonly AWS?: string | readonly string[] };
export interface WithPrincipals {
  readonly Principal?: Principal;
  readonly NotPrincipal?: Principal;
}

/** Returns the statements without deleted principals, and without those that then apply to no caller. */
export const withoutDeletedPrincipals = <Statement extends WithPrincipals>(
  statements: readonly Statement[],
): Statement[] =>
  statements.flatMap((statement) => {
    const element = statement.Principal === undefined ? 'NotPrincipal' : 'Principal';
    const principal = statement[element];
    if (typeof principal !== 'object') return [statement];
    const { AWS = [], ...others } = principal;
    if (![AWS].flat().some(isUniqueId)) return [statement];
    const live = [AWS].flat().filter((name) => !isUniqueId(name));
    const left = live.length === 0 ? others : { ...others, AWS: live };
    if (Object.keys(left).length > 0) return [{ ...statement, [element]: left }];
    return element === 'Principal' ? [] : [{ ...statement, NotPrincipal: undefined, Principal: '*' }];
  });
