/** Connects each kind of problem (operator/monitoring/problems.ts) to the part of the server that detects it. */

import { setTimeout as delay } from 'node:timers/promises';
import { listBackups } from '../../backup/record.ts';
import { type CapturedDisk, capturedTimes } from '../../backup/volumes/captures.ts';
import { DAY_MS } from '../../core/clock.ts';
import { lossAcceptedAt } from '../../log/lost-commits.ts';
import type { TreeStatus } from '../../log/tree/tree.ts';
import { FailedAuthentication } from '../../operator/monitoring/failed-authentication.ts';
import { type Detectors, Monitor } from '../../operator/monitoring/monitor.ts';
import type { Tls } from '../../operator/tls/tls.ts';
import { witnessName } from '../../platform/audit/log-tree.ts';
import { journalPath, objectsPath } from '../../platform/files/data-files.ts';
import { DiskSpaceMonitor, type FreeSpace, freeSpace } from '../../platform/files/disk-space.ts';
import { isReviewOverdue, listActions } from '../../platform/service/custodians/actions.ts';
import type { SealState } from '../../seal/state.ts';
import { type HsmInventory, hsmInventory } from '../../services/cloudhsm/index.ts';
import type { VolumeReply } from '../../volume-host/messages.ts';
import type { Services } from './services.ts';
import type { StartContext, StoreAndJournal } from './store-and-journal.ts';
import type { Unsealed } from './unseal.ts';

export interface Monitored extends StartContext {
  /** Milliseconds since the epoch. */
  readonly started: number;
  readonly storage: StoreAndJournal;
  readonly unsealed: Unsealed;
  readonly services: Services;
  readonly tls: Tls | undefined;
  /** Set if the listener of the XKS proxies has a certificate of its own. */
  readonly xksTls: Tls | undefined;
  readonly isStarting: () => boolean;
}

/** An expired certificate of the proxies is only a warning, because the other listeners still serve. */
const ofXks = (problem: string | undefined) => problem && `--xks-tls-cert: ${problem}`;

export interface StoredState extends HsmInventory {
  /** The time up to which changes are backed up, in ms since the epoch; 0 if there is no backup. */
  readonly backedUp: number;
  readonly overdueReviews: number;
  readonly isReplicationAsynchronous: boolean;
  /** In ms since the epoch; 0 if no loss of commits was ever accepted. */
  readonly lossAccepted: number;
  readonly hasOtherBackup: boolean;
  readonly seal: SealState;
  readonly tree: TreeStatus;
  readonly volumes: readonly CapturedDisk[];
  /** Undefined if no volume has needed the host yet. */
  readonly volumeHost: Partial<VolumeReply<'status'>> | undefined;
}

const LOW_BYTES = 50 * 1024 ** 3;
/** A repository gets a point every minute, even if nothing changes. A daily snapshot may be two hours late. */
const STALE_MS = { repository: 3_600_000, snapshot: 26 * 3_600_000 };
const SEAL_CHECK_MS = 3_600_000;
const HOST_WAIT_MS = 1000;
const CLUSTER_NOTICE_MS = 90 * DAY_MS;

/** Starts watching for problems. It runs with or without `--admin-listen`. */
export function startMonitoring(server: Monitored) {
  const { settings, storage, services, log, closing } = server;
  // The folders may be on different disks. Failed journal writes reveal only one of them.
  const disks = new DiskSpaceMonitor([
    { folder: settings.data, name: 'database' },
    {
      folder: journalPath(settings.data),
      name: 'journal',
      refused: () => storage.fileJournal?.failure?.code === 'full',
    },
  ]);
  closing.defer(() => disks.stop());
  const failures = new FailedAuthentication(storage.events, log);
  services.pipeline.onUnauthenticated = (head, sourceIp, code) => failures.add(head, sourceIp, code);
  closing.defer(() => failures.flush());
  // A failure is recorded in the seal's state.
  const sealCheck = setInterval(
    () => server.seal({ call: 'check' }).catch(() => undefined),
    SEAL_CHECK_MS,
  ).unref();
  closing.defer(() => clearInterval(sealCheck));
  const monitor = new Monitor(detectorsOf(server, disks, failures), () => readState(server), log);
  return { ...server, monitor, disks, failures };
}

export type Monitoring = ReturnType<typeof startMonitoring>;

