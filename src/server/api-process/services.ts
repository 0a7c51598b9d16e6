/**
 * The fourth stage of startup (api-process.ts): starts the AWS services and the other subsystems, such as the
 * backup, the scrub (which finds and repairs damaged data) and the background jobs, and connects them to each
 * other.
 *
 * `Suspension` tracks which accounts may not be served. `Activation` delays background work and connections
 * to other machines until the server is active: a restored server is active only once the operator promotes
 * it.
 */

import { hasRefusedRows } from '@lockholm/audit-tree/operations/refused-rows';
import { openServerTree } from '@lockholm/audit-tree/tree/open';
import {
  Activation,
  type BoundBackup,
  BulkSpace,
  bindBackup,
  finishRestore,
  HandOver,
} from '@lockholm/backup/api-process';
import { erasureFailedPath } from '@lockholm/base/files/data-files';
import { repeat } from '@lockholm/base/scheduling/repeat';
import { cloudHsmService } from '@lockholm/cloudhsm';
import { keptBackups } from '@lockholm/custody-report/sources/server';
import { ec2Service } from '@lockholm/ebs';
import type { HsmHosts } from '@lockholm/keys/hsm-host/hosts';
import type { VolumeClient } from '@lockholm/keys/volume-host/client';
import { kmsService } from '@lockholm/kms';
import { startOrders } from '@lockholm/operator/orders';
import { withDefinitions } from '@lockholm/operator/subsystems';
import { findAuthorityProblem } from '@lockholm/operator/tls/settle-authority';
import type { RetentionRules } from '@lockholm/platform/audit/retention';
import { Suspension } from '@lockholm/platform/auth/suspension';
import { getLastRestore } from '@lockholm/platform/auth/suspension/restore-record';
import { DeletionGuard } from '@lockholm/platform/database/deletion-guard';
import { createEraser } from '@lockholm/platform/database/eraser';
import { ClockGuard } from '@lockholm/platform/jobs/clock-guard';
import { LeaderJobs } from '@lockholm/platform/jobs/leader-jobs';
import { ServiceHost } from '@lockholm/platform/service/host';
import type { SharedPlatform } from '@lockholm/platform/service/platform';
import { jobsOf } from '@lockholm/platform/service/subsystem';
import { openScrub } from '@lockholm/scrub/start';
import { startSeal } from '@lockholm/seal-rotation';
import { renewSecrets, retryRenewal } from '@lockholm/seal-rotation/renewal';
import { requireNoDamagedRows } from '@lockholm/seal-rotation/rotation';
import { services } from '@lockholm/service-registry';
import { useHosts } from './hosts.ts';
import { openPipeline } from './pipeline.ts';
import { startCounting } from './recounts.ts';
import type { Base, Hosts, JoinedApiProcess, ServingApiProcess } from './stages.ts';

const RECHECK_ACCOUNTS_MS = 10_000;

