/**
 * Starts the CloudHSM service: connects it to the database, the audit log, the job runner and the HSM hosts,
 * and runs the reconciler that keeps the HSMs in the state that their rows describe.
 */

import type { Clock } from '@lockholm/base/clock';
import { repeat } from '@lockholm/base/scheduling/repeat';
import { findHsmHome } from '@lockholm/keys/hsm-host/home';
import type { HsmHosts } from '@lockholm/keys/hsm-host/hosts';
import { kmsService } from '@lockholm/kms';
import type { Rows } from '@lockholm/platform/database/rows-contract';
import { settingTable } from '@lockholm/platform/database/table';
import type { EventsOf } from '@lockholm/platform/service/events';
import { handlersOf } from '@lockholm/platform/service/jobs';
import type { Platform, ServiceSettings } from '@lockholm/platform/service/platform';
import type { CloudHsm } from './dependencies.ts';
import { Images } from './images/image-tracker.ts';
import { Reverts } from './images/reverts.ts';
import { StoredLists } from './key-lists/stored-lists.ts';
import { backUpDaily, destroyBackup, expireBackups, makeBackup } from './lifecycle/backup-jobs.ts';
import { finishCreation, finishDeletion, finishInitialization, removeHsm } from './lifecycle/jobs.ts';
import { type ClusterLog, Reconciler } from './lifecycle/reconciler.ts';
import { MachineConnections } from './machines/connections.ts';
import type { ClusterEventName } from './model/audit-events.ts';
import { Backups } from './model/backup-lookup.ts';
import { clusterTable } from './model/cluster.ts';
import { Clusters } from './model/cluster-lookup.ts';
import { LOST_HOSTS, tenantMachineTable } from './model/machine.ts';
import { type ClusterJobs, clusterTimers } from './model/timers.ts';
import { ClusterBackups } from './operator/cluster-backups.ts';
import { ClusterDirectory } from './operator/cluster-directory.ts';
import { ClusterImages } from './operator/cluster-images.ts';
import type { Lack } from './operator/hsm-inventory.ts';

export interface CloudHsmParts {
  readonly clock: Clock;
  readonly events: EventsOf<ClusterEventName>;
  readonly rows: Rows;
  readonly ledger: CloudHsm['ledger'];
  readonly backup: CloudHsm['serverBackups'] & Pick<CloudHsm, 'isSuspendedByOperator'>;
  readonly host: HsmHosts;
  readonly keyStores: CloudHsm['keyStores'];
  readonly settings: Pick<ServiceSettings, 'hsmNetwork' | 'hsmPort' | 'regions'>;
  readonly authorizer: CloudHsm['authorizer'];
  readonly devices?: CloudHsm['devices'];
  readonly allowList?: CloudHsm['allowList'];
  readonly log: ClusterLog;
}

/**
 * Creates the dependencies of CloudHSM operations, the cluster directory and the reconciler. It starts no
 * HSM.
 */
export function bindCloudHsm({
  rows,
  ledger,
  backup,
  host,
  keyStores,
  settings,
  log,
  clock,
  events: own,
  authorizer,
  devices = () => [],
  allowList = () => [],
}: CloudHsmParts) {
  const lists = new StoredLists(rows);
  const clusters = new Clusters(rows);
  const backups = new Backups(rows);
  const reverts = new Reverts({ host, backups, lists });
  const cloudHsm: CloudHsm = {
    rows,
    ledger,
    clusters,
    backups,
    serverBackups: backup,
    isSuspendedByOperator: backup.isSuspendedByOperator,
    host,
    images: new Images({ host, clock, clusters, keyStores, lists, reverts }),
    reverts,
    lists,
    keyStores,
    events: { commit: (change, event) => own.commit(change, { ...own.begin(), ...event }) },
    timers: clusterTimers,
    clock,
    network: { prefix: settings.hsmNetwork, port: settings.hsmPort },
    authorizer,
    serves: (region) => settings.regions.length === 0 || settings.regions.includes(region),
    devices,
    allowList,
    reconcile: (cluster) => reconciler.reconcile(cluster),
  };
  const reconciler = new Reconciler(cloudHsm, log);
  return { cloudHsm, clusters: new ClusterDirectory(cloudHsm), reconciler };
}

