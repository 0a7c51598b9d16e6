/**
 * Produces the facts (inputs of the custody rules) about who can use a key through the API. That is each
 * account in which the key policy or a grant allows some user or role.
 *
 * All credentials of an account are modelled as one secret, because its administrators can act as any of its
 * principals. A key that is disabled or pending deletion counts as usable, because an administrator can
 * re-enable it.
 */

import type { ClusterRecord } from '@lockholm/cloudhsm';
import { enforced, withBasis } from '@lockholm/custody-rules/basis';
import { type Fact, type Facts, type FactWithoutBasis, factsOfKind } from '@lockholm/custody-rules/facts';
import { API_PROCESS, COMMAND, credentialName, hsmName } from '@lockholm/custody-rules/names';
import type { People } from '@lockholm/custody-rules/people';
import { isPermanent, isToBeDeleted, isUsableMaterial } from '@lockholm/kms';
import type { Machine } from '../../sources/index.ts';
import type { ClusterWithMaterial } from '../shared/holdings.ts';
import { isPresent, type KeyHistory } from '../shared/key-history.ts';
import type { AccessPath } from './access-path.ts';

export interface AccountsWithAccess {
  /** Whether any principal in the key's own account could use it, or change its policy. */
  readonly own: boolean;
  /** The other callers with access: account IDs, `issuer HOST`, `*` for every account, or `anybody`. */
  readonly others: readonly string[];
  readonly paths: readonly AccessPath[];
}

/** The default if policies were not evaluated: every credential of the key's own account has access. */
export const EVERY_CREDENTIAL: AccountsWithAccess = { own: true, others: [], paths: [] };

/** Returns the key's state as the API reports it, or `Destroyed`. */
export function keyStateNow(key: KeyHistory, now: number, holdings: readonly ClusterWithMaterial[]): string {
  const { record } = key;
  if (record === undefined) return 'Destroyed';
  if (isToBeDeleted(record)) return record.state;
  if (key.externalStore !== undefined && key.externalStore.state !== 'CONNECTED') return 'Unavailable';
  if (key.materials.some(({ inHsm }) => inHsm !== undefined))
    return holdings.some(({ cluster }) => cluster.store?.isConnected === true) ? record.state : 'Unavailable';
  const whole = record.materials.filter(isPermanent).every((material) => isUsableMaterial(material, now));
  return whole ? record.state : 'PendingImport';
}

/** Describes an HSM cluster's state, and how many of its HSMs are unlocked. */
export function clusterState({ state, hsms }: ClusterRecord, { facts }: Facts): string {
  const processes = hsms.map(({ id }) => hsmName(id));
  const members = factsOfKind(facts, 'proc').filter(({ process }) => processes.includes(process));
  if (members.length === 0) return `${state}, no HSM`;
  const unlocked = members.filter((member) => member.state === 'run').length;
  return `${state}, ${unlocked} of ${members.length} HSMs unlocked`;
}

/**
 * Whether the key has usable material. `inHsms` is true if the key's custom key store is connected, or one
 * call can connect it.
 */
export function isUsable(key: KeyHistory, now: number, inHsms: boolean): boolean {
  const { record } = key;
  // A simulated key has no database record.
  if (key.isSupposed) return inHsms || key.materials.some(isPresent);
  if (key.name === undefined)
    return key.materials.some((each) => each.backend === 'volume' || isPresent(each));
  if (record === undefined) return false;
  if (key.materials.some(({ inHsm }) => inHsm !== undefined)) return inHsms;
  return (
    record.materials.some((material) => isUsableMaterial(material, now)) && key.materials.some(isPresent)
  );
}

/**
 * Returns the facts about which credentials the API process accepts for a key. An account without access keys
 * counts too, because staff can create an access key (`lockholm account create-access-key`).
 */
export function useFacts(
  { host }: Machine,
  people: People,
  key: KeyHistory,
  { own, others }: AccountsWithAccess,
): readonly Fact[] {
  const state = key.record?.state ?? 'Enabled';
  const after = state === 'Enabled' ? '' : `, once a call has ended its state ${state}`;
  const accepts = (credential: string): FactWithoutBasis => ({
    fact: 'accepts',
    process: API_PROCESS,
    credential,
    key: key.nameInFacts,
    for: 'use',
  });
  return [
    ...withBasis(
      enforced(`the API process, for users and roles that the key's policy or a grant allows${after}`, host),
      ...[...(own ? [key.account] : []), ...others].map((account) => accepts(credentialName(account))),
    ),
    // If no principal of the account can manage the key, staff can still reset its policy with the CLI.
    ...(own
      ? []
      : withBasis(
          enforced('the command, which resets the policy of a key that nobody can manage', host),
          ...people
            .of('staff')
            .map((party): FactWithoutBasis => ({ fact: 'holder', party, secret: COMMAND })),
          accepts(COMMAND),
        )),
  ];
}
