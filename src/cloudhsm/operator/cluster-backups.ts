/**
 * Backs up HSM clusters at the operator's request, and reports which keys are not in any backup. These are
 * CloudHSM backups. An *image* is different: it is the copy of a cluster that goes into the server's own
 * backup (cluster-images.ts).
 */

import type { AccountRegion } from '@lockholm/base/ids';
import { accountRegionPrefix } from '@lockholm/base/ids';
import { errorOrigin, type Log } from '@lockholm/base/wire/process-log';
import { HsmError } from '@lockholm/keys/hsm/protocol/errors';
import type { KeyStores } from '@lockholm/kms';
import { keyTable } from '@lockholm/kms';
import { ignoreDamage } from '@lockholm/platform/database/damage';
import { scanAllPastDamage } from '@lockholm/platform/database/scan-all';
import type { BackupRecord } from '../backup.ts';
import type { CloudHsm } from '../cloudhsm.ts';
import { backUpNow, backupProblem } from '../cluster/back-up-now.ts';
import type { ClusterRecord } from '../cluster.ts';
import { changesOf } from '../images/changes.ts';
import type { ClusterImage } from '../images/image.ts';

/** The state of one cluster's keys and of its newest backup. */
export interface ClusterBackupStatus extends AccountRegion {
  readonly id: string;
  /** Absent if the cluster has no backup. `created` is in milliseconds since the epoch. */
  readonly backup?: { readonly id: string; readonly created: number };
  /** Whether its HSMs and their backups are on a remote machine. */
  readonly elsewhere: boolean;
  /** Why the server's backup does not get the keys from that machine, and what to do. */
  readonly notSent?: string;
  /** The hardware HSM that holds its keys. No backup contains those keys. */
  readonly device?: string;
  /** Why the cluster cannot be backed up now, and what to do. */
  readonly problem?: string;
  /**
   * Whether users or keys in its HSMs have changed since the newest backup. Also true if an HSM is
   * unreachable.
   */
  readonly changed: boolean;
  /**
   * The number and ids of KMS keys whose material is not backed up. A server backup records at most 100 ids.
   */
  readonly missingKeys: number;
  readonly firstMissingKeys: readonly string[];
}

/** The result of backing up clusters. */
export interface ClusterBackupResults {
  /** All backups that are ready, newest first. */
  readonly backups: readonly BackupRecord[];
  /** Why a cluster could not be backed up, keyed by cluster id. */
  readonly problems: ReadonlyMap<string, string>;
}

export interface ClusterBackupsParts {
  readonly cloudHsm: CloudHsm;
  readonly keyStores: KeyStores;
  readonly log: Log;
}

export interface MakeOptions {
  /** The id of the only cluster to back up. Default: all active clusters. */
  readonly only?: string;
}

/** The id, time and content of a backup or an image. */
type Saved = Pick<BackupRecord, 'id' | 'created' | 'content'>;

/** Limits the key ids in the result of a backup. */
const MAX_RECORDED = 100;

/** Backs up HSM clusters, and reports which of their keys are not backed up. */
export class ClusterBackups {
  readonly #parts: ClusterBackupsParts;
  constructor(parts: ClusterBackupsParts) {
    this.#parts = parts;
  }

  /**
   * Backs up the clusters one at a time. A failure is recorded in `problems` and does not stop the others.
   */
  async make({ only }: MakeOptions = {}): Promise<ClusterBackupResults> {
    const clusters = await this.#clusters(({ id, state, hsms }) =>
      only === undefined ? state === 'ACTIVE' && hsms.length > 0 : id === only && state !== 'DELETED',
    );
    const problems = new Map<string, string>();
    for (const cluster of clusters) {
      const problem = await this.#backUp(cluster);
      if (problem !== undefined) problems.set(cluster.id, problem);
    }
    return { backups: await this.#ready(), problems };
  }