/**
 * Returns the handlers, by job kind, for the jobs that `clusterTimers` schedules. `destructive` marks a job
 * that destroys data at a set time, and so waits after a clock jump. With `needs-trust`, it waits for as long
 * as the clock is in doubt.
 */
export const cloudHsmJobs = (parts: CloudHsm) =>
  handlersOf<ClusterJobs>({
    'hsm-create-cluster': { destructive: false, run: (job) => finishCreation(job, parts) },
    'hsm-initialize-cluster': { destructive: false, run: (job) => finishInitialization(job, parts) },
    // Not marked destructive: a request triggers the deletion, so it does not depend on the clock.
    'hsm-delete-cluster': { destructive: false, run: (job, { now }) => finishDeletion(job, now, parts) },
    'hsm-delete': { destructive: false, run: (job) => removeHsm(job, parts) },
    'hsm-take-backup': { destructive: false, run: (job) => makeBackup(job, parts) },
    'hsm-destroy-backup': { destructive: true, run: (job, { now }) => destroyBackup(job, now, parts) },
    'hsm-daily-backup': { destructive: false, run: (job, { due }) => backUpDaily(job, due, parts) },
    'hsm-expire-backups': {
      destructive: 'needs-trust',
      run: (job, { now }) => expireBackups(job, now, parts),
    },
  });

/** How often to check whether the setting `hsm-allow-list` has changed. */
const ALLOW_LIST_MS = 2_000;

/**
 * Connects to the HSM machines that tenants have added, and updates the connections when their database rows
 * change. The change feed reports `unknown` if any row may have changed.
 */
async function followMachines(platform: Platform): Promise<MachineConnections> {
  const machines = new MachineConnections(platform);
  platform.feed.watch(tenantMachineTable, (changes) =>
    changes === 'unknown' ? machines.load() : Promise.all(changes.map(({ id }) => machines.load(id))),
  );
  platform.feed.watch(settingTable, (changes) =>
    changes === 'unknown' || changes.some(({ id }) => id.startsWith(LOST_HOSTS))
      ? machines.load()
      : undefined,
  );
  await machines.load();
  platform.closing.defer(repeat(ALLOW_LIST_MS, () => machines.refresh()));
  return machines;
}

/** Starts CloudHSM, and offers its clusters to the custom key stores of KMS. */
export async function startCloudHsm(platform: Platform) {
  const { log, hsmHost: host, live } = platform;
  const { useClusters, keyStores } = await platform.use(kmsService);
  const {
    cloudHsm,
    clusters: directory,
    reconciler,
  } = bindCloudHsm({
    ...platform,
    host,
    keyStores,
    settings: live.current,
    devices: () => live.current.devices,
    allowList: () => live.current.hsmAllowList,
  });
  useClusters(directory);
  const machines = await followMachines(platform);
  platform.closing.defer(() => reconciler.stop());
  platform.onReady(() => {
    platform.feed.watch(clusterTable, (changes) => {
      if (changes === 'unknown') reconciler.reconcileAll();
      else for (const { id } of changes) reconciler.reconcile(id);
    });
    platform.backup.watchSuspensions((account) => reconciler.reconcileAll(account));
    reconciler.reconcileAll();
  });
  platform.whileLeading((term) => reconciler.lead(term));
  const clusterBackups = new ClusterBackups(cloudHsm, (event, facts) => log.warn(event, facts));
  return {
    ...cloudHsm,
    directory,
    machines,
    reconciler,
    clusterBackups,
    lackingKeys: new Map<string, Lack>(),
    isDrill: platform.backup.isDrill,
    clusterImages: new ClusterImages(
      cloudHsm,
      platform.live.current.data,
      findHsmHome(platform.live.current),
    ),
  };
}
