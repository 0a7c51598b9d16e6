/** The services behind the front's APIs. */

import { lockholmVersion } from '../../cli/version.ts';
import type { HostClient } from '../../hsm-host/client.ts';
import { Backups } from '../../operator/backup/backups.ts';
import { finishRestore } from '../../operator/backup/finish-restore.ts';
import { erasureFailedPath, journalPath } from '../../operator/data-files.ts';
import { ROTATION_JOB, rotationJob } from '../../operator/domain-keys/rotation.ts';
import { startRotationSchedule } from '../../operator/domain-keys/rotation-schedule.ts';
import { addressMatcher, clientOf } from '../../platform/api/http/trusted-proxies.ts';
import { JournalBudget } from '../../platform/api/journal-budget.ts';
import { Pipeline } from '../../platform/api/pipeline.ts';
import { openEnforcement } from '../../platform/auth/enforcement.ts';
import { PolicyAuthorizer } from '../../platform/auth/policy-authorizer.ts';
import { ClockGuard } from '../../platform/database/clock-guard.ts';
import { freeSpace } from '../../platform/database/disk-space.ts';
import { createEraser } from '../../platform/database/eraser.ts';
import type { JobHandler } from '../../platform/database/job-runner.ts';
import { JobRunner } from '../../platform/database/job-runner.ts';
import { ServiceHost } from '../../platform/service/host.ts';
import type { SharedPlatform } from '../../platform/service/platform.ts';
import { cloudHsmService } from '../../services/cloudhsm/index.ts';
import { services } from '../../services/index.ts';
import { kmsService } from '../../services/kms/index.ts';
import { s3Service } from '../../services/s3/index.ts';
import type { StartContext, StoreAndJournal } from './store-and-journal.ts';
import type { Unsealed } from './unseal.ts';

/** Starts the services, backups and jobs. A pending restore is completed before any of them is used. */
export async function startServices(
  { settings, live, log, clock, closing }: StartContext,
  { store, node, audit, events }: StoreAndJournal,
  { engine, domain, rows, restore }: Unsealed,
  hsmHost: HostClient,
) {
  const { data } = settings;
  const warn = (event: string, facts: Readonly<Record<string, unknown>>): void => log.warn(event, facts);

  closing.defer(() => hsmHost.close());

  const { erase, problem: erasureProblem } = createEraser(store, erasureFailedPath(data), warn);

  let wake = (): void => undefined;
  const authorizer = new PolicyAuthorizer({ rows, bindsRoot: (): boolean => enforcement.isOn });

  const budget = new JournalBudget({
    bytesPerDay: () => live.current.journalBudget,
    freeBytes: () => freeSpace(journalPath(data)).bytes,
    clock,
    log,
  });
  const pipeline = new Pipeline({
    ...events,
    budget,
    rows,
    authorizer,
    log,
    clientOf: clientOf(addressMatcher(settings.trustedProxies)),
  });
  const { lastTimeFound } = audit;
  const guard = new ClockGuard({ rows, lastTime: () => lastTimeFound });
  const deferred: (() => void)[] = [];
  const shared: SharedPlatform = {
    rows,
    clock,
    guard,
    log,
    engine,
    hsmHost,
    authorizer,
    audit,
    live,
    closing,
    erase,
    sessionKeys: () => domain.inForce.sessionKeys,
    wakeJobs: () => wake(),
    onReady: (work) => void deferred.push(work),
  };
  const host = new ServiceHost({ services, shared, events: { ...events, rows }, pipeline });
  // A restore needs these two, and the others must not see its rows before it is complete.
  const kms = await host.use(kmsService);
  const cloudHsm = await host.use(cloudHsmService);
  if (restore !== undefined) {
    const facts = await finishRestore(restore, {
      ...events,
      kms,
      rows,
      data,
      clusterTimers: cloudHsm.timers,
    });
    log.warn('the data folder was restored from a backup', facts);
  }
  // A restore can turn enforcement on, so it is read afterwards.
  const enforcement = await openEnforcement(rows);
  for (const service of services) await host.use(service);
  const { s3 } = await host.use(s3Service);
  const source = {
    store,
    engine,
    domain,
    data,
    journalFolder: journalPath(data),
    lockholm: lockholmVersion(),
    clusters: cloudHsm.clusterBackups,
  };
  const backups = new Backups({ ...events, ...source, rows, log: warn });
  await backups.recover();
  closing.defer(() => backups.stop());
  const handlers: Record<string, JobHandler> = {
    [ROTATION_JOB]: rotationJob({ domain, rows, engine, erase }),
  };
  for (const { definition, started } of host.running)
    for (const [kind, handler] of Object.entries(definition.jobs(started))) {
      if (Object.hasOwn(handlers, kind)) throw new Error(`two services have jobs of kind ${kind}`);
      handlers[kind] = handler;
    }
  const runner = new JobRunner({ rows, clock, guard, owner: node, handlers, log: warn });
  runner.start();
  wake = () => void runner.poll();
  closing.defer(() => runner.stop());
  const rotation = {
    ...events,
    domain,
    rows,
    log: warn,
    get rotationDays() {
      return live.current.domainKeyRotationDays;
    },
  };
  closing.defer(startRotationSchedule(rotation));
  for (const work of deferred) work();
  return { host, pipeline, budget, kms, cloudHsm, s3, backups, guard, runner, erasureProblem };
}

export type Services = Awaited<ReturnType<typeof startServices>>;
