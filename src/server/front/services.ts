/** The services behind the front's APIs. */
import { readFile } from 'node:fs/promises';
import { lockholmVersion } from '../../cli/version.ts';
import type { HostClient } from '../../hsm-host/client.ts';
import { Backups } from '../../operator/backup/backups.ts';
import { ClusterBackups } from '../../services/cloudhsm/operator/cluster-backups.ts';
import { finishRestore } from '../../operator/backup/finish-restore.ts';
import { erasureFailedPath, journalPath } from '../../operator/data-files.ts';
import { startRotationSchedule } from '../../operator/domain-keys/rotation-schedule.ts';
import { openEnforcement } from '../../platform/auth/enforcement.ts';
import { PolicyAuthorizer } from '../../platform/auth/policy-authorizer.ts';
import { createEraser } from '../../platform/database/eraser.ts';
import { bindCloudHsm } from '../../services/cloudhsm/start.ts';
import { startJobs } from './jobs.ts';
import { bindKeyStores } from '../../services/kms/key-stores/start.ts';
import { bindKms } from '../../services/kms/start.ts';
import { serviceEvents } from '../../platform/service/events.ts';
import type { StartContext, StoreAndJournal } from './store-and-journal.ts';
import type { Unsealed } from './unseal.ts';

/** Starts KMS, CloudHSM, key stores, backups and jobs. A pending restore is completed before any of them is used. */
export async function startServices(
  { settings, live, log, clock, closing }: StartContext,
  { store, node, audit, events }: StoreAndJournal,
  { engine, domain, rows, restore }: Unsealed,
  hsmHost: HostClient,
) {
  const { data, regions } = settings;
  const { lastUsage, lastTimeFound } = audit;
  const warn = (event: string, facts: Readonly<Record<string, unknown>>): void => log.warn(event, facts);
  const { cloudHsm, clusters, reconciler } = bindCloudHsm({ ...events, rows, host: hsmHost, settings, warn });
  closing.defer(() => hsmHost.close());
  const own = serviceEvents({ ...events, rows });
  const { erase, problem: erasureProblem } = createEraser(store, erasureFailedPath(data), warn);
  const keyStores = bindKeyStores({ rows, engine, events: own, clusters, clock, warn, erase });
  closing.defer(() => keyStores.stores.connections.stop());
  let wake = (): void => undefined;
  const authorizer = new PolicyAuthorizer({ rows, bindsRoot: (): boolean => enforcement.isOn });
  const kms = bindKms({
    authorizer,
    rows,
    erase,
    warn,
    engine,
    events: own,
    lastUsage,
    keyStores,
    takesChosenIds: settings.dev,
    keyQuota: () => live.current.keyQuota,
    attestationRoots: await readOptional(settings.attestationRoots),
    limitsRequests: () => live.current.requestQuotas === 'aws',
    serves: (region) => regions.length === 0 || regions.includes(region),
    wake: () => wake(),
  });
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
  const clusterBackups = new ClusterBackups({ cloudHsm, keyStores: keyStores.keyStores, log: warn });
  const source = {
    store,
    engine,
    domain,
    data,
    journalFolder: journalPath(data),
    lockholm: lockholmVersion(),
    clusters: clusterBackups,
  };
  const backups = new Backups({ ...events, ...source, rows, log: warn });
  await backups.recover();
  closing.defer(() => backups.stop());
  closing.defer(() => reconciler.stop());
  const { guard, runner } = startJobs({
    rows,
    engine,
    domain,
    kms,
    keyStores: keyStores.stores,
    cloudHsm,
    clock,
    node,
    lastTimeFound,
    log,
  });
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
  void reconciler.reconcileAll();
  void keyStores.stores.connections.warm();
  return {
    authorizer,
    kms,
    cloudHsm,
    clusters,
    reconciler,
    clusterBackups,
    backups,
    guard,
    runner,
    erasureProblem,
  };
}

const readOptional = async (path: string | null): Promise<string | undefined> =>
  path === null ? undefined : readFile(path, 'utf8');

export type Services = Awaited<ReturnType<typeof startServices>>;