/** Starts the services, backups and jobs. A pending restore is completed before any of them is used. */
export async function startServices(
  apiProcess: JoinedApiProcess,
  hsmHost: HsmHosts,
  localVolumes: VolumeClient,
): Promise<ServingApiProcess> {
  const { log, rows, freshRows, membership } = apiProcess;
  const suspension = new Suspension(rows, apiProcess.clock);
  using activation = new Activation({ ...apiProcess, suspension });
  const base = await openBase(apiProcess, suspension, useHosts(apiProcess, hsmHost, localVolumes));
  const host = await startHost(base, activation);
  await startCounting(apiProcess);
  const { clusterImages: clusters } = await host.use(cloudHsmService);
  const { attachments } = await host.use(ec2Service);
  const backup = await bindBackup({ ...base, deployment: membership.backup, host, clusters, attachments });
  apiProcess.retention.begin(retentionRules(base, backup));
  const identity = await membership.identityForHosts();
  const outside = { backup, openHosts: () => base.openHosts(identity) };
  const backups = { ...backup, goLive: () => activation.activate(outside) };
  const scrub = await openScrub({
    ...base,
    host,
    tiles: base.tree.tiles,
    copies: backup.copies,
    captures: backup.captures,
    database: base.databaseWatch.facts.database?.name,
    isBackupActive: () => activation.isActive,
    isPaused: () => base.handOver.isPaused,
  });

  const others = withDefinitions({
    seal: startSeal(
      {
        ...base,
        sealChanges: membership.sealChanges,
        isRestoredCopy: async () => (await getLastRestore(rows))?.value.promoted === 'no',
        checkRows: () => requireNoDamagedRows(base),
        findLastCopies: backup.findSealedLastCopies,
        findAuthorityProblem: async () =>
          base.settings.tls === 'auto' ? findAuthorityProblem(base.settings.data, rows) : undefined,
      },
      activation.whileLeading,
    ),
    log: base,
    backup: backups,
    scrub,
    orders: await startOrders({ ...base, archives: base.databaseWatch.archives, host }),
  });

  const subsystems = [...others, ...host.running];
  activation.whileLeading(
    base.jobs.work({
      ...base,
      owner: membership.jobOwner,
      handlers: jobsOf(subsystems),
      isCompared: backup.isCompared,
      awaitsRecovery: (account) => base.handOver.isPaused || !suspension.allows(account, 'operatorJobs'),
      beforeRun: base.databaseWatch.catchUp,
      log: (event, facts) => log.warn(event, facts),
    }),
  );
  activation.whileLeading(base.tree.lead);
  activation.whileLeading(backup.fillReplacementHosts);
  // No jobs run on a restored server or in recovery mode, so let the clock guard record the time here.
  // Otherwise a clock jump before the server goes live would count as downtime.
  if (!suspension.serverAllows('production') || freshRows.mode === 'recovery')
    await base.guard.check(apiProcess.clock.now());
  // From here on the server acts on what it reads, so a database row that contradicts the audit log is an
  // error.
  if (freshRows.mode === 'starting') freshRows.mode = 'serving';
  await activation.begin(outside, membership.backup);
  // New key material is refused until the backup has started, so the renewal of the server's secrets cannot
  // come earlier.
  const renewal = { ...base, subsystems };
  if (activation.isActive) await renewSecrets(renewal);
  activation.whileLeading(retryRenewal(renewal));
  return { ...base, host, others, backups, scrub };
}

/** Returns the rules for deleting old entries of the audit log. */
function retentionRules(base: Base, backup: BoundBackup): RetentionRules {
  const { live, clock, guard, suspension, handOver, freshRows, tree } = base;
  const isPaused = async (): Promise<boolean> =>
    !suspension.serverAllows('logExpiry') ||
    handOver.isPaused ||
    // The audit log was opened with this process's own retention setting, before the value that the
    // custodians have approved or the nodes share was known.
    live.own.auditRetentionDays !== live.current.auditRetentionDays ||
    (await guard.check(clock.now())) !== undefined;
  return {
    days: async () => ((await isPaused()) ? undefined : live.current.auditRetentionDays || undefined),
    neededIndex: () => Math.min(freshRows.neededIndex, tree.needed, backup.neededIndex()),
    announce: base.announceExpiry,
  };
}

