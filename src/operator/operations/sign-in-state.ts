/**
 * Checks for `lockholm doctor` whether the configured account (`sign-in-account`) still lets its users sign
 * in with SSO.
 */
import { providerName } from '@lockholm/base/aws/issuers';
import { ADMINISTRATOR_POLICY } from '@lockholm/base/aws/sign-in-trust';
import { yieldIfDue } from '@lockholm/base/scheduling/time-slice';
import { Directory } from '@lockholm/platform/auth/directory/directory';
import type { Rows } from '@lockholm/platform/database/rows-contract';
import { parsePolicy } from '@lockholm/policy/document';
import { admitsPeople } from '@lockholm/policy/sso-trust';
import type { AccessSettings } from '../parts.ts';

/**
 * The state of SSO. With `no-administrators`, users can assume roles, but none of those roles has the policy
 * AdministratorAccess.
 */
export type SignInState = 'off' | 'no-client' | 'no-role' | 'no-administrators' | 'on';

/** Checks the account's OIDC provider and roles. Rejects if a row cannot be read. */
export async function findSignInState(rows: Rows, settings: AccessSettings): Promise<SignInState> {
  const { signIn, signInClient, signInAccount, signInClaim: nameClaim } = settings;
  if (signIn === null || signInClient === null) return 'off';
  const directory = new Directory(rows);
  const provider = providerName(signIn);
  const found = await directory.find(signInAccount, 'oidc-provider', provider);
  if (found?.value.name !== provider || !found.value.clientIds.includes(signInClient)) return 'no-client';
  let state: SignInState = 'no-role';
  for await (const { value: role } of directory.list(signInAccount, 'role')) {
    await yieldIfDue();
    if (!admitsPeople(parsePolicy(role.trust, 'trust').statements, { provider, nameClaim })) continue;
    if (role.attached.includes(ADMINISTRATOR_POLICY)) return 'on';
    state = 'no-administrators';
  }
  return state;
}
