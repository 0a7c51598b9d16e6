/** Defines an opening, which is a means of access for a principal outside the examined accounts. */
import { Permissions, type Rule } from './permissions.ts';
import type { Scope } from './scope.ts';

/** A means of access for a principal outside the examined accounts. */
export interface Opening {
  /** Whether the access is not limited to fixed callers or networks. */
  readonly isPublic: boolean;
  /** A phrase such as `everybody` or `account 111122223333`. */
  readonly to: string;
  /** A phrase such as `its policy`. */
  readonly by: string;
  /** Set if the access is conditional. It is a phrase such as `depending on aws:SourceIp`. */
  readonly doubt?: string;
  /**
   * Set if the opening stands for a policy statement that could not be parsed, which may or may not be
   * public.
   */
  readonly isUnparsed?: true;
  /** Set if an AWS service makes the calls. S3 Block Public Access never stops such calls. */
  readonly isThroughService?: true;
  /**
   * The OIDC issuer of an EKS cluster. If the cluster is in an examined account, the access is not external.
   */
  readonly clusterIssuer?: string;
  /** The principal's permissions. They are absent for an ACL or a shared snapshot, which `by` describes. */
  readonly permissions?: Permissions;
}

export const toEverybody = (by: string, doubt?: string): Opening => ({
  isPublic: true,
  to: 'everybody',
  by,
  ...(doubt && { doubt }),
});
export const toParty = (to: string, by: string, doubt?: string): Opening => ({
  isPublic: false,
  to,
  by,
  ...(doubt && { doubt }),
});

/** Returns an opening for each account that is outside the report. `names` are account IDs or ARNs. */
export const toAccounts = (
  scope: Scope,
  names: readonly (string | undefined)[],
  by: string,
  doubt?: string,
): readonly Opening[] =>
  otherAccounts(scope, names).map((account) => toParty(`account ${account}`, by, doubt));

/** Returns a function that adds the principal's permissions to an opening. */
export const permitting =
  (read: () => readonly Rule[]) =>
  (opening: Opening): Opening => ({ ...opening, permissions: new Permissions(read) });

/**
 * Returns the openings of a snapshot that is shared with these accounts. The value `all` means the public.
 */
export const bySharing = (scope: Scope, accounts: readonly (string | undefined)[]): readonly Opening[] => [
  ...(accounts.includes('all') ? [toEverybody('sharing')] : []),
  ...toAccounts(scope, accounts, 'sharing'),
];

/** Returns the account of an account ID or an ARN. */
export const accountIn = (name: string): string | undefined =>
  /^(?:arn:[^:$]*:[^:$]*:[^:$]*:)?(\d{12})(?::|$)/.exec(name)?.[1];

/** Returns the accounts of these names that are outside the report, each once. */
export const otherAccounts = (scope: Scope, names: readonly (string | undefined)[]): readonly string[] =>
  [...new Set(names.flatMap((name = '') => accountIn(name) ?? []))].filter(
    (account) => !scope.isOwn(account),
  );

/** The `by` of an opening that a policy gives. */
export const BY_POLICY = 'its policy';
