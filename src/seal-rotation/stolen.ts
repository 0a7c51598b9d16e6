/**
 * Records what else a stolen seal exposes besides database rows, such as automatically unlocked HSMs and the
 * local CA, before a rotation replaces that seal.
 */

import { type ClusterRecord, clusterTable, hsmBackupTable } from '@lockholm/cloudhsm';
import { accountTable } from '@lockholm/platform/auth/accounts';
import { getAuthorityKeyHash } from '@lockholm/platform/auth/stored-authority-row';
import { findSuspectClusters, recordStolenSealEnded } from '@lockholm/platform/auth/theft';
import type { Rows } from '@lockholm/platform/database/rows-contract';
import { scanAll, scanAllPastDamage } from '@lockholm/platform/database/scan-all';
import { hsmFamilies } from './rotation.ts';

/**
 * Adds the exposed HSM clusters and CA to the record of the compromise, if a compromise was reported.
 * `rotated` is the present time, in milliseconds since the epoch.
 */
export const endStolenSeal = (rows: Rows, rotated: number): Promise<void> =>
  recordStolenSealEnded(rows, async (theft) => {
    const clusters = await Array.fromAsync(scanAll(rows, clusterTable, ''), ({ value }) => value);
    const rowsOfAccounts = await Array.fromAsync(scanAllPastDamage(rows, accountTable, ''));
    // An account whose row is damaged counts as never secured.
    const accounts = rowsOfAccounts.map(({ id, value }) => value ?? { id, created: 0 });
    const authority = await getAuthorityKeyHash(rows);
    return {
      rotated,
      families: await hsmFamilies(rows),
      openedFamilies: await findAutoUnlockFamilies(rows, clusters),
      suspectClusters: findSuspectClusters(theft, accounts, clusters),
      ...(authority !== undefined && { authority }),
    };
  });

/**
 * Returns the families (HSM clusters and their clones) that this seal can unlock automatically. HSMs on
 * another machine are under that machine's seal.
 */
async function findAutoUnlockFamilies(
  rows: Rows,
  clusters: readonly ClusterRecord[],
): Promise<readonly string[]> {
  const all: readonly Pick<ClusterRecord, 'family' | 'start' | 'wasAutoUnlock' | 'elsewhere'>[] = [
    ...clusters,
    ...(await Array.fromAsync(scanAll(rows, hsmBackupTable, ''), ({ value }) => value)),
  ];
  return all.flatMap(({ family, start, wasAutoUnlock, elsewhere }) =>
    (start === 'automatic' || wasAutoUnlock) && elsewhere === undefined ? family : [],
  );
}
