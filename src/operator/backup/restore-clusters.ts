/**
 * Creates the HSMs of a restored data folder again, from the backups of their clusters. A backup of the server does not
 * contain files of HSMs.
 */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { Clock } from '../../core/clock.ts';
import { hasHsmStore, hsmBackupsPath } from '../../hsm-host/files.ts';
import type { Rows, RowsChange } from '../../platform/database/rows-contract.ts';
import type { ClusterTimers } from '../../services/cloudhsm/index.ts';
import { Backups, Clusters, restoreHsms } from '../../services/cloudhsm/index.ts';

export interface RestoreClustersParts {
  readonly rows: Rows;
  readonly clock: Clock;
  readonly clusterTimers: ClusterTimers;
  /** The data folder. */
  readonly data: string;
}

export interface RestoredClusters {
  readonly changes: readonly RowsChange[];
  /** Ids of clusters whose HSMs are recreated from a backup. */
  readonly restored: readonly string[];
  /** Ids of clusters that have neither HSM files nor a backup. */
  readonly lost: readonly string[];
}

/**
 * Returns the changes that recreate each cluster's HSMs, for the caller to commit. Skips clusters that are on another
 * machine, or whose HSM files the operator has already restored.
 */
export async function restoreClusters(parts: RestoreClustersParts): Promise<RestoredClusters> {
  const { rows, clock, clusterTimers: timers, data } = parts;
  const backups = new Backups(rows);
  const changes: RowsChange[] = [];
  const [restored, lost]: [string[], string[]] = [[], []];
  for await (const cluster of new Clusters(rows).everywhere()) {
    const { id, state, hsms, elsewhere } = cluster.value;
    if (state !== 'ACTIVE' || hsms.length === 0 || elsewhere !== undefined) continue;
    if (hsms.some((hsm) => hasHsmStore(data, hsm.id))) continue;
    const all = await backups.ofCluster(cluster.value, id);
    const newest = all.find(
      ({ value }) => value.state === 'READY' && existsSync(join(hsmBackupsPath(data), value.id)),
    );
    if (newest !== undefined) changes.push(restoreHsms(cluster, newest.value, { clock, timers }));
    (newest === undefined ? lost : restored).push(id);
  }
  return { changes, restored, lost };
}
