/**
 * Resolves the name in a custody question to an API caller: an account, an OIDC issuer, a user or a role.
 * ../rate/find-actors.ts resolves all other names, such as `provider`.
 *
 * A caller is identified by its `origin`: an account ID, an issuer, or the ARN of a user or role. `viewer` is
 * the account of the tenant who asks, and is undefined for the operator.
 */

import { ANY_ACCOUNT, HIDDEN_ACCOUNT } from '@lockholm/custody-rules/names';
import { findNamedCaller, type NamedCaller } from '../../collect/access.ts';
import type { Sources } from '../../collect/index.ts';
import { isActorKind } from '../rate/find-actors.ts';

/**
 * Returns the caller that `who` names, or undefined if it is another kind of name. Rejects with SubjectError
 * if the user or role does not exist, because a misspelled name must not yield "No".
 */
export async function findCaller(sources: Sources, who: string): Promise<NamedCaller | undefined> {
  const { viewer } = sources;
  if (who === 'any account') return { origin: ANY_ACCOUNT };
  if (who === HIDDEN_ACCOUNT && viewer !== undefined) return { origin: who };
  if (isActorKind(who)) return undefined;
  return findNamedCaller(sources, who);
}
