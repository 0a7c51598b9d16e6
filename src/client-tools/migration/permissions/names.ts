/**
 * Translates the ARNs, account ids and principals in policies and grants from the source of a migration to
 * the destination.
 */
import { matchesPattern } from '../../selectors.ts';
import type { Note } from '../problems.ts';

export interface Translation {
  /** The source's account. It is undefined for a store without accounts. */
  readonly fromAccount: string | undefined;
  readonly toAccount: string;
  /** The other accounts that have the same owner on both sides. */
  readonly keptAccounts: readonly string[];
  /** The source's ARNs of the users, roles and providers that exist at the destination after the run. */
  readonly principals: ReadonlySet<string>;
  /** The source's ARNs of its users and roles, by unique id. */
  readonly uniqueIds: ReadonlyMap<string, string>;
  /** The ARNs of the copies of AWS managed policies, by the ARN of the original. */
  readonly copies: ReadonlyMap<string, string>;
  /** The ARNs of the copies that earlier runs made of other AWS managed policies. */
  readonly earlierCopies: readonly string[];
  readonly note: Note;
}

type Accounts = Pick<Translation, 'fromAccount' | 'toAccount' | 'copies'>;

/**
 * Returns the destination's form of an ARN or account id, and any other text unchanged. Only the partition
 * and account fields of an ARN change, because a bucket's name often contains the account id too.
 */
export function rename(text: string, { fromAccount, toAccount, copies }: Accounts): string {
  if (text === fromAccount) return toAccount;
  const fields = text.split(':');
  if (fields[0] !== 'arn' || fields.length < 6) return text;
  if (/^aws[a-z-]*$/.test(fields[1] ?? '')) fields[1] = 'aws';
  if (fields[4] === fromAccount) fields[4] = toAccount;
  // Remove the trailing slash of an OIDC provider. AWS keeps it for an issuer such as Entra ID's, but
  // Lockholm does not.
  const arn = fields.join(':');
  return copies.get(text) ?? (fields[5]?.startsWith('oidc-provider/') ? arn.replace(/\/$/, '') : arn);
}

/**
 * Returns the ARNs to add to a restriction that names AWS managed policies by a pattern. The migration copies
 * those policies under new ARNs, which the restriction must cover too. If the pattern matches all AWS
 * managed policies, the result is one wildcard, because a policy's size is limited.
 */
export function findCopiesMatching(pattern: string, accounts: Accounts): readonly string[] {
  return [...accounts.copies].flatMap(([original, copy]) => {
    if (!mayMatch(pattern, original) || matchesPattern(rename(pattern, accounts), copy)) return [];
    const matchesAll = pattern.endsWith('*') && matchesPattern(pattern, original.replace(/\/.*/, '/'));
    return matchesAll ? `${copy.slice(0, copy.lastIndexOf('/'))}/*` : copy;
  });
}

/** Returns whether a policy's pattern may match an ARN. A `?` or a variable is treated as `*`. */
export const mayMatch = (pattern: string, arn: string): boolean =>
  matchesPattern(pattern.replace(/\?|\$\{[^${}]*\}/g, '*'), arn);

const accountIn = (name: string): string | undefined => {
  const account = name.startsWith('arn:') ? name.split(':')[4] : name;
  return account !== undefined && /^\d{12}$/.test(account) ? account : undefined;
};

/**
 * Returns the account id in a name, unless it is the source's account or one of `keptAccounts`. At the
 * destination, such a foreign ID could belong to an unrelated tenant.
 */
export function otherAccountIn(name: string, { fromAccount, keptAccounts }: Translation): string | undefined {
  const account = accountIn(name);
  return account === undefined || account === fromAccount || keptAccounts.includes(account)
    ? undefined
    : account;
}

/**
 * Returns whether a principal is valid at the destination. A user or role of another account is valid only if
 * that account is in `keptAccounts`. For another account's root user and federated users it returns true, so
 * callers must also check `otherAccountIn`.
 */
export function canExist(kind: string, name: string, translation: Translation): boolean {
  if (name === '*' || kind === 'Service') return true;
  if (kind === 'Federated') return !name.startsWith('arn:') || translation.principals.has(name);
  const account = accountIn(name);
  if (kind !== 'AWS' || account === undefined) return false;
  const [type, role] = name.split(':').slice(5).join(':').split('/');
  if (name === account || type === 'root' || type === 'federated-user') return true;
  if (account !== translation.fromAccount) return translation.keptAccounts.includes(account);
  if (type !== 'assumed-role') return translation.principals.has(name);
  return translation.principals.values().some((arn) => arn.includes(':role/') && arn.endsWith(`/${role}`));
}