  /**
   * Returns the backup state of each cluster. `made` is the result of a backup that just ran. Without it,
   * missing keys are searched for only in clusters that have changed.
   */
  async describe(
    made?: Pick<ClusterBackupResults, 'backups' | 'problems'>,
  ): Promise<readonly ClusterBackupStatus[]> {
    const newest = newestOf(made?.backups ?? (await this.#ready()));
    // A deleted cluster is listed only if its backup has just failed.
    const clusters = await this.#clusters(({ id, state }) => state !== 'DELETED' || made?.problems.has(id));
    return Promise.all(
      clusters.map(async (cluster): Promise<ClusterBackupStatus> => {
        const { account, region, id, elsewhere } = cluster;
        const { images } = this.#parts.cloudHsm;
        const row = newest.get(id);
        const image = elsewhere === undefined ? undefined : images.newestOf(id);
        // A backup that was just requested is reported by its own id.
        const isImageNewer = image !== undefined && made === undefined && image.created > (row?.created ?? 0);
        const backup = isImageNewer ? { ...image, id: image.backupId } : row;
        const notSent =
          elsewhere === undefined || cluster.state !== 'ACTIVE' ? undefined : images.whyNotBackedUp(cluster);
        const problem = made === undefined ? this.#problem(cluster) : made.problems.get(id);
        const changed = await this.#hasChanged(cluster, backup);
        const missing = made === undefined && !changed ? [] : await this.keysSince(cluster, backup);
        return {
          account,
          region,
          id,
          ...(backup && { backup: { id: backup.id, created: backup.created } }),
          elsewhere: elsewhere !== undefined,
          ...(notSent !== undefined && { notSent }),
          ...(problem !== undefined && { problem }),
          ...(cluster.device !== undefined && { device: cluster.device }),
          changed,
          missingKeys: missing.length,
          firstMissingKeys: made === undefined ? missing : missing.slice(0, MAX_RECORDED),
        };
      }),
    );
  }

  /** Returns why the cluster cannot be backed up. An inactive or empty cluster has nothing new to back up. */
  #problem(cluster: ClusterRecord): string | undefined {
    const hasHsms = cluster.state === 'ACTIVE' && cluster.hsms.length > 0;
    return hasHsms ? backupProblem(cluster, this.#parts.cloudHsm.host) : undefined;
  }

  async #backUp(cluster: ClusterRecord): Promise<string | undefined> {
    try {
      await backUpNow(cluster, this.#parts.cloudHsm);
      return undefined;
    } catch (error) {
      if (error instanceof HsmError) return error.message;
      this.#parts.log('cluster-not-backed-up', { cluster: cluster.id, ...errorOrigin(error) });
      return 'An internal error; the server log has more.';
    }
  }

  async #clusters(
    which: (cluster: ClusterRecord) => boolean | undefined = ({ state }) => state !== 'DELETED',
  ): Promise<readonly ClusterRecord[]> {
    const all = await Array.fromAsync(this.#parts.cloudHsm.clusters.intact(), ({ value }) => value);
    return all.filter(which);
  }

  /** Returns the backups that are READY, newest first. */
  async #ready(): Promise<readonly BackupRecord[]> {
    const all = await Array.fromAsync(this.#parts.cloudHsm.backups.intact(), ({ value }) => value);
    return all
      .filter(({ state, source }) => state === 'READY' && source === undefined)
      .sort((a, b) => b.created - a.created);
  }

  async #hasChanged({ state, hsms }: ClusterRecord, backup: Saved | undefined): Promise<boolean> {
    if (state !== 'ACTIVE') return false;
    const held = backup?.content?.changes ?? {};
    // Each HSM counts only its own changes, so the others cannot answer for one that is unreachable.
    const changes = await changesOf(hsms, this.#parts.cloudHsm, true).catch(() => undefined);
    return changes === undefined || Object.entries(changes).some(([id, made]) => made > (held[id] ?? 0));
  }

  /** Returns the ids of the KMS keys that the image may lack. */
  async keysMissingFrom(cluster: ClusterRecord, image: ClusterImage): Promise<readonly string[]> {
    const saved = { ...image, id: image.backupId };
    const isCurrent = cluster.hsms.length > 0 && !(await this.#hasChanged(cluster, saved));
    return isCurrent ? [] : this.keysSince(cluster, saved);
  }

  /**
   * Returns the ids of the KMS keys that were created in the cluster after the backup started, unless
   * CreateKey waited for that backup. Without a backup, it returns the ids of all KMS keys in the cluster.
   */
  async keysSince(cluster: ClusterRecord, backup: Saved | undefined): Promise<readonly string[]> {
    // If a key store is damaged, any key in a store may be in this cluster.
    const stores = await this.#parts.keyStores.all(cluster).catch(ignoreDamage);
    const ids = stores?.filter(({ value }) => value.clusterId === cluster.id).map(({ value }) => value.id);
    if (ids?.length === 0) return [];
    const keys = scanAllPastDamage(this.#parts.cloudHsm.rows, keyTable, accountRegionPrefix(cluster));
    const missing: string[] = [];
    for await (const { id: row, value } of keys) {
      // A key whose row is damaged may be in this cluster, so it counts as missing.
      if (value === undefined) missing.push(row.slice(row.lastIndexOf('/') + 1));
      const { inStore, id = '' } = value ?? {};
      if (inStore === undefined || ids?.includes(inStore.id) === false) continue;
      const isSaved = backup && (inStore.heldSince < backup.created || inStore.firstImage === backup.id);
      if (!isSaved) missing.push(id);
    }
    return missing;
  }
}

/** Returns the newest backup of each cluster, keyed by its id. `backups` begin with the newest. */
function newestOf(backups: readonly BackupRecord[]): ReadonlyMap<string, BackupRecord> {
  const newest = new Map<string, BackupRecord>();
  for (const backup of backups) if (!newest.has(backup.clusterId)) newest.set(backup.clusterId, backup);
  return newest;
}
