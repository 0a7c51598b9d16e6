/**
 * Connects the custody report, which works out who can read each resource, to the facts that it needs from
 * this API process and its services.
 */

import { gapWarnings } from '@lockholm/audit-tree/history/gaps';
import { newLogWarnings } from '@lockholm/audit-tree/identity';
import { rowWarnings } from '@lockholm/audit-tree/operations/refused-rows';
import type { ServerTree } from '@lockholm/audit-tree/tree/tree';
import { replacedWarnings } from '@lockholm/backup/inspect';
import type { ListAccessRequest } from '@lockholm/base/aws/shapes/lockholm';
import { isLoopbackNetwork } from '@lockholm/base/net/loopback';
import { cloudHsmService, ReportReadings, weakenQuorum } from '@lockholm/cloudhsm';
import { type ApiProcessSources, CustodyThread, type SharedApi } from '@lockholm/custody-report';
import {
  copiedHsmBackups,
  declarationsIn,
  earlierHostNames,
  findCompanyAccounts,
  findFilesTogether,
  knownBackups,
  machineOf,
  machineTraits,
  observeSeal,
  readKeyHosts,
  suppliedIssuersOf,
  withNodes,
} from '@lockholm/custody-report/sources/server';
import { modes } from '@lockholm/keys/hsm/protocol/values';
import { DESTROY, ERASE, EXPIRE, kmsService } from '@lockholm/kms';
import { findKeyWarnings, findUnusableReason, lockholmService } from '@lockholm/lockholm-api';
import type { FreshRows } from '@lockholm/platform/audit/fresh-rows/fresh-rows';
import type { Audit } from '@lockholm/platform/audit/open-audit';
import type { Store } from '@lockholm/platform/database/contract';
import { ignoreDamage } from '@lockholm/platform/database/damage';
import type { Rows } from '@lockholm/platform/database/rows-contract';
import { hasOverdueJob } from '@lockholm/platform/jobs/job-record';
import { kindNames } from '@lockholm/platform/machines/names';
import type { ServiceHost } from '@lockholm/platform/service/host';
import { s3Service } from '@lockholm/s3';
import type { Domain } from '@lockholm/seal-rotation/domain-keys/domain';
import { widestHost } from '@lockholm/settings/console';
import { remoteHsmHosts } from '@lockholm/settings/hsm-hosts';
import type { StartContext } from '@lockholm/settings/start-context';
import { type RegisterParts, readers } from '../machines/register.ts';
import type { ServerFacts } from '../parts.ts';
import { settingSecrets, usedSecrets } from './setting-files.ts';

interface CustodyStart extends Pick<StartContext, 'settings' | 'clock'> {
  readonly rows: Rows;
  readonly store: Pick<Store, 'damage'>;
  readonly scrub: { pruningStopped(): string | undefined };
  readonly domain: Domain;
  readonly audit: Audit;
  readonly freshRows: FreshRows;
  readonly tree: ServerTree;
  readonly host: ServiceHost;
  readonly isNode: boolean;
  readonly areDeletionsHeld: (account: string) => boolean;
}

const CORRUPTION_WARNING =
  'The database is corrupt, so this report may omit objects. Until the server is restored, its backup keeps deleted keys and objects beyond the retention period.';

/** A `catch` handler that keeps damage from stopping the rest of the report. */
const warnOfDamage = (error: unknown): readonly string[] =>
  ignoreDamage(error) ?? ['Keys at risk could not be checked, because stored data is damaged.'];

export type ServerCustody = Awaited<ReturnType<typeof startCustody>>;

/**
 * Starts the custody report, makes it available to tenants through the service `lockholm`, and returns its
 * API for the operator.
 */
export async function startCustody(apiProcess: CustodyStart, server: ServerFacts) {
  const keyHosts = async () =>
    readKeyHosts(apiProcess.rows, await observeSeal({ ...apiProcess, seal: server.seal }));
  const thread = new CustodyThread(await sourcesOf(apiProcess, server, { rows: apiProcess.rows, keyHosts }));
  const { questions } = await apiProcess.host.use(lockholmService);
  questions.connect((account, name, input) => thread.answer(account, name, input as never) as never);
  const api: SharedApi = {
    AskCustody: (input) => thread.answer(undefined, 'AskCustody', input),
    CompareEncryption: (input) => thread.answer(undefined, 'CompareEncryption', input),
    ExplainCustody: (input) => thread.answer(undefined, 'ExplainCustody', input),
    ReportCustody: (input) => thread.answer(undefined, 'ReportCustody', input),
  };
  return {
    api,
    keyHosts,
    whoCan: (input: ListAccessRequest) => thread.answer(undefined, 'ListAccess', input),
  };
}

