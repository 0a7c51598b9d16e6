/**
 * Finds the HSM backups that may contain a key material, and the other accounts that they were shared with,
 * for the custody report. A "family" is an HSM cluster together with all clusters that descend from it
 * through backups.
 */
import type { BackupRecord, ClusterRecord } from '@lockholm/cloudhsm';
import type { HsmMaterialName, HsmSharing } from './hsm-facts.ts';

/**
 * Whether a backup may have the material. The time of completion decides, because a backup's file is written
 * after its database row, and much later if no HSM is active.
 */
export const mayHold = ({ created, content }: BackupRecord, { made = 0, erased }: HsmMaterialName): boolean =>
  content?.keys !== 0 &&
  (content?.completed ?? created) >= made &&
  (erased === undefined || created <= erased);

/**
 * Returns the accounts that are linked to the family by shared backups. `holders` are the clusters that may
 * have the material. It uses only the records of the cluster's own account, because a tenant's report cannot
 * read those of other accounts.
 */
export function sharingOf(
  { family, account }: ClusterRecord,
  all: readonly ClusterRecord[],
  holders: readonly ClusterRecord[],
  backups: readonly BackupRecord[],
  material: HsmMaterialName,
): readonly HsmSharing[] {
  const origins = all.flatMap(({ sourceAccount, sourceBackupId: backupId = '', ...each }): HsmSharing[] => {
    if (sourceAccount === undefined || each.family !== family || each.account !== account) return [];
    const isNewer = material.storeId !== undefined && (material.made ?? 0) > each.created;
    return [{ account: sourceAccount, backupId, role: isNewer ? 'founder' : 'source' }];
  });
  const related = backups.filter((backup) => backup.family === family && backup.account === account);
  const holds = (backup: BackupRecord) =>
    holders.some(({ id }) => id === backup.clusterId) && mayHold(backup, material);
  // An account that restored any backup of the family has its cluster key and unlock code, which also protect
  // later keys.
  const earlier = related
    .filter((backup) => !holds(backup))
    .flatMap(({ id: backupId, restoredBy = [] }) =>
      restoredBy.map((each) => ({ account: each, backupId, role: 'restored earlier' }) as const),
    );
  const recipients = related
    .filter(holds)
    .flatMap(({ id: backupId, state, policy, restoredBy = [] }): HsmSharing[] => [
      ...restoredBy.map((each) => ({ account: each, backupId, role: 'restored' }) as const),
      ...(state === 'DELETED' ? [] : (policy?.accounts ?? [])).map(
        (each) => ({ account: each, backupId, role: 'may restore' }) as const,
      ),
    ]);
  return [...origins, ...recipients, ...earlier];
}