function detectorsOf(
  server: Monitored,
  disks: DiskSpaceMonitor,
  failures: FailedAuthentication,
): Detectors<StoredState> {
  const { settings, clock, storage, unsealed, services, tls, xksTls } = server;
  const { pipeline, cloudHsm, runner } = services;
  const { missingEntries } = storage.audit;
  const { refused } = storage.freshRows;
  const { backups } = services;
  const staleMs = backups.path === null ? STALE_MS.snapshot : STALE_MS.repository;
  const inLastWeek = (time = 0) =>
    time > clock.now() - 7 * DAY_MS ? `last at ${new Date(time).toISOString()}` : undefined;
  return {
    // A sealed server has no front, so the supervisor reports this (server/sealed.ts).
    Sealed: () => undefined,
    Starting: () => (server.isStarting() ? 'the server is starting' : undefined),
    DatabaseUnavailable: () => services.catchUp?.problem,
    ClockOffset: () => services.joined?.election.clockProblem,
    JournalUnwritable: () => pipeline.unready,
    StartedOnRefusedRows: () =>
      storage.freshRows.mode === 'held' ? 'rows of the database contradict the journal' : undefined,
    DiskFull: () => disks.problem,
    EngineUnavailable: () => unsealed.watch.unready,
    HsmTampered: () => listed(cloudHsm.reconciler.tampered),
    ClusterUnavailable: () => listed(cloudHsm.reconciler.degraded),
    CertificateUnusable: () => tls?.validity.problem(clock.now()),
    SealSlotFailing: (stored) =>
      listed(stored?.seal.Slots.filter(({ Problem }) => Problem !== undefined).map(({ Id }) => Id) ?? []),
    KeyStoreUnusable: (stored) => idsWhere(stored?.keyStores, ({ state }) => state === 'FAILED'),
    ExternalKeyStoreFailing: (stored) =>
      idsWhere(
        stored?.keyStores,
        ({ id, state }) => state === 'CONNECTED' && services.kms.proxies.outcomes.isFailing(id),
      ),
    DeviceUnusable: (stored) => idsWhere(stored?.devices, ({ state }) => state === 'unusable'),
    UploadsRefused: () => services.s3.disk.problem,
    // The upkeep needs the database too, and the bucket must not be blamed for its outage.
    ObjectBucketFailing: () => (services.catchUp?.problem ? undefined : services.s3Upkeep?.failure),
    ObjectBucketDisputed: () => services.s3Upkeep?.dispute,
    VolumesFailing: (stored) => listed(stored?.volumeHost?.problems ?? []),
    VolumeNotServed: () => listed([...services.ec2.attachments.failures.keys()]),
    VolumeBackupStale: (stored) =>
      backups.path === null || backups.suspension.isDrill()
        ? undefined
        : idsWhere(
            stored?.volumes,
            ({ kind, captured, created }) =>
              (kind === 'volume' || captured === undefined) &&
              (captured ?? created) < clock.now() - STALE_MS.snapshot,
          ),
    JournalTampered: () => inLastWeek(storage.shared?.journal.tamperedAt),
    CommitsLost: (stored) => inLastWeek(stored?.lossAccepted),
    RowsRefused() {
      if (refused.size > 0 || storage.freshRows.mode === 'held') return `${refused.size} found so far`;
      return storage.audit.needsRestart?.() ? 'last uses or counts, which a restart rebuilds' : undefined;
    },
    JournalTruncated: () => (missingEntries > 0 ? `${missingEntries} entries` : undefined),
    CheckpointFailing: (stored) => stored?.tree.problem,
    WitnessDisagrees: (stored) => witnessProblems(stored, true),
    WitnessFailing: (stored) => witnessProblems(stored, false),
    BackupStale: (stored) =>
      settings.dev || backups.suspension.isDrill()
        ? undefined
        : stored && staleBackup(stored, clock.now() - staleMs),
    HsmUnavailable: (stored) => idsWhere(stored?.hsms, ({ isFaulty }) => isFaulty),
    DiskLow: () =>
      idsWhere(measureDisks(server), ({ bytes, total }) => bytes < Math.min(total / 10, LOW_BYTES)),
    StoreSizeUnknown: () =>
      server.live.current.storeSize === 0 ? storage.postgres?.database.name : undefined,
    CertificateRejected: () => tls?.rejection ?? xksTls?.rejection,
    CertificateExpiring: () =>
      tls?.validity.warning(clock.now()) ??
      ofXks(xksTls?.validity.problem(clock.now()) ?? xksTls?.validity.warning(clock.now())),
    ClusterCertificateExpiring: (stored) =>
      idsWhere(stored?.clusters, ({ expires }) => expires - clock.now() < CLUSTER_NOTICE_MS),
    AuthenticationFailures: () => failures.problem,
    CallsThrottled: () => services.budget.problem,
    BackupFailing: () => backups.continuous?.state.problem,
    BackupIncomplete: () =>
      listed(backups.continuous?.state.newest?.staleClusters.map(({ clusterId }) => clusterId) ?? []),
    ReplicationAsynchronous: (stored) =>
      stored?.isReplicationAsynchronous ? storage.postgres?.database.name : undefined,
    NotPromoted: () => (backups.suspension.isDrill() ? settings.data : undefined),
    AccountsSuspended: () => listed(backups.suspension.accounts.map(({ id }) => id)),
    NoLeader: () => services.joined?.election.leaderProblem,
    NodeLost: () =>
      listed(
        services.joined?.election.lostNodes.map(({ host, folder }) =>
          [host, folder ?? []].flat().join(':'),
        ) ?? [],
      ),
    SettingsDiffer: (stored) =>
      listed([
        ...(unsealed.sharedSettings?.differing() ?? []),
        ...(stored?.hasOtherBackup ? ['backup'] : []),
      ]),
    ErasureFailed: services.erasureProblem,
    JobFailing: () => listed(runner.status().failing ?? []),
    SettingsNotApproved: () => listed(unsealed.custodians.heldBack()),
    ReviewsOverdue: (stored) => (stored?.overdueReviews ? `${stored.overdueReviews} overdue` : undefined),
    ClockInDoubt: () => {
      const jobs = runner.status();
      return jobs.clock === 'trusted' ? undefined : (jobs.message ?? jobs.clock);
    },
  };
}