/** Adds the parts that services and other subsystems share. */
async function openBase(apiProcess: JoinedApiProcess, suspension: Suspension, hosts: Hosts): Promise<Base> {
  const { settings, log, store, rows, audit, membership } = apiProcess;
  const eraser = createEraser(store, erasureFailedPath(settings.data), (event, facts) =>
    log.warn(event, facts),
  );
  const { lastTimeFound } = audit;
  const handOver = await HandOver.open(rows);
  return {
    ...apiProcess,
    ...hosts,
    ...(await openPipeline(apiProcess, suspension, handOver)),
    suspension,
    handOver,
    // No scheduled action may run while the tenant cannot cancel it.
    isSuspended: (account: string) => handOver.isPaused || !suspension.allows(account, 'jobs'),
    areDeletionsHeld: (account: string) => handOver.isPaused || !suspension.allows(account, 'deletions'),
    erase: eraser.erase,
    erasureProblem: eraser.problem,
    guard: new ClockGuard({ rows, lastTime: () => lastTimeFound }),
    deletionGuard: new DeletionGuard(apiProcess),
    ...(await openServerTree({ ...apiProcess, bundles: membership.bundles, backedUp: membership.backedUp })),
    jobs: new LeaderJobs(membership.heartbeats),
  };
}

async function startHost(base: Base, activation: Activation): Promise<ServiceHost> {
  const { events, rows, pipeline, restore, membership } = base;
  const shared = platformOf(base, activation);
  const host = new ServiceHost({
    services,
    shared,
    events: { ...events, rows, ledger: base.ledger },
    pipeline,
    refused: membership.refusedServices,
  });
  // Start only KMS and CloudHSM first. A restore needs these two, and the other services must not see the
  // restored rows before the restore is complete.
  await host.use(kmsService);
  const { clusterImages: clusters } = await host.use(cloudHsmService);
  if (restore !== undefined) {
    if (!restore.isStolen) await membership.restoreFiles(restore);
    const domainKeys = base.domain.inForce.keys.map(({ id }) => id);
    await finishRestore(restore, { ...events, rows, clusters, volumeHost: base.volumeHost, domainKeys });
    // Clear any hand-over (a planned move to another server). A server that was recovered with its own data
    // may still have that record, and would then refuse to be promoted.
    const { record } = base.handOver;
    if (record !== undefined && base.handOver.isPaused) {
      await base.guard.recordTimeOff(record.began, base.clock.now());
      await base.handOver.update(record, () => 'delete');
    }
  }
  await base.suspension.load();
  const notChecked = (error: unknown) => base.log.warn('damaged accounts were not checked again', { error });
  base.closing.defer(repeat(RECHECK_ACCOUNTS_MS, () => base.suspension.recheckDamaged().catch(notChecked)));
  for (const service of services) await host.use(service);
  if (restore !== undefined) await membership.endRestore(restore);
  return host;
}

/** Collects the components that every service may use. */
function platformOf(
  base: Base,
  { mayRemove, isCompared, onReady, whileLeading }: Activation,
): SharedPlatform {
  const { rows, clock, guard, log, engine, hsmHost, volumeHost, authorizer, audit, tree, live, closing } =
    base;
  const { isSuspended, suspension } = base;
  const isDrill = () => !suspension.serverAllows('production');
  return {
    rows,
    clock,
    guard,
    log,
    engine,
    hsmHost,
    volumeHost,
    authorizer,
    audit,
    tree,
    live,
    closing,
    feed: rows,
    deletionGuard: base.deletionGuard,
    ledger: base.ledger,
    peers: base.databaseWatch.peers,
    hasRefusedRows: (account) => hasRefusedRows(base.freshRows, rows, account),
    isDatabaseCorrupt: () => base.store.damage() !== undefined,
    erase: base.erase,
    backup: {
      isSuspended,
      areDeletionsHeld: base.areDeletionsHeld,
      isSuspendedByOperator: (account) => !suspension.allows(account, 'connections'),
      watchSuspensions: suspension.watch,
      isDrill,
      space: new BulkSpace(clock, () => (isDrill() ? undefined : base.commits.backupState)),
      withheldMaterial: base.commits.withheldMaterial,
      mayRemove,
      isCompared,
      keptPeriods: () => keptBackups(rows, live.current.data),
    },
    attestationRoots: base.custodians.attestationRoots,
    sessionKeys: () => base.domain.inForce.sessionKeys,
    wakeJobs: base.jobs.wake,
    onReady,
    whileLeading,
  };
}
