/** A "holding" is one key material in one HSM cluster. This file has its type, and what follows from it. */

import { kmsUserName } from '@lockholm/custody-rules/names';
import type { HsmCluster } from '../../sources/index.ts';
import type { KeyHistory, MaterialHistory } from './key-history.ts';

export interface ClusterWithMaterial {
  readonly key: KeyHistory;
  readonly material: MaterialHistory;
  readonly cluster: HsmCluster;
}

/** Whether the material is extractable, and was in an HSM whose exports may not all be on record. */
export const mayHaveUnknownExports = (
  holdings: readonly ClusterWithMaterial[],
  { id }: MaterialHistory,
): boolean =>
  holdings.some(
    ({ material, cluster }) => material.id === id && cluster.extractable && cluster.mayHaveUnknownExports,
  );

/** Returns the machines that the key's owner has added as its own ("claimed"). */
export const claimsOf = ({ key, cluster: { claimed = [] } }: ClusterWithMaterial) =>
  claimed.filter(({ account }) => account === key.account);

/**
 * Returns the name of the key store's password, if it is valid. It counts as valid after a disconnect, until
 * the HSMs have confirmed that they discarded it.
 */
export const kmsUser = ({ store }: HsmCluster): readonly string[] =>
  store === undefined || (!store.isConnected && store.passwordDiscarded) ? [] : [kmsUserName(store.id)];
