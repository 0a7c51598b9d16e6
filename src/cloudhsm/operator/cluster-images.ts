/**
 * Includes HSM clusters in the server's backup, and recreates their HSMs when the server is restored.
 *
 * Each cluster is saved as an image: a snapshot in the format of a CloudHSM backup that has no database row
 * until a restore uses it. Images of local clusters are made here. Those of remote clusters come from
 * images/remote-images.ts.
 */

import { existsSync, rmSync } from 'node:fs';
import { readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { spareImagesPath } from '@lockholm/base/files/data-files';
import { ignoreMissing } from '@lockholm/base/files/missing-files';
import { TaskQueue } from '@lockholm/base/scheduling/task-queue';
import { HsmError } from '@lockholm/keys/hsm/protocol/errors';
import { hasHsmStore, hsmBackupsPath, hsmsPath, IMAGE_BACKUP_ID } from '@lockholm/keys/hsm-host/files';
import { isDamaged } from '@lockholm/platform/database/damage';
import type { RowsChange } from '@lockholm/platform/database/rows-contract';
import { scanAllPastDamage } from '@lockholm/platform/database/scan-all';
import { joinChanges } from '@lockholm/platform/database/table';
import { hsmBackupTable } from '../backup.ts';
import type { CloudHsm } from '../cloudhsm.ts';
import { backupProblem } from '../cluster/back-up-now.ts';
import {
  carryOutPlan,
  findPlan,
  hasLocalHsms,
  type RestorePlan,
  replacePlan,
} from '../cluster/restore-plan.ts';
import { type ClusterRecord, clusterTable } from '../cluster.ts';
import { newId } from '../ids.ts';
import { changesOf } from '../images/changes.ts';
import { type ClusterImage, type ImageRepository, includesChanges } from '../images/image.ts';
import { SpareImages } from '../images/spare-images.ts';

/** A cluster whose image is out of date, and the reason. */
export interface StaleCluster {
  readonly clusterId: string;
  readonly account: string;
  readonly problem: string;
}

/** Copies the file of a new image to the backup. */
type SaveImage<Saved> = (image: ClusterImage, path: string) => Promise<Saved>;

/** The arguments of `ClusterImages.take` that apply to every cluster. */
interface TakeOptions<Saved> {
  readonly renew: boolean;
  readonly save: SaveImage<Saved>;
  readonly isStrict: boolean;
}

/** The newest image of a cluster, if the cluster has one. */
interface NewestImage<Saved> {
  readonly image: Saved | undefined;
  /** Why the image is missing or out of date. */
  readonly problem?: string;
}

/** How long to wait for an HSM. A hung HSM must not stop the backup of everything else. */
const DEADLINE_MS = 3000;

/**
 * Returns the images of the cluster with this row id. A cluster whose row is damaged keeps its image, because
 * that may be the only copy of its keys.
 */
const imagesOfRow = <Saved extends ClusterImage>(known: readonly Saved[], row: string): readonly Saved[] =>
  known.filter(({ clusterId }) => row.endsWith(`/${clusterId}`));

/** Supplies the cluster images for each recovery point, and restores clusters from them. */
export class ClusterImages {
  readonly #parts: CloudHsm;
  readonly #data: string;
  readonly #home: string;
  readonly #scratch: string;
  readonly #queue = new TaskQueue();

  /** `data` is the server's data folder, and `home` is the folder of the HSMs' own files. */
  constructor(parts: CloudHsm, data: string, home = data) {
    this.#parts = parts;
    this.#data = data;
    this.#home = home;
    this.#scratch = join(hsmBackupsPath(data), IMAGE_BACKUP_ID);
    rmSync(this.#scratch, { force: true });
    parts.images.spares = new SpareImages(spareImagesPath(data), parts.clock);
  }

  /** Makes clusters on other machines send their images to this repository. */
  useRepository(repository: ImageRepository): void {
    this.#parts.images.repository = repository;
  }

  /**
   * Returns the newest image of each cluster on other machines, without waiting for any machine. A cluster
   * keeps its image while it has no HSM, because that may be the only copy of its keys. `save` must copy the
   * bytes of a new image.
   */
  async takeRemote<Saved extends ClusterImage>(
    known: readonly Saved[],
    save: (image: ClusterImage, bytes: Buffer) => Promise<Saved>,
  ): Promise<readonly Saved[]> {
    const images: Saved[] = [];
    for await (const { id, value: cluster } of scanAllPastDamage(this.#parts.rows, clusterTable, '')) {
      if (cluster === undefined) images.push(...imagesOfRow(known, id));
      if (cluster?.state !== 'ACTIVE' || cluster.elsewhere === undefined) continue;
      const before = known.find(({ clusterId }) => clusterId === cluster.id);
      const image = await this.#parts.images.take(cluster, before, save);
      if (image !== undefined) images.push(image);
    }
    return images;
  }

  /**
   * Returns an image of each local cluster, and the clusters whose image is out of date.
   *
   * @param known The images of the previous recovery point. An image is reused if its cluster is locked, or
   *   if the cluster is unchanged and `renew` is false.
   * @param save Must copy the file of a new image.
   * @param isStrict Whether a cluster that cannot be queried counts as out of date.
   */
  async take<Saved extends ClusterImage>(
    known: readonly Saved[],
    renew: boolean,
    save: SaveImage<Saved>,
    isStrict = false,
  ) {
    const images: Saved[] = [];
    const stale: StaleCluster[] = [];
    for await (const { id: row, value: cluster } of scanAllPastDamage(this.#parts.rows, clusterTable, '')) {
      if (cluster === undefined) {
        const [account = '', _region, clusterId = ''] = row.split('/');
        images.push(...imagesOfRow(known, row));
        stale.push({ clusterId, account, problem: 'Its row in the database is damaged.' });
      }
      if (cluster === undefined || !hasLocalHsms(cluster)) continue;
      const previous = known.find(({ clusterId }) => clusterId === cluster.id);
      const { image, problem } = await this.#refresh(cluster, previous, { renew, save, isStrict });
      if (problem !== undefined) stale.push({ clusterId: cluster.id, account: cluster.account, problem });
      if (image !== undefined) images.push(image);
    }
    return { images, stale };
  }

  /** Makes a new image of a local cluster if one is due. If an HSM fails, the previous image is kept. */
  async #refresh<Saved extends ClusterImage>(
    cluster: ClusterRecord,
    previous: Saved | undefined,
    { renew, save, isStrict }: TakeOptions<Saved>,
  ): Promise<NewestImage<Saved>> {
    const changes = await Promise.race([
      changesOf(cluster.hsms, this.#parts, isStrict).catch(() => undefined),
      delay(DEADLINE_MS, undefined, { ref: false }),
    ]);
    if (changes === undefined) return { image: previous, problem: 'An HSM does not respond.' };
    const isCurrent = previous !== undefined && includesChanges(previous, changes);
    if (isCurrent && !renew) return { image: previous };
    try {
      return { image: await this.#queue.run(() => this.#make(cluster, changes, save)) };
    } catch (error) {
      if (!(error instanceof HsmError)) throw error;
      return isCurrent ? { image: previous } : { image: previous, problem: error.message };
    }
  }

  /**
   * Returns the change that recreates the local HSMs of a restored server, each cluster from its newest
   * backup. If `keepsData`, the server keeps its existing data, and HSMs that still have their files are left
   * alone. Otherwise files outside the data folder belong to the state that was replaced, and may lack newer
   * keys.
   */
  async restore(images: readonly ClusterImage[], keepsData: boolean) {
    const home = keepsData ? this.#home : this.#data;
    const changes: RowsChange[] = [];
    const lost: string[] = [];
    for await (const cluster of scanAllPastDamage(this.#parts.rows, clusterTable, '')) {
      const { id } = cluster;
      // A cluster whose row is damaged gets a stored plan, which is applied after the row's repair. Remove
      // any plan of an earlier restore, because it names files that this restore may lack.
      const replace = async (plan?: RestorePlan) => replacePlan(id, await findPlan(this.#parts, id), plan);
      if (!keepsData)
        changes.push(await replace(isDamaged(cluster) ? await this.#plan(id, images) : undefined));
      if (isDamaged(cluster)) continue;
      const { value } = cluster;
      if (!hasLocalHsms(value) || value.hsms.some((hsm) => hasHsmStore(home, hsm.id))) continue;
      const plan = await this.#plan(id, images);
      if (plan.newest === undefined) lost.push(value.id);
      changes.push(carryOutPlan(cluster, plan, this.#parts));
    }
    return { change: joinChanges(changes), lost };
  }

  /** Returns the restore plan for a cluster. It takes only the row's id, because the row may be damaged. */
  async #plan(row: string, images: readonly ClusterImage[]): Promise<RestorePlan> {
    const prefix = row.slice(0, row.lastIndexOf('/') + 1);
    const rows = await Array.fromAsync(scanAllPastDamage(this.#parts.rows, hsmBackupTable, prefix));
    const stored = rows
      .flatMap(({ value }) => value ?? [])
      .filter(({ clusterId, source, state }) => prefix + clusterId === row && !source && state === 'READY')
      .map(({ id, created }) => ({ backupId: id, created }));
    const own = imagesOfRow(images, row);
    const newest = [...own, ...stored]
      .sort((a, b) => b.created - a.created)
      .find(({ backupId }) => existsSync(join(hsmBackupsPath(this.#data), backupId)));
    return {
      images: own.filter(({ backupId }) => !rows.some(({ id }) => id === prefix + backupId)),
      ...(newest && { newest: { id: newest.backupId, created: newest.created } }),
    };
  }

  /** Returns a warning for custody reports, if a restore has left the files of former HSMs behind. */
  async replacedWarnings(): Promise<readonly string[]> {
    if (this.#home === this.#data) return [];
    const ids = new Set(await readdir(hsmsPath(this.#home)).catch(ignoreMissing));
    if (ids.size === 0) return [];
    for await (const { value } of this.#parts.clusters.intact())
      for (const { id } of value.hsms) ids.delete(id);
    // An HSM may have been deleted meanwhile.
    const left = [...ids].filter((id) => hasHsmStore(this.#home, id));
    if (left.length === 0) return [];
    return [
      `The folder hsm-files still has HSMs that a restore replaced, with keys that may have been deleted since: ${left.join(', ')}.`,
    ];
  }

  async #make<Saved>(
    cluster: ClusterRecord,
    changes: Readonly<Record<string, number>>,
    save: SaveImage<Saved>,
  ): Promise<Saved> {
    const { host, clock } = this.#parts;
    const source = cluster.hsms.find(({ id }) => host.state(id) === 'active');
    if (source === undefined)
      throw new HsmError('state', backupProblem(cluster, host) ?? 'No HSM is active.');
    const created = clock.now();
    try {
      const made = await host.call('backup', { hsmId: source.id, backupId: IMAGE_BACKUP_ID });
      const content = { ...made, sha256: Buffer.from(made.sha256).toString('hex'), changes };
      return await save(
        { clusterId: cluster.id, backupId: newId('backup'), created, content },
        this.#scratch,
      );
    } finally {
      await rm(this.#scratch, { force: true });
    }
  }
}