async function sourcesOf(
  apiProcess: CustodyStart,
  server: ServerFacts,
  register: RegisterParts,
): Promise<ApiProcessSources> {
  const { settings, clock, rows, domain, audit, host, isNode } = apiProcess;
  const { data } = settings;
  const cloudHsm = await host.use(cloudHsmService);
  const { s3 } = await host.use(s3Service);
  const { materials } = await host.use(kmsService);
  const lockholm = await host.use(lockholmService);
  const readings = new ReportReadings(cloudHsm);
  const isCorrupt = () => apiProcess.store.damage() !== undefined;
  const backups = () =>
    knownBackups(rows, settings, isCorrupt() || apiProcess.scrub.pruningStopped() !== undefined);
  const now = () => clock.now();
  const machine = async () => ({
    ...(await readSharedMachines(register)),
    ...(await withNodes(
      await machineOf(server, widestHost(settings), settings.recoveryFolder),
      rows,
      domain.inForce.sealGeneration,
      isNode,
    )),
  });
  const clusters: ApiProcessSources['clusters'] = {
    rows,
    now,
    machine,
    copied: () => copiedHsmBackups(rows, data),
    serverBackups: backups,
    otherMachine: settings.hsmHost?.host,
    hsmHosts: remoteHsmHosts(settings).map(({ address: { host }, account }) => ({ host, account })),
    isOtherHere: (id) =>
      cloudHsm.host.remote.some(({ machineId, isAtOwnAddress }) => machineId === id && isAtOwnAddress),
    stateOf: (id) => cloudHsm.host.state(id),
    isAutoUnlock: (id) => modes[cloudHsm.host.status(id)?.mode ?? 0] === 'automatic',
    weakenQuorum: (cluster) => weakenQuorum(cluster, cloudHsm.host),
    recordExports: (cluster) => readings.read(cluster),
  };
  const all: ApiProcessSources['all'] = {
    rows,
    now,
    async machine() {
      const own = await machine();
      const companyAccounts = own.hasRecoveryFolder ? await findCompanyAccounts(rows) : [];
      const { signIn, signInClient, signInClaim, signInAccount } = server.access?.() ?? settings;
      return {
        ...own,
        earlierNames: earlierHostNames(await declarationsIn(rows)),
        settingSecrets: settingSecrets(settings),
        companyAccounts,
        signInAccount,
        hasRemoteProxy: own.hasRemoteProxy || !settings.trustedProxies.every(isLoopbackNetwork),
        signIn: { signIn, signInClient, signInClaim },
      };
    },
    isNode,
    get declared() {
      return server.facts();
    },
    declarations: () => declarationsIn(rows),
    declarationsEntries: audit.declarations,
    backups,
    filesTogether: async () =>
      findFilesTogether(
        settings,
        await server.seal({ call: 'describe' }),
        await backups(),
        usedSecrets(settings),
      ),
    domainKeys: async () => (await domain.settled()).keys.map(({ id }) => id),
    sessionKeysSince: () => domain.inForce.sessionKeys.at(-1)?.created ?? 0,
    isDevFolder: () => domain.inForce.isDev,
    suppliedIssuers: () => suppliedIssuersOf(server.issuerFiles()),
    warnings: async () => [
      ...(await rowWarnings(apiProcess.freshRows, rows)),
      ...(await newLogWarnings(rows)),
      ...(await gapWarnings(rows)),
      ...(isCorrupt() ? [CORRUPTION_WARNING] : []),
      ...replacedWarnings(data),
      ...(await cloudHsm.clusterImages.replacedWarnings()),
    ],
    keyWarnings: (account) =>
      findKeyWarnings(lockholm, account).then(
        ({ warnings }) => warnings.map(({ detail }) => detail),
        warnOfDamage,
      ),
    unusableReason: (arn) => findUnusableReason(lockholm, arn),
    erasurePending: () => erasurePending(rows, clock.now(), apiProcess.areDeletionsHeld),
    // On a node, assume that every bucket's key is in memory, because the caches of other nodes are not
    // known.
    isBucketKeyOpen: isNode ? () => true : s3.keys.isOpen,
    isMaterialWithheld: (rowId) => materials.isWithheld(rowId),
    keyOutputs: audit.keyOutputs,
    deliveries: audit.deliveries,
    permissionsChangedAt: audit.permissionsChangedAt,
    checksNoSignatures: () => settings.dev,
    journal: audit.journal,
    tree: apiProcess.tree,
  };
  return { all, clusters };
}

/** Reads the part of the list of the server's hosts that every tenant's report may name. */
export async function readSharedMachines(register: RegisterParts) {
  const keyHosts = await register.keyHosts();
  const parts = { ...register, keyHosts: async () => keyHosts };
  const kinds = kindNames.filter((kind) => machineTraits[kind].shownTo === 'every tenant');
  const registered = (await Array.fromAsync(kinds, (kind) => readers[kind].read(parts))).flat();
  return { registered, ...(keyHosts && { keyHosts }) };
}

/**
 * Whether deleted data may still be in the files of the database. Overdue jobs that delete key material count
 * too, because they may wait while the clock is in doubt, or may have failed after their deletion.
 * A job that a suspension holds back has deleted nothing, and must not affect the answers of other accounts.
 */
async function erasurePending(
  rows: Rows,
  now: number,
  isHeld: (account: string) => boolean,
): Promise<boolean> {
  const pending = await Promise.all([
    hasOverdueJob(rows, ERASE, Number.POSITIVE_INFINITY),
    ...[DESTROY, EXPIRE].map((kind) => hasOverdueJob(rows, kind, now, isHeld)),
  ]);
  return pending.includes(true);
}
