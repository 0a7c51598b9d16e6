/** The services behind the front's APIs. */

import { endRestore, finishRestore } from '../../backup/restore/finish.ts';
import { restoreTable, Suspension } from '../../backup/restore/suspension.ts';
import { bindBackup } from '../../backup/start.ts';
import type { Call } from '../../core/call.ts';
import type { HsmHosts } from '../../hsm-host/hosts.ts';
import { commitsForHosts } from '../../log/host-commits.ts';
import { identityRow } from '../../log/identity.ts';
import { hasRefusedRows, requireAllowedWhileHeld } from '../../log/operations/refused-rows.ts';
import { INDEX_JOB, indexJob } from '../../log/rebuild-indexes.ts';
import { findProof } from '../../log/tree/anchor.ts';
import { restoreAuthority } from '../../operator/tls/stored-authority.ts';
import { archivesInDatabase, archivesInFolder } from '../../orders/archive-store.ts';
import { orderJobs } from '../../orders/index.ts';
import type { OrderParts } from '../../orders/parts.ts';
import { addressMatcher, clientOf } from '../../platform/api/http/trusted-proxies.ts';
import { JournalBudget } from '../../platform/api/journal-budget.ts';
import { Pipeline } from '../../platform/api/pipeline.ts';
import { accountTable } from '../../platform/auth/accounts.ts';
import { PolicyAuthorizer } from '../../platform/auth/policy-authorizer.ts';
import { CatchUp } from '../../platform/database/catch-up.ts';
import { StoreError } from '../../platform/database/contract.ts';
import { createEraser } from '../../platform/database/eraser.ts';
import { isAlive } from '../../platform/database/nodes.ts';
import { DatabaseSpace } from '../../platform/database/postgres/space.ts';
import { erasureFailedPath, journalPath } from '../../platform/files/data-files.ts';
import { freeSpace } from '../../platform/files/disk-space.ts';
import { ClockGuard } from '../../platform/jobs/clock-guard.ts';
import type { JobHandler, JobStatus } from '../../platform/jobs/job-runner.ts';
import { JobRunner } from '../../platform/jobs/job-runner.ts';
import { ServiceHost } from '../../platform/service/host.ts';
import type { SharedPlatform } from '../../platform/service/platform.ts';
import { ROTATION_JOB, rotationJob } from '../../seal/domain-keys/rotation.ts';
import { startRotationSchedule } from '../../seal/domain-keys/rotation-schedule.ts';
import { cloudHsmService } from '../../services/cloudhsm/index.ts';
import { ec2Service } from '../../services/ec2/index.ts';
import { services } from '../../services/index.ts';
import { kmsService, OrderKeys } from '../../services/kms/index.ts';
import { lockholmService } from '../../services/lockholm/index.ts';
import { s3Service } from '../../services/s3/index.ts';
import type { VolumeClient } from '../../volume-host/client.ts';
import { identityForHosts } from './hsm-hosts.ts';
import type { JoinedNode } from './node.ts';
import { refusedServices } from './postgres.ts';
import type { StartContext, StoreAndJournal } from './store-and-journal.ts';
import { openServerTree } from './tree.ts';
import type { Unsealed } from './unseal.ts';
import { remoteVolumeHost } from './volume-host.ts';

const NO_JOBS: JobStatus = { running: 0, clock: 'trusted', held: [] };

