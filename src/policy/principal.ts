/**
 * Matches the Principal or NotPrincipal element of a statement against the caller of a request.
 *
 * Source: IAM user guide, "Principal", "NotPrincipal" and "Policy evaluation logic", step 3.
 */
import type { AccountId } from '@lockholm/base/ids';
import type { Principals } from './document.ts';

/** A caller, as a Principal element sees it. Names are in the form that `principalName` returns. */
export interface PolicyPrincipal {
  /** The account that the caller belongs to. Services and anonymous callers have no account. */
  readonly account: AccountId | undefined;
  readonly isRoot: boolean;
  /**
   * The names of the caller itself, such as the ARN and unique id of a user, or the name of a role session or
   * service.
   */
  readonly names: readonly string[];
  /** For a session, the names of the role or user that it was created from. */
  readonly source: readonly string[];
}

/**
 * How closely a statement matches the caller. Within one account, a `caller` match needs none of the caller's
 * own policies. A `source` match is limited by boundary and session policies. An `account` match delegates
 * the decision to the account's identity-based policies.
 */
export type PrincipalMatch = 'caller' | 'source' | 'account';

/** Returns how closely a statement matches the caller, or undefined if it does not match. */
export type PrincipalMatcher = (
  principal: PolicyPrincipal,
  hasBoundary: boolean,
) => PrincipalMatch | undefined;

const ANYONE = 'AWS:*';
const ROOT_NAME = /^AWS:([0-9]{12}):root$/;

/**
 * Extracts the account, type and name from a principal's ARN. Partition and service are ignored when
 * principals are compared. The path is ignored too, because session ARNs have no path.
 */
const ARN = /^arn:[^:]*:(?:iam|sts)::([0-9]{12}):(?:((?:user|role)\/)(?:.*\/)?)?([^/].*)$/s;

/** Returns the canonical form of a principal's name, in which statements and callers are compared. */
export function principalName(kind: string, name: string): string {
  if (kind !== 'AWS') return `${kind}:${name}`;
  if (/^[0-9]{12}$/.test(name)) return `AWS:${name}:root`;
  const [, account, type = '', rest] = ARN.exec(name) ?? [];
  return account === undefined ? `AWS:${name}` : `AWS:${account}:${type}${rest}`;
}

/**
 * Compiles Principal or NotPrincipal. A Deny with NotPrincipal always applies to callers that have a
 * permissions boundary.
 */
export function compilePrincipals({ not, values }: Principals, effect: 'Allow' | 'Deny'): PrincipalMatcher {
  const listed = new Set(values.map(({ kind, name }) => principalName(kind, name)));
  const anyone = listed.has(ANYONE);
  const accounts = new Set([...listed].map((name) => ROOT_NAME.exec(name)?.[1]));
  const lists = (names: readonly string[]): boolean => {
    for (const name of names) if (listed.has(name)) return true;
    return false;
  };
  const listsAccount = ({ account }: PolicyPrincipal): boolean =>
    account !== undefined && accounts.has(account);
  const match = (principal: PolicyPrincipal): PrincipalMatch | undefined => {
    if (anyone || lists(principal.names)) return 'caller';
    if (lists(principal.source)) return 'source';
    return listsAccount(principal) ? 'account' : undefined;
  };
  if (!not) return match;
  if (effect === 'Allow') return (principal) => (match(principal) === undefined ? 'caller' : undefined);
  // NotPrincipal exempts a caller from a Deny only if it lists the caller, its role and its account.
  const isExcepted = (principal: PolicyPrincipal): boolean =>
    anyone ||
    (lists(principal.names) &&
      (principal.source.length === 0 || lists(principal.source)) &&
      (principal.account === undefined || listsAccount(principal)));
  return (principal, hasBoundary) => (!hasBoundary && isExcepted(principal) ? undefined : 'caller');
}
