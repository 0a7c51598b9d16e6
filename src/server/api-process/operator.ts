/**
 * Assembles the operator service, which answers administrative commands on a local socket, from the
 * operations of all subsystems.
 */

import type { Service } from '../../base/aws/call.ts';
import { lockholmVersion } from '../../base/files/version.ts';
import { backupStatus } from '../backup/status.ts';
import { startCustody } from '../operator/custody/start.ts';
import { operatorSubsystem } from '../operator/index.ts';
import type { OperatorParts, ServerFacts } from '../operator/parts.ts';
import { describeSandbox } from '../operator/sandbox.ts';
import { operatorService } from '../operator/service.ts';
import { cloudHsmService, hsmStatus } from '../services/cloudhsm/index.ts';
import { kmsService } from '../services/kms/index.ts';
import { s3Service } from '../services/s3/index.ts';
import type { MonitoredFront } from './stages.ts';

/** The URLs of the API and of `--admin-listen`. The first is known once the server listens. */
type Endpoints = Pick<ServerFacts, 'endpoint' | 'remoteEndpoint' | 'adminEndpoint' | 'region'>;

export async function startOperator(front: MonitoredFront, endpoints: Endpoints): Promise<Service> {
  const { rows, engine, clock, audit, host, jobs, tree, membership } = front;
  const server = await serverFacts(front, endpoints);
  const cloudHsm = await host.use(cloudHsmService);
  const { keyStores } = await host.use(kmsService);
  const parts: OperatorParts = {
    rows,
    engine,
    clock,
    server,
    jobs,
    tree,
    store: front.store,
    ledger: front.ledger,
    tables: front.tables,
    journal: audit.journal,
    missingEntries: audit.missingEntries,
    backup: () => backupStatus(front.backups),
    clockGuard: front.guard,
    sealedRules: front.custodians.sealedRules,
    hsms: () => hsmStatus({ cloudHsm, keyStores, clusterBackups: cloudHsm.clusterBackups }),
    engines: () => front.watch.states(),
  };
  const custody = await startCustody({ ...front, isNode: membership.isNode }, server);
  const { hasHistory } = membership;
  return operatorService(parts, [
    ...operatorSubsystem.operatorOperations({ ...front, parts, custody, links: front, hasHistory }),
    ...[...host.running, ...front.others].flatMap(({ definition, started }) =>
      definition.operatorOperations(started),
    ),
  ]);
}

async function serverFacts(front: MonitoredFront, endpoints: Endpoints): Promise<ServerFacts> {
  const { settings, live } = front;
  const { s3 } = await front.host.use(s3Service);
  return {
    ...endpoints,
    version: lockholmVersion(),
    // The supervisor's process, because signals must go there.
    processId: process.ppid,
    settingsFile: process.env.LOCKHOLM_CONFIG,
    started: front.started,
    data: settings.data,
    seal: front.seal,
    facts: () => live.current.facts,
    issuerFiles: () => live.current.webIdentityKeys,
    access: () => ({ ...live.current, dev: front.custodians.isDev }),
    sandbox: () => describeSandbox(live.current),
    ...(settings.objects !== null && { objectBucket: `${settings.objects} at ${settings.objectsEndpoint}` }),
    ...front.databaseWatch.facts,
    problems: () => front.monitor.inspect(),
    certificates: () => front.trust.entries(),
    measureDisks: front.measureDisks,
    diskProblem: () => front.disks.problem ?? s3.disk.problem,
    throttling: () => front.budget.problem,
  };
}
