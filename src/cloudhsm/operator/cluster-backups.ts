/** Backs up HSM clusters at the operator's request, and reports which keys their HSMs and backups lack. */

import type { AccountRegion } from '@lockholm/base/ids';
import { errorOrigin, type Log } from '@lockholm/base/wire/process-log';
import { HsmError } from '@lockholm/keys/hsm/protocol/errors';
import type { KeyList } from '@lockholm/keys/hsm/protocol/key-list';
import type { CloudHsm } from '../dependencies.ts';
import { type ChangeCounts, changesOf, hasSameChanges, wentBack } from '../images/change-counts.ts';
import { findReverted } from '../images/reverts.ts';
import { withinDeadline } from '../key-lists/compare.ts';
import { backUpNow, backupProblem } from '../lifecycle/back-up-now.ts';
import { chooseBackup, listBackups } from '../lifecycle/hsm-backups.ts';
import { compareHsms, findKeySource } from '../lifecycle/missing-keys.ts';
import type { BackupContent } from '../model/backup.ts';
import type { ClusterRecord } from '../model/cluster.ts';

/** The state of one cluster's keys and of its backup. */
export interface ClusterBackupStatus extends AccountRegion {
  readonly id: string;
  /** The backup that a restore would use, if any. `created` is in milliseconds since the epoch. */
  readonly backup?: { readonly id: string; readonly created: number };
  /** Whether its HSMs and their backups are on a remote machine. */
  readonly elsewhere: boolean;
  /** Why the server's backup does not get the keys from that machine, and what to do. */
  readonly notSent?: string;
  /** The hardware HSM that holds its keys. No backup contains those keys. */
  readonly device?: string;
  /** Why the cluster cannot be backed up now, and what to do. */
  readonly problem?: string;
  /** How the backup compares with all users and keys in the HSMs, including the keys outside KMS. */
  readonly comparison: 'equal' | 'different' | 'not-checked';
  /** The number of KMS keys in its key store, except those that are scheduled for deletion. */
  readonly kmsKeys: number;
  /** The ids of the KMS keys that the backup lacks. Undefined if that is not checked. */
  readonly missingFromBackup: readonly string[] | undefined;
  /** The ids of the KMS keys that the HSMs lack, and whether any of them can be recovered. */
  readonly missingFromHsms: readonly string[];
  readonly isRecoverable: boolean;
  readonly revertedHsms: readonly string[];
}

/** Backs up HSM clusters, and reports which of their keys are not backed up. */
export class ClusterBackups {
  readonly #parts: CloudHsm;
  readonly #log: Log;

  constructor(parts: CloudHsm, log: Log) {
    this.#parts = parts;
    this.#log = log;
  }

  /**
   * Backs up the cluster with the id `only`, or all active clusters, one at a time. Returns the state of each
   * cluster with its new backup. A failure is reported as that cluster's `problem`, and does not stop the
   * others.
   */
  async make(only?: string): Promise<readonly ClusterBackupStatus[]> {
    const results: ClusterBackupStatus[] = [];
    for (const cluster of await this.#clusters()) {
      if (cluster.id !== (only ?? cluster.id)) continue;
      const isDue = only !== undefined || (cluster.state === 'ACTIVE' && cluster.hsms.length > 0);
      const { backupId, problem } = isDue ? await this.#backUp(cluster) : {};
      results.push(await this.#describe(cluster, problem, backupId));
    }
    return results;
  }

  /** Returns the backup state of each cluster. */
  async describe(): Promise<readonly ClusterBackupStatus[]> {
    const clusters = await this.#clusters();
    return Promise.all(clusters.map((cluster) => this.#describe(cluster, this.#problem(cluster))));
  }

  async #describe(cluster: ClusterRecord, problem?: string, backupId?: string): Promise<ClusterBackupStatus> {
    const parts = this.#parts;
    const { account, region, id, state, elsewhere, device, hsms } = cluster;
    const { needed, list, missing } = await compareHsms(cluster, parts);
    const changes = await withinDeadline(changesOf(hsms, parts.host));
    const backups = (await listBackups(cluster, parts))
      .filter((each) => each.id === (backupId ?? each.id))
      .filter(({ row, image }) => row !== undefined || !image?.isLeftBehind);
    const backup = await chooseBackup(cluster, backups, needed, parts);
    const revertedHsms = [...(await findReverted(cluster, parts)).keys()];
    const notSent = elsewhere !== undefined && state === 'ACTIVE' && parts.images.whyNotBackedUp(cluster);
    return {
      account,
      region,
      id,
      ...(backup && { backup: { id: backup.id, created: backup.created } }),
      elsewhere: elsewhere !== undefined,
      ...(notSent && { notSent }),
      ...(problem !== undefined && { problem }),
      ...(device !== undefined && { device }),
      comparison:
        revertedHsms.length > 0
          ? 'different'
          : compareWithBackup(cluster, list, changes ?? {}, backup?.content),
      kmsKeys: needed.keys.length,
      missingFromBackup: (backup ? backup.missing : needed.keys)?.map((key) => key.id),
      missingFromHsms: missing.map((key) => key.id),
      isRecoverable: (await findKeySource(cluster, missing, parts)) !== undefined,
      revertedHsms,
    };
  }

  /** Returns why the cluster cannot be backed up. An inactive or empty cluster has nothing new to back up. */
  #problem(cluster: ClusterRecord): string | undefined {
    const hasHsms = cluster.state === 'ACTIVE' && cluster.hsms.length > 0;
    return hasHsms ? backupProblem(cluster, this.#parts.host) : undefined;
  }

  async #backUp(cluster: ClusterRecord): Promise<{ readonly backupId?: string; readonly problem?: string }> {
    try {
      return { backupId: (await backUpNow(cluster, this.#parts)).id };
    } catch (error) {
      if (error instanceof HsmError) return { problem: error.message };
      this.#log('cluster-not-backed-up', { cluster: cluster.id, ...errorOrigin(error) });
      return { problem: 'An internal error; the server log has more.' };
    }
  }

  async #clusters(): Promise<readonly ClusterRecord[]> {
    const all = await Array.fromAsync(this.#parts.clusters.intact(), ({ value }) => value);
    return all.filter(({ state }) => state !== 'DELETED');
  }
}

function compareWithBackup(
  { state, hsms }: ClusterRecord,
  list: KeyList | undefined,
  changes: ChangeCounts,
  content: BackupContent | undefined,
): ClusterBackupStatus['comparison'] {
  if (state !== 'ACTIVE' || hsms.length === 0) return 'not-checked';
  if (content === undefined) return 'different';
  // An HSM whose files are gone reports no changes at all.
  if (list === undefined && wentBack(content, changes)) return 'not-checked';
  if (!hasSameChanges(content, changes)) return 'different';
  if (list === undefined || content.keyList === undefined) return 'not-checked';
  if (list.id !== content.keyList) return 'different';
  // Each HSM counts only its own changes to users, so the others cannot answer for one that is unreachable.
  return hsms.every(({ id }) => id in changes) ? 'equal' : 'not-checked';
}