async function readState({ seal, clock, storage, unsealed, services }: Monitored): Promise<StoredState> {
  const newest = (await listBackups(unsealed.rows)).findLast(
    ({ value }) => value.status === 'Complete' && value.kind === undefined,
  );
  return {
    ...(await hsmInventory(services.cloudHsm, services.kms.keyStores)),
    seal: await seal({ call: 'describe' }),
    tree: await services.tree.status(),
    overdueReviews: (await listActions(unsealed.rows)).filter((one) => isReviewOverdue(one, clock.now()))
      .length,
    isReplicationAsynchronous: (await storage.postgres?.isReplicationAsynchronous()) ?? false,
    lossAccepted: await lossAcceptedAt(unsealed.rows),
    hasOtherBackup: await services.backups.differsFromLeader(),
    volumes: await capturedTimes(unsealed.rows),
    volumeHost: await volumeHostStatus(services),
    backedUp: Math.max(newest?.value.created ?? 0, services.backups.continuous?.state.newest?.time ?? 0),
  };
}

async function volumeHostStatus({ volumeHost }: Services): Promise<StoredState['volumeHost']> {
  if (volumeHost.state === 'unused') return undefined;
  const silent = { problems: [volumeHost.problem ?? 'the volume host does not answer'] };
  if (volumeHost.problem !== undefined) return silent;
  return Promise.race([
    volumeHost.call('status', {}).catch(() => silent),
    delay(HOST_WAIT_MS, silent, { ref: false }),
  ]);
}

const witnessProblems = (stored: StoredState | undefined, isDisagreement: boolean) =>
  listed(
    (stored?.tree.checkpoint?.witnesses ?? [])
      .filter(({ problem, disagrees = false }) => problem !== undefined && disagrees === isDisagreement)
      .map(({ key, problem }) => `${witnessName(key)}: ${problem}`),
  );

function staleBackup({ backedUp }: StoredState, oldest: number): string | undefined {
  if (backedUp === 0) return 'no complete backup is recorded';
  return backedUp < oldest ? `the newest is of ${new Date(backedUp).toISOString()}` : undefined;
}

/** Measures the disk under each folder that exists. A node of several has only the database, if its size is declared. */
export const measureDisks = ({
  settings: { data },
  services: { databaseSpace },
}: Pick<Monitored, 'settings' | 'services'>): readonly (FreeSpace & { readonly id: string })[] =>
  (databaseSpace === undefined
    ? Object.entries({ database: data, journal: journalPath(data), objects: objectsPath(data) }).map(
        ([id, folder]) => ({ id, ...freeSpace(folder) }),
      )
    : [{ id: 'database', ...databaseSpace.free }]
  ).filter(({ total }) => Number.isFinite(total));

const listed = (names: readonly string[]): string | undefined => names.join(', ') || undefined;

const idsWhere = <T extends { readonly id: string }>(
  all: readonly T[] | undefined,
  is: (item: T) => boolean,
) => listed((all ?? []).filter(is).map(({ id }) => id));
