/** Composes the services and the other subsystems of a front. */

import { erasureFailedPath } from '../../base/files/data-files.ts';
import type { HsmHosts } from '../../keys/hsm-host/hosts.ts';
import type { VolumeClient } from '../../keys/volume-host/client.ts';
import { Activation } from '../backup/restore/activation.ts';
import { endRestore, finishRestore } from '../backup/restore/finish.ts';
import { isRestoredCopy, Suspension } from '../backup/restore/suspension.ts';
import { bindBackup } from '../backup/start.ts';
import { HandOver } from '../backup/stop/hand-over.ts';
import { hasRefusedRows } from '../log/operations/refused-rows.ts';
import { openServerTree } from '../log/tree/open.ts';
import { withDefinitions } from '../operator/subsystems.ts';
import { restoreAuthority } from '../operator/tls/stored-authority.ts';
import { startOrders } from '../orders/index.ts';
import { createEraser } from '../platform/database/eraser.ts';
import { countIfNew } from '../platform/database/recount.ts';
import { ClockGuard } from '../platform/jobs/clock-guard.ts';
import { LeaderJobs } from '../platform/jobs/leader-jobs.ts';
import { ServiceHost } from '../platform/service/host.ts';
import type { SharedPlatform } from '../platform/service/platform.ts';
import { jobsOf } from '../platform/service/subsystem.ts';
import { startSeal } from '../seal/index.ts';
import { cloudHsmService } from '../services/cloudhsm/index.ts';
import { ec2Service } from '../services/ec2/index.ts';
import { services } from '../services/index.ts';
import { kmsService } from '../services/kms/index.ts';
import { identityForHosts, useHosts } from './hosts.ts';
import type { JoinedFront } from './node.ts';
import { openPipeline } from './pipeline.ts';
import { refusedServices } from './postgres.ts';

/** Starts the services, backups and jobs. A pending restore is completed before any of them is used. */
export async function startServices(front: JoinedFront, hsmHost: HsmHosts, localVolumes: VolumeClient) {
  const { settings, live, log, rows, freshRows, joined } = front;
  const suspension = new Suspension(rows);
  using activation = new Activation({ ...front, suspension });
  const base = await openBase(front, suspension, useHosts(front, hsmHost, localVolumes));
  const host = await startHost(base, activation);
  // A disk that is full must not stop the start, and the next one counts again.
  await countIfNew(front).catch((error: unknown) => log.warn('the ledger could not be counted', { error }));
  front.retention.isPaused = async () =>
    suspension.isAnySuspended() ||
    base.handOver.isPaused ||
    // The journal was opened with the given retention, before the approved or shared one was known.
    live.own.journalRetentionDays !== live.current.journalRetentionDays ||
    (await base.guard.check(front.clock.now())) !== undefined;
  const { clusterImages: clusters } = await host.use(cloudHsmService);
  const { attachments } = await host.use(ec2Service);
  const backup = await bindBackup({ ...base, host, clusters, attachments });
  const identity = await identityForHosts(settings, rows);
  const outside = { backup, openHosts: () => base.openHosts(identity) };
  const backups = { ...backup, goLive: () => activation.activate(outside) };

  const others = withDefinitions({
    seal: startSeal({ ...base, isRestoredCopy: () => isRestoredCopy(rows) }, activation.whileLeading),
    log: base,
    backup: backups,
    orders: await startOrders({ ...base, host }),
  });

  activation.whileLeading(
    base.jobs.work({
      ...base,
      // A former leader can no longer commit, so a new one takes over its jobs without waiting for their leases.
      owner: joined === undefined ? front.node : 'leader',
      handlers: jobsOf([...others, ...host.running]),
      isCompared: backup.isCompared,
      beforeRun: base.catchUp?.run,
      log: (event, facts) => log.warn(event, facts),
    }),
  );
  activation.whileLeading(base.tree.lead);
  activation.whileLeading(backup.fillReplacementHosts);
  // A restored or held server runs no jobs, yet journals at this clock's time. The next start must find the doubt.
  if (suspension.isDrill() || freshRows.mode === 'held') await base.guard.check(front.clock.now());
  // From here on the server acts on what it reads, so a refused row is an error.
  if (freshRows.mode === 'starting') freshRows.mode = 'serving';
  await activation.begin(outside, joined !== undefined);
  return { ...base, host, others, backups };
}

