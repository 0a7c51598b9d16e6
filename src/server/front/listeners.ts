/** Starts the listeners: the API on its port, and the operator's service on its socket. Both use one pipeline. */

import { lockholmVersion } from '../../cli/version.ts';
import { metadata as iam } from '../../core/shapes/iam.ts';
import { metadata as sts } from '../../core/shapes/sts.ts';
import { journalPath } from '../../operator/data-files.ts';
import { OPERATOR_ACCOUNT } from '../../platform/service/operator/operation.ts';
import { addExportReceipt } from '../../services/cloudhsm/operator/add-export-receipt.ts';
import { backUpHsmClusters } from '../../services/cloudhsm/operator/back-up-hsm-clusters.ts';
import { createBackup } from '../../operator/operations/create-backup.ts';
import { deleteBackup } from '../../operator/operations/delete-backup.ts';
import { describeBackup } from '../../operator/operations/describe-backup.ts';
import { describeDomain } from '../../operator/operations/describe-domain.ts';
import { enforcePolicies } from '../../services/kms/operator/enforce-policies.ts';
import { getStorageUsage } from '../../services/s3/operator/get-storage-usage.ts';
import { hsmStatus } from '../../services/cloudhsm/operator/hsm-status.ts';
import { listBackups } from '../../operator/operations/list-backups.ts';
import { listHsmClusters } from '../../services/cloudhsm/operator/list-hsm-clusters.ts';
import { listKeyAccess } from '../../services/kms/operator/list-key-access.ts';
import { reloadSettings } from '../../operator/operations/reload-settings.ts';
import { resetKeyPolicy } from '../../services/kms/operator/reset-key-policy.ts';
import { revokeSessions } from '../../operator/operations/revoke-sessions.ts';
import { rotateDomainKey } from '../../operator/operations/rotate-domain-key.ts';
import { setStorageLimit } from '../../services/s3/operator/set-storage-limit.ts';
import { describeStorageCheck, startStorageCheck } from '../../services/s3/operator/storage-check.ts';
import type { ServerFacts } from '../../operator/parts.ts';
import { recordDeclarations } from '../../operator/record-declarations.ts';
import { operatorService } from '../../operator/service.ts';
import { placeOperatorSocket } from '../../operator/socket.ts';
import { AwsJson } from '../../platform/api/aws-json.ts';
import { AwsQuery } from '../../platform/api/aws-query/protocol.ts';
import { HttpListener, type ListenerLimits } from '../../platform/api/http/listener.ts';
import { addressMatcher, clientOf } from '../../platform/api/http/trusted-proxies.ts';
import { JournalBudget } from '../../platform/api/journal-budget.ts';
import { OperatorJson, operatorCaller } from '../../platform/api/operator-json.ts';
import { Pipeline } from '../../platform/api/pipeline.ts';
import type { Protocol } from '../../platform/api/protocol.ts';
import { RpcV2Cbor } from '../../platform/api/rpc-v2-cbor/protocol.ts';
import { DevAuthenticator } from '../../platform/auth/dev/authenticator.ts';
import { Directory } from '../../platform/auth/directory/directory.ts';
import { SigV4Verifier } from '../../platform/auth/sigv4/verifier.ts';
import { DiskSpaceMonitor, freeSpace } from '../../platform/database/disk-space.ts';
import { cloudHsmService } from '../../services/cloudhsm/service.ts';
import { iamService } from '../../services/iam/behaviour.ts';
import { kmsService } from '../../services/kms/behaviour.ts';
import type { StorageCheck } from '../../services/s3/model/storage/storage-check.ts';
import { stsService, stsSignatures } from '../../services/sts/service.ts';
import { unsignedOperations } from '../../services/sts/unsigned-operations.ts';
import { explainListenError, listenOn, localEndpoint } from '../endpoint.ts';
import { ensureAccount } from '../ensure-account.ts';
import { prepareClients } from '../first-account.ts';
import { authorityPath } from '../tls/authority-files.ts';
import { openTls, type TlsCertificate } from '../tls/tls.ts';
import { type CustodyParts, custodyOperations } from './custody.ts';
import { devProtocol } from './dev.ts';
import type { LiveSettings } from './live-settings.ts';
import { openS3, s3Signatures } from '../../services/s3/start.ts';
import type { Services } from './services.ts';
import { HOME_REGION, type StartContext, type StoreAndJournal } from './store-and-journal.ts';
import { bindTagging } from './tagging.ts';
import type { Unsealed } from './unseal.ts';