/** Starts the services, backups and jobs. A pending restore is completed before any of them is used. */
export async function startServices(
  opening: StartContext,
  storage: StoreAndJournal,
  unsealed: Unsealed,
  hsmHost: HsmHosts,
  localVolumes: VolumeClient,
  joined: JoinedNode | undefined,
) {
  const { settings, live, log, clock, closing } = opening;
  const { store, commits, node, leader, audit, events, freshRows } = storage;
  const { engine, domain, rows, authenticator, restore } = unsealed;
  const { data } = settings;
  const warn = (event: string, facts: Readonly<Record<string, unknown>>): void => log.warn(event, facts);

  const hostCommits = storage.postgres && commitsForHosts(storage.postgres, rows);
  const remoteVolumes = remoteVolumeHost(settings, rows, hostCommits, log);
  const volumeHost = remoteVolumes?.client ?? localVolumes;
  closing.defer(() => hsmHost.close());
  closing.defer(() => volumeHost.close());

  const { erase, problem: erasureProblem } = createEraser(store, erasureFailedPath(data), warn);

  let runner: JobRunner | undefined;
  let wake: (() => void) | undefined;
  const suspension = new Suspension(rows);
  const { isSuspended, isDrill } = suspension;
  // The journal was opened with the given retention, before the approved or shared one was known.
  storage.retention.isPaused = () =>
    suspension.isAnySuspended() || live.own.journalRetentionDays !== live.current.journalRetentionDays;
  const authorizer = suspension.guard(new PolicyAuthorizer(rows));
  // Removals wait for the backup to start, because the last run may have left content to copy.
  const removals = Promise.withResolvers<() => Promise<boolean>>();

  const databaseSpace =
    storage.postgres &&
    closing.use(new DatabaseSpace(storage.postgres.database, () => live.current.storeSize));
  const measure = () => databaseSpace?.free ?? freeSpace(journalPath(data));
  const budget = new JournalBudget({
    bytesPerDay: () => live.current.journalBudget,
    // Each node sees only its part of a flood, so it counts only its part of the space.
    freeBytes: () => measure().bytes / countNodes(joined),
    clock,
    log,
  });
  const catchUp = storage.postgres && closing.adopt(new CatchUp(rows, log), (open) => open.stop());
  const pipeline = new Pipeline({
    catchUp: catchUp?.run,
    ...events,
    budget,
    rows,
    authorizer,
    log,
    beforeResolve(call) {
      if (freshRows.mode === 'held') requireAllowedWhileHeld(call);
      return (joined && requireRightClock(call, joined)) ?? suspension.check(call);
    },
    beforeAnswer: commits.beforeAnswer,
    clientOf: clientOf(addressMatcher(settings.trustedProxies)),
  });
  const { lastTimeFound } = audit;
  const guard = new ClockGuard({ rows, lastTime: () => lastTimeFound });
  const tree = await openServerTree(opening, storage, unsealed);
  const deferred: (() => void)[] = [];
  const shared: SharedPlatform = {
    rows,
    feed: rows,
    peers: joined && catchUp && { catchUp: catchUp.run, site: joined.site, databaseSpace: measure },
    clock,
    guard,
    log,
    engine,
    hsmHost,
    volumeHost,
    authorizer,
    audit,
    tree,
    hasRefusedRows: (account) => hasRefusedRows(freshRows, rows, account),
    live,
    closing,
    erase,
    backup: {
      isSuspended,
      isDrill,
      withheldMaterial: commits.withheldMaterial,
      mayRemove: async () => (await removals.promise)(),
    },
    attestationRoots: unsealed.custodians.attestationRoots,
    sessionKeys: () => domain.inForce.sessionKeys,
    wakeJobs: () => wake?.(),
    onReady: (work) => void deferred.push(work),
    whileLeading(work) {
      let stop: (() => Promise<void>) | undefined;
      closing.defer(() => stop?.());
      deferred.push(() => {
        stop = leader.whileLeading(work);
      });
    },
  };
  const host = new ServiceHost({
    services,
    shared,
    events: { ...events, rows },
    pipeline,
    refused: refusedServices(settings),
  });
  // A restore needs these two, and the others must not see its rows before it is complete.
  const kms = await host.use(kmsService);
  const cloudHsm = await host.use(cloudHsmService);
  if (restore !== undefined) {
    if (joined === undefined) await restoreAuthority(data, rows, authenticator);
    const domainKeys = domain.inForce.keys.map(({ id }) => id);
    await finishRestore(restore, {
      ...events,
      rows,
      clusters: cloudHsm.images,
      volumeHost,
      domainKeys,
    });
    // This voids the entries that the restore left behind, and ties those from here on to the new log.
    await freshRows.log.anchor(await findProof(rows), [identityRow]);
  }
  await suspension.load();
  // If the start fails, the removals that wait must end before their services can close.
  using _ = { [Symbol.dispose]: () => removals.resolve(async () => false) };
  for (const service of services) await host.use(service);
  if (restore !== undefined) await endRestore(restore, data, storage.postgres?.database);
  const { s3, upkeep: s3Upkeep } = await host.use(s3Service);
  const { questions } = await host.use(lockholmService);
  const backup = await bindBackup(opening, storage, unsealed, {
    host,
    clusters: cloudHsm.images,
    volumeHost,
    guard,
    suspension,
  });
  const progress: OrderParts['progress'] = new Map();
  const orders = {
    ...events,
    rows,
    archives: storage.postgres
      ? archivesInDatabase(storage.postgres.database, measure)
      : archivesInFolder(data),
    services: host.running,
    keys: new OrderKeys(kms, clock),
    progress,
    progressOf: (id: string) =>
      runner === undefined ? joined?.election.roster.leader?.value.orders?.[id] : progress.get(id),
    wakeJobs: shared.wakeJobs,
  };
  const handlers: Record<string, JobHandler> = {
    ...orderJobs(orders),
    [INDEX_JOB]: indexJob(rows),
    [ROTATION_JOB]: rotationJob({ domain, rows, engine, erase }),
  };
  for (const { definition, started } of host.running)
    for (const [kind, handler] of Object.entries(definition.jobs(started))) {
      if (Object.hasOwn(handlers, kind)) throw new Error(`two services have jobs of kind ${kind}`);
      handlers[kind] = handler;
    }
  // A former leader can no longer commit, so a new one takes over its jobs without waiting for their leases.
  const owner = joined === undefined ? node : 'leader';
  shared.whileLeading((term) => {
    const own = new JobRunner({
      rows,
      clock,
      guard,
      owner,
      handlers,
      isSuspended,
      beforeRun: catchUp?.run,
      log: warn,
    });
    progress.clear();
    [runner, wake] = [own, () => void term.run(() => own.poll())];
    own.start();
    return () => {
      runner = undefined;
      return own.stop();
    };
  });
  if (joined !== undefined)
    joined.report.work = () =>
      runner ? { jobs: runner.status(), orders: Object.fromEntries(progress) } : {};
  const rotation = {
    ...events,
    domain,
    rows,
    log: warn,
    get rotationDays() {
      return live.current.domainKeyRotationDays;
    },
  };
  shared.whileLeading(() => startRotationSchedule(rotation));
  shared.whileLeading(tree.lead);
  const hostsIdentity = await identityForHosts(settings, rows);
  // A restored or held server runs no jobs, yet journals at this clock's time. The next start must find the doubt.
  if (isDrill() || freshRows.mode === 'held') await guard.check(clock.now());
  // From here on the server acts on what it reads, so a refused row is an error.
  if (freshRows.mode === 'starting') freshRows.mode = 'serving';
  let isLive = false;
  const goLive = async (): Promise<void> => {
    if (freshRows.mode === 'held') return;
    await backup.start();
    if (isLive) return;
    isLive = true;
    hsmHost.open(hostsIdentity, hostCommits);
    remoteVolumes?.open(hostsIdentity);
    for (const work of deferred) work();
  };
  // Only a restore suspends accounts. Another node may then promote the server, or resume an account.
  const followRestore = async (): Promise<void> => {
    if (!isDrill() && !suspension.isAnySuspended()) return;
    await suspension.load();
    if (!isDrill()) goLive().catch((error: unknown) => log.error('this node was not promoted', { error }));
  };
  for (const table of [accountTable, restoreTable]) rows.watch(table, followRestore);
  // The feed may have named such a change while the services started.
  if (joined !== undefined) await suspension.load();
  if (isDrill())
    log.warn(
      'this server was restored from a backup: all accounts are suspended until lockholm backup promote',
    );
  else await goLive();
  removals.resolve(freshRows.mode === 'held' ? async () => false : backup.mayRemove);
  const backups = { ...backup, goLive };
  return {
    host,
    pipeline,
    catchUp,
    budget,
    databaseSpace,
    kms,
    cloudHsm,
    volumeHost,
    ec2: await host.use(ec2Service),
    s3,
    s3Upkeep,
    questions,
    backups,
    orders,
    tree,
    guard,
    joined,
    runner: { status: () => runner?.status() ?? joined?.election.roster.leader?.value.jobs ?? NO_JOBS },
    erase,
    erasureProblem,
  };
}

function countNodes(joined: JoinedNode | undefined): number {
  const roster = joined?.election.roster;
  return roster?.nodes.filter(({ value }) => isAlive(value, roster.time)).length || 1;
}

/** A node with a wrong clock would honour expired sessions and end retentions early. The operator can still ask it. */
function requireRightClock({ caller }: Pick<Call, 'caller'>, { election }: JoinedNode): undefined {
  const problem = election.clockProblem;
  if (problem !== undefined && caller.type !== 'Operator') throw new StoreError('unavailable', problem);
}

export type Services = Awaited<ReturnType<typeof startServices>>;