/** The front once its services run. `others` are the subsystems that are not services. */
export type ServingFront = Awaited<ReturnType<typeof startServices>>;

/** Adds the parts that services and other subsystems share. */
async function openBase(front: JoinedFront, suspension: Suspension, hosts: ReturnType<typeof useHosts>) {
  const { settings, log, store, rows, audit, joined } = front;
  const eraser = createEraser(store, erasureFailedPath(settings.data), (event, facts) =>
    log.warn(event, facts),
  );
  const { lastTimeFound } = audit;
  const handOver = await HandOver.open(rows);
  return {
    ...front,
    ...hosts,
    ...(await openPipeline(front, suspension, handOver)),
    suspension,
    handOver,
    // No timer may run while a tenant cannot cancel it.
    isSuspended: (account: string) => handOver.isPaused || suspension.isSuspended(account),
    erase: eraser.erase,
    erasureProblem: eraser.problem,
    guard: new ClockGuard({ rows, lastTime: () => lastTimeFound }),
    tree: await openServerTree(front),
    jobs: new LeaderJobs(joined),
  };
}

type Base = Awaited<ReturnType<typeof openBase>>;

async function startHost(base: Base, activation: Activation): Promise<ServiceHost> {
  const { settings, postgres, events, rows, pipeline, restore, joined, authenticator } = base;
  const shared = platformOf(base, activation);
  const host = new ServiceHost({
    services,
    shared,
    events: { ...events, rows, ledger: base.ledger },
    pipeline,
    refused: refusedServices(settings),
  });
  // A restore needs these two, and the others must not see its rows before it is complete.
  await host.use(kmsService);
  const { clusterImages: clusters } = await host.use(cloudHsmService);
  if (restore !== undefined) {
    if (joined === undefined) await restoreAuthority(settings.data, rows, authenticator);
    const domainKeys = base.domain.inForce.keys.map(({ id }) => id);
    await finishRestore(restore, { ...events, rows, clusters, volumeHost: base.volumeHost, domainKeys });
    // A server that keeps its own data may have been handed over, and would then refuse its promotion.
    const { record } = base.handOver;
    if (record !== undefined && base.handOver.isPaused) {
      await base.guard.recordTimeOff(record.began, base.clock.now());
      await base.handOver.update(record, () => 'delete');
    }
  }
  await base.suspension.load();
  for (const service of services) await host.use(service);
  if (restore !== undefined) await endRestore(restore, settings.data, postgres?.database);
  return host;
}

function platformOf(
  base: Base,
  { mayRemove, isCompared, onReady, whileLeading }: Activation,
): SharedPlatform {
  const { rows, clock, guard, log, engine, hsmHost, volumeHost, authorizer, audit, tree, live, closing } =
    base;
  const {
    joined,
    catchUp,
    isSuspended,
    suspension: { isDrill },
  } = base;
  return {
    ...{ rows, clock, guard, log, engine, hsmHost, volumeHost, authorizer, audit, tree, live, closing },
    feed: rows,
    ledger: base.ledger,
    peers: joined &&
      catchUp && {
        catchUp: catchUp.run,
        databaseSpace: base.freeSpace,
      },
    hasRefusedRows: (account) => hasRefusedRows(base.freshRows, rows, account),
    erase: base.erase,
    backup: { isSuspended, isDrill, withheldMaterial: base.commits.withheldMaterial, mayRemove, isCompared },
    attestationRoots: base.custodians.attestationRoots,
    sessionKeys: () => base.domain.inForce.sessionKeys,
    wakeJobs: base.jobs.wake,
    onReady,
    whileLeading,
  };
}
