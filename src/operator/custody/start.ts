/** Connects the custody report with the services of this front. */

import { custodyApi } from '../../custody/api.ts';
import { Clusters } from '../../custody/collect/clusters.ts';
import { declarationsIn } from '../../custody/declarations.ts';
import { withNodes } from '../../custody/node-hosts.ts';
import { Reporter } from '../../custody/report/reporter.ts';
import { tenantApi } from '../../custody/tenant/api.ts';
import { Pacer } from '../../custody/tenant/pacer.ts';
import { type ServerSources, tenantSources } from '../../custody/tenant/sources.ts';
import { HsmError } from '../../hsm/protocol/errors.ts';
import { modes } from '../../hsm/protocol/values.ts';
import { newLogWarnings } from '../../log/identity.ts';
import { rowWarnings } from '../../log/operations/refused-rows.ts';
import { retryConflicts } from '../../platform/database/conflict.ts';
import type { Rows } from '../../platform/database/rows-contract.ts';
import { dueTimeOf, jobTable, kindPrefix } from '../../platform/jobs/job-record.ts';
import type { OperatorOperation } from '../../platform/service/operator/operation.ts';
import type { Services } from '../../server/front/services.ts';
import type { StoreAndJournal } from '../../server/front/store-and-journal.ts';
import type { Unsealed } from '../../server/front/unseal.ts';
import type { CloudHsm, ClusterRecord } from '../../services/cloudhsm/index.ts';
import { recordExports } from '../../services/cloudhsm/index.ts';
import { volumeMachines } from '../../services/ec2/index.ts';
import { DESTROY, ERASE, EXPIRE } from '../../services/kms/index.ts';
import type { Settings } from '../../settings/settings.ts';
import type { ServerFacts } from '../parts.ts';
import { listAccess } from './list-access.ts';
import { copiedHsmBackups, knownBackups, machineOf } from './machine.ts';
import { custodyOperations } from './operations.ts';

export interface CustodyParts {
  readonly settings: Settings;
  readonly storage: StoreAndJournal;
  readonly unsealed: Unsealed;
  readonly services: Services;
  /** Whether the bucket key is unwrapped in memory. `wrapped` is its wrapped form in base64. */
  readonly isBucketKeyOpen: (wrapped: string) => boolean;
}

/** Connects the report with the service `lockholm`, and returns the same operations for the operator. */
export function bindCustody(parts: CustodyParts, server: ServerFacts): readonly OperatorOperation[] {
  const sources = sourcesOf(parts, server);
  parts.services.questions.connect(async (account) =>
    tenantApi(await tenantSources(sources, account), account),
  );
  const reporter = new Reporter(sources.all);
  return [...custodyOperations(custodyApi(reporter, sources.all.tree)), listAccess(reporter)];
}

function sourcesOf(
  { settings, storage, unsealed, services, isBucketKeyOpen }: CustodyParts,
  server: ServerFacts,
): ServerSources {
  const { listen, data } = settings;
  const { audit, events } = storage;
  const { rows, domain } = unsealed;
  const { cloudHsm } = services;
  const { clock } = events;
  const now = () => clock.now();
  const machine = async () => ({
    volumeMachines: await volumeMachines(rows),
    ...(await withNodes(
      await machineOf(server, listen.host),
      rows,
      domain.inForce.sealGeneration,
      services.joined !== undefined,
    )),
  });
  const clusters: ServerSources['clusters'] = {
    rows,
    now,
    machine,
    copied: () => copiedHsmBackups(rows),
    serverBackups: () => knownBackups(rows, data),
    otherMachine: settings.hsmHost?.host,
    moreMachines: settings.hsmHosts.map(({ address }) => address.host),
    isOtherHere: (id) =>
      cloudHsm.host.remote.some(({ machineId, isAtOwnAddress }) => machineId === id && isAtOwnAddress),
    stateOf: (id) => cloudHsm.host.state(id),
    isUnattended: (id) => modes[cloudHsm.host.status(id)?.mode ?? 0] === 'unattended',
    refreshStatus: (hsmId) => refreshHsmStatus(hsmId, cloudHsm),
    recordExports: (cluster) => recordedExports(cluster, cloudHsm),
  };
  const all: ServerSources['all'] = {
    rows,
    now,
    machine,
    get declared() {
      return server.facts();
    },
    declarations: () => declarationsIn(rows),
    declarationsEntries: () => unsealed.declarations.all(),
    backups: () => knownBackups(rows, data),
    domainKeys: async () => (await domain.settled()).keys.map(({ id }) => id),
    sessionKeysSince: () => domain.inForce.sessionKeys.at(-1)?.created ?? 0,
    isDevFolder: () => domain.inForce.isDev,
    warnings: async () => [...(await rowWarnings(storage.freshRows, rows)), ...(await newLogWarnings(rows))],
    erasurePending: () => erasurePending(rows, clock.now()),
    isBucketKeyOpen,
    keyOutputs: audit.keyOutputs,
    receipts: audit.receipts,
    permissionsChangedAt: audit.permissionsChangedAt,
    checksNoSignatures: () => settings.dev,
    hsm: new Clusters(clusters),
    journal: audit.journal,
    tree: services.tree,
  };
  return { all, clusters, pace: new Pacer().wait };
}

async function refreshHsmStatus(hsmId: string, { host }: CloudHsm): Promise<void> {
  try {
    await host.call('describe', { hsmId });
  } catch (error) {
    if (!(error instanceof HsmError)) throw error;
  }
}

/** The reconciler may be recording the same exports, so retry after a conflict. */
const recordedExports = (cluster: ClusterRecord, cloudHsm: CloudHsm): Promise<boolean> =>
  retryConflicts(() => recordExports(cluster, cloudHsm));

/**
 * Whether deleted data may still be in the files of the store. Overdue jobs count too, because they may wait while
 * the clock is in doubt.
 */
export async function erasurePending(rows: Rows, now: number): Promise<boolean> {
  const first = await Promise.all(
    [ERASE, DESTROY, EXPIRE].map((kind) => rows.scan(jobTable, kindPrefix(kind), { limit: 1 })),
  );
  return first.some(([job], index) => job !== undefined && (index === 0 || dueTimeOf(job.id) <= now));
}
