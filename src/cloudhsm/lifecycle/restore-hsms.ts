/**
 * Replaces the HSMs of a cluster that has lost all its files. The first new HSM is restored from a backup,
 * and the others join it.
 */

import type { RowsChange } from '@lockholm/platform/database/rows-contract';
import { joinChanges } from '@lockholm/platform/database/table';
import type { CloudHsm } from '../dependencies.ts';
import type { BackupRecord } from '../model/backup.ts';
import {
  ageInHours,
  type HsmRecord,
  hsmsByAddress,
  membersOf,
  putCluster,
  type StoredCluster,
} from '../model/cluster.ts';
import { networkId, newId } from '../model/ids.ts';

/** Returns the change that replaces the cluster's HSMs. Those that were being deleted are dropped instead. */
export function restoreHsms(
  cluster: StoredCluster,
  backup: Pick<BackupRecord, 'id' | 'created'>,
  { clock, timers }: Pick<CloudHsm, 'clock' | 'timers'>,
): RowsChange {
  const { value } = cluster;
  const { account, region, meteredHours = 0 } = value;
  const now = clock.now();
  const [first, ...others] = membersOf(value).map((hsm) => newHsmFor(hsm, now));
  const hsms = first === undefined ? [] : [restoredFrom(first, backup), ...others];
  const hours = value.hsms.reduce((sum, hsm) => sum + ageInHours(hsm, backup.created), meteredHours);
  const leaving = value.hsms.filter(({ state }) => state === 'DELETE_IN_PROGRESS');
  // The deletion jobs would have made these final backups, so they need jobs of their own now.
  const begun = leaving.flatMap(({ lastBackup }) => lastBackup ?? []);
  return joinChanges(
    hsmsByAddress.deleteWith(
      putCluster(cluster, { hsms, meteredHours: hours }),
      ...leaving.map(({ address }) => address),
    ),
    ...begun.map((backupId) => timers.takeBackup({ account, region, backupId }, now)),
  );
}

/**
 * Returns the replacement for an HSM. It needs a new id, because the counts of key uses are stored by HSM id
 * and boot number, and the replacement's boot number starts again at 1.
 */
function newHsmFor({ zone, address }: HsmRecord, created: number): HsmRecord {
  const id = newId('hsm');
  const eniId = networkId('eni', id);
  return { id, zone, address, eniId, state: 'CREATE_IN_PROGRESS', beginning: 'join', created };
}

const restoredFrom = (hsm: HsmRecord, { id }: Pick<BackupRecord, 'id'>): HsmRecord => ({
  ...hsm,
  beginning: 'restore',
  backupId: id,
});
