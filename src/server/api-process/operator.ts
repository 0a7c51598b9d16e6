/**
 * Assembles the operator service, which answers administrative commands on a local socket, from the
 * operations of all subsystems.
 */

import { backupStatus } from '@lockholm/backup';
import type { Service } from '@lockholm/base/aws/call';
import { lockholmVersion } from '@lockholm/base/files/version';
import { cloudHsmService, hsmStatus } from '@lockholm/cloudhsm';
import { kmsService } from '@lockholm/kms';
import { operatorSubsystem } from '@lockholm/operator';
import { startCustody } from '@lockholm/operator/custody/start';
import type { OperatorParts, ServerFacts } from '@lockholm/operator/parts';
import { describeSandbox } from '@lockholm/operator/sandbox';
import { operatorService } from '@lockholm/operator/service';
import { s3Service } from '@lockholm/s3';
import type { MonitoredApiProcess } from './stages.ts';

/**
 * The URLs of the API and of `--admin-listen`, and the default Region. The API's URL is known only once the
 * server listens.
 */
type Endpoints = Pick<ServerFacts, 'endpoint' | 'remoteEndpoint' | 'adminEndpoint' | 'region'>;

export async function startOperator(apiProcess: MonitoredApiProcess, endpoints: Endpoints): Promise<Service> {
  const { rows, engine, clock, audit, host, jobs, tree, membership } = apiProcess;
  const server = await serverFacts(apiProcess, endpoints);
  const cloudHsm = await host.use(cloudHsmService);
  const { keyStores } = await host.use(kmsService);
  const parts: OperatorParts = {
    rows,
    engine,
    clock,
    server,
    jobs,
    tree,
    store: apiProcess.store,
    ledger: apiProcess.ledger,
    tables: apiProcess.tables,
    journal: audit.journal,
    missingEntries: audit.missingEntries,
    backup: () => backupStatus(apiProcess.backups),
    clockGuard: apiProcess.guard,
    sealedRules: apiProcess.custodians.sealedRules,
    hsms: () => hsmStatus({ cloudHsm, keyStores, clusterBackups: cloudHsm.clusterBackups }),
    engines: () => apiProcess.watch.states(),
  };
  const custody = await startCustody({ ...apiProcess, isNode: membership.isNode }, server);
  const { hasHistory } = membership;
  return operatorService(parts, [
    ...operatorSubsystem.operatorOperations({ ...apiProcess, parts, custody, links: apiProcess, hasHistory }),
    ...[...host.running, ...apiProcess.others].flatMap(({ definition, started }) =>
      definition.operatorOperations(started),
    ),
  ]);
}

async function serverFacts(apiProcess: MonitoredApiProcess, endpoints: Endpoints): Promise<ServerFacts> {
  const { settings, live } = apiProcess;
  const { s3 } = await apiProcess.host.use(s3Service);
  return {
    ...endpoints,
    version: lockholmVersion(),
    // The supervisor's process, because signals must go there.
    processId: process.ppid,
    settingsFile: process.env.LOCKHOLM_CONFIG ?? '',
    started: apiProcess.started,
    data: settings.data,
    seal: apiProcess.seal,
    facts: () => live.current.facts,
    issuerFiles: () => live.current.webIdentityKeys,
    access: () => ({ ...live.current, dev: apiProcess.custodians.isDev }),
    sandbox: () => describeSandbox(live.current),
    ...(settings.objects !== null && { objectBucket: `${settings.objects} at ${settings.objectsEndpoint}` }),
    ...apiProcess.databaseWatch.facts,
    problems: () => apiProcess.monitor.inspect(),
    heartbeat: apiProcess.heartbeat,
    scrapes: apiProcess.scrapes,
    findLastDrill: apiProcess.findLastDrill,
    certificates: () => apiProcess.trust.entries(),
    measureDisks: apiProcess.measureDisks,
    diskProblem: () => apiProcess.disks.problem ?? s3.disk.problem,
    throttling: () => apiProcess.budget.problem,
  };
}