/** The heartbeat interval on the operator's socket. Commands time out after missing several heartbeats. */
const HEARTBEAT_MS = 5_000;
const LOOPBACK = ['127.0.0.0/8', '::1'];

/** Resolves when clients can connect and have the files that they need. */
export async function startListening(
  opening: StartContext & { readonly started: number },
  storage: StoreAndJournal,
  unsealed: Unsealed,
  services: Services,
) {
  const { settings, live, log, clock, closing, started } = opening;
  const { rows, engine, watch } = unsealed;
  const { data, listen } = settings;
  const region = settings.regions[0] ?? HOME_REGION;
  let endpoint = '';
  let starting: string | undefined = 'the server is starting';
  const disks = monitorDisks(storage, data);
  closing.defer(() => disks.stop());
  const unready = () => {
    const full = disks.problem;
    return starting ?? pipeline.unready ?? full ?? watch.unready;
  };
  const degraded = () =>
    services.reconciler.isDegraded
      ? 'an HSM cluster is locked or does not run, so KMS keys in it cannot be used: lockholm status'
      : undefined;
  const { authorizer } = services;
  const budget = new JournalBudget({
    bytesPerDay: () => live.current.journalBudget,
    freeBytes: () => freeSpace(journalPath(data)).bytes,
    clock,
    log,
  });
  const pipeline = new Pipeline({
    ...storage.events,
    budget,
    rows,
    authorizer,
    log,
    clientOf: clientOf(addressMatcher(settings.trustedProxies)),
  });
  closing.defer(() => pipeline.throttled.flush());
  const tls = await openTls(settings, log);
  const listenerOf = (
    protocols: readonly Protocol[],
    limits: Partial<ListenerLimits>,
    certificate?: TlsCertificate,
  ) => new HttpListener({ pipeline, protocols, log, unready, degraded, limits, tls: certificate });
  const served = settings.regions.length > 0 && { regions: new Set(settings.regions) };
  const policies = new Map([...s3Signatures, ...stsSignatures]);
  const ensure = ensureAccount(rows, storage.events);
  const sessionKeys = () => unsealed.domain.inForce.sessionKeys;
  const signatures = settings.dev
    ? new DevAuthenticator(
        { rows, clock, sessionKeys, ...served, ensureAccount: ensure, domain: settings.s3Domain },
        policies,
      )
    : new SigV4Verifier({ rows, engine, clock, sessionKeys, ...served }, policies);
  const kms = kmsService(services.kms);
  const s3 = await openS3(opening, storage, unsealed, {
    pipeline,
    authorizer,
    kms,
    signatures,
    guard: services.guard,
  });
  const operator = operatorOf(
    { settings, storage, unsealed, services, isBucketKeyOpen: s3.keys.isOpen },
    {
      version: lockholmVersion(),
      // The supervisor's process, because signals must go there.
      processId: process.ppid,
      started,
      endpoint: () => endpoint,
      data,
      seal: settings.seal,
      region,
      facts: () => live.current.facts,
      diskProblem: () => disks.problem ?? s3.disk.problem,
      throttling: () => budget.problem,
      erasureProblem: services.erasureProblem,
    },
    live,
    s3.check,
  );
  const tagging = bindTagging({
    pipeline,
    rows,
    kms: services.kms,
    kmsService: kms,
    bucketTags: s3.tagChanges,
  });
  const jsonAndCborServices = new Map([
    ['BaldrApiService', cloudHsmService(services.cloudHsm)],
    ['ResourceGroupsTaggingAPI_20170126', tagging],
  ]);
  const json = new AwsJson(
    signatures,
    new Map([['TrentService', kms], ...jsonAndCborServices]),
    settings.jsonValues,
  );
  const cbor = new RpcV2Cbor(signatures, jsonAndCborServices);
  const directory = new Directory(rows);
  const webIdentities = unsignedOperations({
    directory,
    clock,
    region,
    allowedIssuers: () => live.current.webIdentityIssuers,
  });
  const identities = iamService({ rows, directory, engine, clock, lastUse: storage.audit.accessKeyUse });
  const query = new AwsQuery(signatures, [
    {
      service: stsService({
        rows,
        engine,
        sessionKeys,
        directory,
        refusals: storage.audit.refusals,
        rootMayAssumeRoles: settings.dev,
      }),
      unsigned: webIdentities,
      ...sts,
    },
    { service: identities, ...iam },
  ]);
  const limits = {
    connections: settings.maxConnections,
    connectionsPerAddress: settings.maxConnectionsPerAddress,
    sharedAddresses: [...LOOPBACK, ...settings.trustedProxies],
  };
  const caller = operatorCaller(process.getuid?.() ?? 0, OPERATOR_ACCOUNT);
  const initialise = async (): Promise<void> => {
    if (settings.init === null) return;
    const { applyInitFile } = await import('./init.ts');
    const apis = [kms, identities, s3.service];
    await applyInitFile(settings.init, opening, {
      rows,
      pipeline,
      services: apis,
      region,
      ensureAccount: ensure,
    });
  };
  const dev = settings.dev && [
    devProtocol({
      rows,
      freeContent: s3.freeContent,
      initialise,
      caller,
      region,
      domain: settings.s3Domain,
    }),
  ];
  const api = listenerOf([json, cbor, query, s3.protocol, ...(dev || [])], limits, tls?.certificate);
  if (tls !== undefined) closing.defer(tls.follow((certificate) => api.renewCertificate(certificate)));
  const local = listenerOf([new OperatorJson(operator, caller, HOME_REGION)], {
    heartbeatMs: HEARTBEAT_MS,
  });

  const record = () => recordDeclarations({ ...storage.events, rows, region }, live.current.facts);
  live.onChange = record;
  await record();
  closing.defer(await placeOperatorSocket(data, (path) => local.listen({ path })));
  await initialise();
  const used = await explainListenError(
    listen,
    listenOn(listen, (where) => api.listen({ ...where })),
  );
  endpoint = localEndpoint(listen.host, used, tls === undefined ? 'http' : 'https');
  const caBundle = settings.tls === 'auto' ? authorityPath(data) : undefined;
  await prepareClients({ rows, engine, events: storage.events, data, endpoint, region, caBundle, log });
  starting = undefined;
  return { endpoint, listeners: [api, local] };
}

