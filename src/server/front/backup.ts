/** Connects backups with the store, the journal and the services. */

import { relative, sep } from 'node:path';
import { lockholmVersion } from '../../cli/version.ts';
import { assertDefined } from '../../core/ids.ts';
import { BackupError } from '../../operator/backup/errors.ts';
import { dropRemovedFolder } from '../../operator/backup/legacy/removed-folder.ts';
import type { Suspension } from '../../operator/backup/restore/suspension.ts';
import { Captures } from '../../operator/backup/volumes/captures.ts';
import { ContinuousBackup } from '../../operator/backup/write/continuous.ts';
import { LoneSnapshots } from '../../operator/backup/write/lone-snapshots.ts';
import type { BackupSource } from '../../operator/backup/write/source.ts';
import { tableNamed } from '../../operator/tables.ts';
import type { ClockGuard } from '../../platform/database/clock-guard.ts';
import { freeSpace } from '../../platform/database/disk-space.ts';
import type { ServiceHost } from '../../platform/service/host.ts';
import type { ClusterImages } from '../../services/cloudhsm/index.ts';
import { keyTable } from '../../services/kms/index.ts';
import { ContentBucket, contentBucketOf } from '../../services/s3/index.ts';
import type { VolumeClient } from '../../volume-host/client.ts';
import { backupBucket } from '../settings/backup.ts';
import type { StartContext, StoreAndJournal } from './store-and-journal.ts';
import type { Unsealed } from './unseal.ts';

const MIN_FREE_BYTES = 2 * 1024 ** 3;

export interface BackupSiblings {
  readonly host: ServiceHost;
  readonly clusters: ClusterImages;
  readonly volumeHost: VolumeClient;
  readonly guard: ClockGuard;
  readonly suspension: Suspension;
}

/** Creates the writers of the repository and of lone snapshots. The repository is not touched before `start`. */
export async function bindBackup(
  { settings, live, log, clock, closing, seal }: StartContext,
  { store, commits, node, fileJournal, events }: StoreAndJournal,
  { domain, rows, authenticator }: Unsealed,
  { host, clusters, volumeHost, guard, suspension }: BackupSiblings,
) {
  const { data, backup: path } = settings;
  const place = backupBucket(settings);
  const bucket = place && {
    settings: place,
    key: assertDefined((await seal({ call: 'backup-key' })).BackupKey, 'backup key'),
  };
  if (path !== null && !bucket && relative(data, path).split(sep)[0] !== '..')
    throw new BackupError(
      'target',
      `the repository ${path} is in the data folder: choose a place on another disk`,
    );
  const stopping = new AbortController();
  const objects = contentBucketOf(live.current);
  const source: BackupSource = {
    data,
    node,
    clock,
    store,
    rows,
    get journal() {
      return assertDefined(fileJournal, 'journal in files');
    },
    authenticator,
    domain,
    clusters: { take: (known, renew, save) => clusters.take(known, renew, save, commits.hasUnsavedHsmKeys) },
    captures: new Captures({ data, rows, clock, log, host: volumeHost, signal: stopping.signal, mayRemove }),
    bucket: objects && closing.adopt(new ContentBucket(objects, data), (open) => open.close()),
    isContinuous: path !== null,
    tableNamed,
    lockholm: lockholmVersion(),
    passwordChanges: () => commits.passwordChanges,
    timeline: () => suspension.restore?.value.id ?? '',
    async listedFiles(table, row) {
      const owner = host.running.find(({ definition }) => definition.tables.includes(table));
      if (owner === undefined || owner.definition.content === 'none')
        throw new TypeError(`table ${table.name} has no lists`);
      return owner.definition.content.listedFiles(table, row, owner.started);
    },
  };
  const isDiskNearlyFull = (): boolean => {
    const { bytes, total } = freeSpace(data);
    return bytes < Math.min(MIN_FREE_BYTES, Math.max(total / 25, 128 * 1024 ** 2));
  };
  const lone = closing.adopt(new LoneSnapshots(source, events, log), (open) => open.stop());
  let isStarted = false;
  let refusal: BackupError | undefined;
  const continuous =
    path === null
      ? undefined
      : new ContinuousBackup({
          source,
          path,
          bucket,
          guard,
          log,
          isDiskNearlyFull,
          days: () => live.current.backupDays,
          beforeCut: commits.beforeCut,
          continues() {
            const restore = suspension.restore?.value;
            return (restore?.promoted === 'up-to-date' && restore.newestPoint) || undefined;
          },
          behind(error) {
            refusal = error;
            // The supervisor restarts the front, which then refuses to start and so ends the server.
            if (isStarted) process.exit(1);
          },
        });
  commits.backup = continuous;
  closing.defer(() => continuous?.stop());
  closing.defer(() => stopping.abort(new Error('the server stopped')));

  await lone.recover();

  async function mayRemove(): Promise<boolean> {
    await lone.copied(isDiskNearlyFull);
    return (await continuous?.mayRemove()) ?? true;
  }

  async function dropRemoved(): Promise<void> {
    const now = clock.now();
    const hasSnapshot = continuous?.session?.snapshots().some(({ lost }) => lost === 0) ?? false;
    if ((await guard.check(now)) === undefined) await dropRemovedFolder(data, rows, now, hasSnapshot);
  }
  const timer = setInterval(
    () => dropRemoved().catch((error: unknown) => log.warn('objects/removed was not deleted', { error })),
    60_000,
  ).unref();
  closing.defer(() => clearInterval(timer));

  return {
    rows,
    path,
    continuous,
    lone,
    suspension,
    /** Rejects with BackupError if the server is behind its repository. */
    async start(): Promise<void> {
      await continuous?.start();
      isStarted = true;
      if (refusal !== undefined) throw refusal;
      if (path === null && !live.current.dev && (await rows.scan(keyTable, '', { limit: 1 })).length > 0)
        log.warn('this server holds keys and has no backup repository', {
          advice: 'run lockholm backup init FOLDER, and start with --backup FOLDER',
        });
    },
    mayRemove,
  };
}
