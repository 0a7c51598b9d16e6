/** Connects CloudHSM with database, journal, jobs and the host of the HSMs. */

import type { Clock } from '../../core/clock.ts';
import type { AccountRegion } from '../../core/ids.ts';
import type { HostClient } from '../../hsm-host/client.ts';
import { type JobHandler, type JobRequest, schedule } from '../../platform/database/job-runner.ts';
import type { Rows, RowsChange } from '../../platform/database/rows-contract.ts';
import type { EventsOf } from '../../platform/service/events.ts';
import { accountRegionOf } from '../../platform/service/job-account-region.ts';
import type { Platform, ServiceSettings } from '../../platform/service/platform.ts';
import { kmsService } from '../kms/index.ts';
import { Backups } from './backups.ts';
import type { CloudHsm } from './cloudhsm.ts';
import { backUpDaily, destroyBackup, expireBackups, makeBackup } from './cluster/backup-jobs.ts';
import { finishCreation, finishDeletion, finishInitialization, removeHsm } from './cluster/jobs.ts';
import { type ClusterLog, Reconciler } from './cluster/reconciler.ts';
import { Clusters } from './clusters.ts';
import { ClusterDirectory } from './directory.ts';
import type { ClusterEventName } from './events.ts';
import { ClusterBackups } from './operator/cluster-backups.ts';
import type { BackupTimer, ClusterTimer, ClusterTimers, HsmTimer } from './timers.ts';

export interface CloudHsmParts {
  readonly clock: Clock;
  readonly events: EventsOf<ClusterEventName>;
  readonly rows: Rows;
  readonly host: HostClient;
  readonly settings: Pick<ServiceSettings, 'hsmNetwork' | 'hsmPort'>;
  readonly log: ClusterLog;
}

const CREATE_CLUSTER = 'hsm-create-cluster';
const INITIALIZE_CLUSTER = 'hsm-initialize-cluster';
const DELETE_CLUSTER = 'hsm-delete-cluster';
const DELETE_HSM = 'hsm-delete';
const TAKE_BACKUP = 'hsm-take-backup';
const DESTROY_BACKUP = 'hsm-destroy-backup';
const DAILY_BACKUP = 'hsm-daily-backup';
const EXPIRE_BACKUPS = 'hsm-expire-backups';

const ofCluster = (kind: string) => (of: ClusterTimer, due: number) => timer(kind, of.clusterId, of, due);
const ofBackup = (kind: string) => (of: BackupTimer, due: number) => timer(kind, of.backupId, of, due);

export const clusterTimers: ClusterTimers = {
  createCluster: ofCluster(CREATE_CLUSTER),
  initializeCluster: ofCluster(INITIALIZE_CLUSTER),
  deleteCluster: ofCluster(DELETE_CLUSTER),
  deleteHsm: (of, due) => timer(DELETE_HSM, of.hsmId, of, due),
  takeBackup: ofBackup(TAKE_BACKUP),
  destroyBackup: ofBackup(DESTROY_BACKUP),
  dailyBackup: ofCluster(DAILY_BACKUP),
  expireBackups: ofCluster(EXPIRE_BACKUPS),
};

function timer(kind: string, id: string, { account, region, ...of }: AccountRegion, due: number): RowsChange {
  return schedule({ id, kind, due, payload: { account, region, ...of } });
}

/** Creates the dependencies of CloudHSM operations, the cluster directory and the reconciler. It starts no HSM. */
export function bindCloudHsm({ rows, host, settings, log, clock, events: own }: CloudHsmParts) {
  const cloudHsm: CloudHsm = {
    rows,
    clusters: new Clusters(rows),
    backups: new Backups(rows),
    host,
    events: { commit: (change, event) => own.commit(change, { ...own.begin(), ...event }) },
    timers: clusterTimers,
    clock,
    network: { prefix: settings.hsmNetwork, port: settings.hsmPort },
    reconcile: (cluster) => reconciler.reconcile(cluster),
  };
  const reconciler = new Reconciler(cloudHsm, log);
  return { cloudHsm, clusters: new ClusterDirectory(cloudHsm), reconciler };
}

/** Returns the handlers, by job kind, for the jobs that `clusterTimers` schedules. */
export const cloudHsmJobs = (parts: CloudHsm): Readonly<Record<string, JobHandler>> => ({
  [CREATE_CLUSTER]: { destructive: false, run: (job) => finishCreation(clusterOf(job), parts) },
  [INITIALIZE_CLUSTER]: { destructive: false, run: (job) => finishInitialization(clusterOf(job), parts) },
  // Not marked destructive: a request triggers the deletion, so it does not depend on the clock.
  [DELETE_CLUSTER]: { destructive: false, run: (job, { now }) => finishDeletion(clusterOf(job), now, parts) },
  [DELETE_HSM]: { destructive: false, run: (job) => removeHsm(hsmOf(job), parts) },
  [TAKE_BACKUP]: { destructive: false, run: (job) => makeBackup(backupOf(job), parts) },
  [DESTROY_BACKUP]: { destructive: true, run: (job, { now }) => destroyBackup(backupOf(job), now, parts) },
  [DAILY_BACKUP]: { destructive: false, run: (job) => backUpDaily(clusterOf(job), job.due, parts) },
  [EXPIRE_BACKUPS]: { destructive: true, run: (job, { now }) => expireBackups(clusterOf(job), now, parts) },
});

const clusterOf = (job: JobRequest): ClusterTimer => ({
  ...accountRegionOf(job),
  clusterId: String(job.payload.clusterId),
});
const hsmOf = (job: JobRequest): HsmTimer => ({ ...clusterOf(job), hsmId: String(job.payload.hsmId) });
const backupOf = (job: JobRequest): BackupTimer => ({
  ...accountRegionOf(job),
  backupId: String(job.payload.backupId),
});

/** Starts CloudHSM, and offers its clusters to the custom key stores of KMS. */
export async function startCloudHsm(platform: Platform) {
  const { log, hsmHost: host, live } = platform;
  const { useClusters, keyStores } = await platform.use(kmsService);
  const {
    cloudHsm,
    clusters: directory,
    reconciler,
  } = bindCloudHsm({ ...platform, host, settings: live.current });
  useClusters(directory);
  platform.closing.defer(() => reconciler.stop());
  platform.onReady(() => void reconciler.reconcileAll());
  const clusterBackups = new ClusterBackups({
    cloudHsm,
    keyStores,
    log: (event, facts) => log.warn(event, facts),
  });
  return { ...cloudHsm, directory, reconciler, clusterBackups };
}