/** Monitors both folders, because they may be on different disks. Failed journal writes reveal only one of them. */
function monitorDisks({ audit: { journal } }: StoreAndJournal, data: string): DiskSpaceMonitor {
  const refused = () => journal.failure?.code === 'full';
  return new DiskSpaceMonitor([
    { folder: data, name: 'database' },
    { folder: journalPath(data), name: 'journal', refused },
  ]);
}

function operatorOf(bound: CustodyParts, server: ServerFacts, live: LiveSettings, check: StorageCheck) {
  const { storage, unsealed, services } = bound;
  const { audit, events } = storage;
  const { rows, engine, domain, watch } = unsealed;
  const { backups, cloudHsm, clusters, clusterBackups, guard, runner } = services;
  const { clock } = events;
  const parts = {
    rows,
    engine,
    clock,
    journal: audit.journal,
    missingEntries: audit.missingEntries,
    server,
    jobs: runner,
    clockGuard: guard,
    hsms: () => hsmStatus({ cloudHsm, keyStores: services.kms.keyStores, clusterBackups }),
  };
  return operatorService({ ...parts, engines: () => watch.states() }, [
    rotateDomainKey({ domain, rows, clock }),
    revokeSessions(domain),
    describeDomain({ domain, rows, clock }),
    createBackup({ backups, rows }),
    describeBackup({ backups, rows }),
    listBackups({ backups, rows }),
    deleteBackup({ backups, rows }),
    listHsmClusters(clusters),
    backUpHsmClusters(clusterBackups),
    enforcePolicies(services.kms),
    resetKeyPolicy(services.kms),
    listKeyAccess(services.kms),
    addExportReceipt({ rows, clusters: cloudHsm.clusters }),
    reloadSettings(() => live.reload()),
    getStorageUsage(rows),
    setStorageLimit(rows),
    startStorageCheck(check),
    describeStorageCheck(check),
    ...custodyOperations(bound, server),
  ]);
}
