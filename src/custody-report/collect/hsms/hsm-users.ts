/**
 * Produces the custody report's facts (the input of its rules) about the users of an HSM cluster: its
 * administrators and crypto users, and the passwords and unlock code that they hold.
 */
import { enforced, withBasis } from '@lockholm/custody-rules/basis';
import type { Fact, PartyKind } from '@lockholm/custody-rules/facts';
import { administratorName, cryptoUserName, unlockName } from '@lockholm/custody-rules/names';
import type { People } from '@lockholm/custody-rules/people';
import type { HsmCluster } from '../../sources/index.ts';
import { tenantPartyFacts } from '../shared/party-facts.ts';
import { countedQuorum } from './hsm-quorum.ts';

export interface HsmUsers {
  /** Facts about the users and the secrets that they keep. */
  readonly facts: readonly Fact[];
  /** The people, companies and roles that can connect to the HSMs. */
  readonly parties: readonly string[];
  /**
   * The credentials that allow use of the key. The administrator's password is included, because an
   * administrator can reset a crypto user's password.
   */
  readonly credentials: readonly string[];
}

/**
 * Describes the users of a cluster. `isUsersKey` is true if a crypto user owns the key, even if it was later
 * imported elsewhere. It is false for the keys of a custom key store, which are never shared with crypto
 * users.
 */
export function hsmUsers(
  people: People,
  tenant: string,
  hsmCluster: HsmCluster,
  isUsersKey: boolean,
): HsmUsers {
  const { id: cluster } = hsmCluster;
  // If the report counts a quorum of administrators, only the tenant gets the unlock code. Such a quorum
  // requires that a separate person holds the code, and the tenant stands for that person.
  const holds = (party: string, secret: string) =>
    party === tenant || secret !== unlockName(cluster) || countedQuorum(hsmCluster) === undefined;
  const secretsByRole: readonly (readonly [PartyKind, ...string[]])[] = [
    ['hsm-administrator', unlockName(cluster), administratorName(cluster)],
    ['crypto-user', cryptoUserName(cluster)],
  ];
  return {
    facts: secretsByRole.flatMap(([kind, ...secrets]) => [
      ...tenantPartyFacts(people, kind),
      ...[tenant, ...people.of(kind)].flatMap((party) =>
        withBasis(
          enforced('the HSMs, which know their users', cluster),
          ...secrets
            .filter((secret) => holds(party, secret))
            .map((secret) => ({ fact: 'holder', party, secret }) as const),
        ),
      ),
    ]),
    parties: [tenant, ...secretsByRole.flatMap(([kind]) => people.of(kind))],
    credentials: [administratorName(cluster), ...(isUsersKey ? [cryptoUserName(cluster)] : [])],
  };
}
