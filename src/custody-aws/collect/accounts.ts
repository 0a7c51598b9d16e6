/**
 * Signs in to several AWS accounts for the custody report, by assuming roles. If a role cannot be assumed,
 * the report lists its account as not examined.
 */

import { errorName } from '@lockholm/aws-clients/error-name';
import { type AwsConnection, connectToAws, type SignIn, SignInError } from './connection.ts';
import { type AwsAccount, Recording } from './recording.ts';
import { Scope } from './scope.ts';

/** An account with its connection. The connection is missing if the account's role could not be assumed. */
export type AccountEntry = Pick<AwsConnection, 'account'> & Partial<AwsConnection>;

export const ROLE_ARN = /^arn:([a-z-]+):iam::(\d{12}):role\/./;

/** Matches an account's ARN in AWS Organizations, and captures the organization's ID. */
const MEMBER_ARN = /^arn:[a-z-]+:organizations::\d{12}:account\/(o-[a-z0-9]+)\//;

/** No role can be assumed in an account that is in one of these states. */
const UNUSABLE = ['PENDING_ACTIVATION', 'SUSPENDED', 'CLOSED'];

/**
 * Assumes each role, and returns an entry for each account. `onNext` reports progress. `caller` is an
 * existing connection that is added to the result.
 *
 * @throws SignInError if no role can be assumed and there is no `caller`.
 */
export async function assumeRoles(
  signIn: Omit<SignIn, 'role'>,
  roles: readonly string[],
  onNext: (done: number, total: number) => void,
  caller?: AwsConnection,
): Promise<readonly AccountEntry[]> {
  const connections: AwsConnection[] = [];
  const refused = new Map<string, SignInError>();
  for (const [done, role] of roles.entries()) {
    onNext(done, roles.length);
    try {
      connections.push(await connectToAws({ ...signIn, role }));
    } catch (error) {
      if (!(error instanceof SignInError)) throw error;
      refused.set(role, error);
    }
  }
  if (caller) connections.push(caller);
  const [first] = connections;
  if (first === undefined) throw [...refused.values()][0];
  const refusals = [...refused].map(([role, { cause }]): AwsAccount => {
    const refusal = `assuming ${role} failed with ${errorName(cause)}`;
    return { ...first.account, id: ROLE_ARN.exec(role)?.[2] ?? '', refusal };
  });
  return [...connections, ...refusals.map((account) => ({ account }))];
}

/**
 * Assumes the role of this name in each account of the caller's organization. The management account often
 * lacks the role, so the caller's own account falls back on the caller's credentials. Rejects with
 * SignInError if the list of accounts is incomplete, because the report could then not list the accounts that
 * it omits.
 */
export async function enterOrganization(
  signIn: Omit<SignIn, 'role'>,
  roleName: string,
  onNext: (done: number, total: number) => void,
): Promise<readonly AccountEntry[]> {
  const caller = await connectToAws({ ...signIn, role: undefined });
  const { account } = caller;
  const recording = new Recording({ at: '', isDemo: false, accounts: [account] }, caller.send);
  const scope = new Scope(recording, [], account, account.home);
  const { output, error } = await scope.tryCall('organizations:ListAccounts', {});
  if (error)
    throw new SignInError(
      `Account ${account.id} cannot list its organization (${error}): use the management account or a delegated administrator, and allow organizations:ListAccounts.`,
    );
  const members = output?.Accounts ?? [];
  const roles = members
    .filter(({ State = '' }) => !UNUSABLE.includes(State))
    .map(({ Id }) => `arn:${account.partition}:iam::${Id}:role/${roleName}`);
  const entries = await assumeRoles(signIn, roles, onNext, caller);
  const organization = MEMBER_ARN.exec(members[0]?.Arn ?? '')?.[1];
  if (organization === undefined) return entries;
  return entries.map((entry) => ({ ...entry, account: { ...entry.account, organization } }));
}
