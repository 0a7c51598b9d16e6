/** Starts the listeners: the API on its port, and the operator's service on its socket. Both use one pipeline. */

import { createBackup } from '../../backup/operations/create-backup.ts';
import { deleteBackup } from '../../backup/operations/delete-backup.ts';
import { describeBackup } from '../../backup/operations/describe-backup.ts';
import { listBackups } from '../../backup/operations/list-backups.ts';
import { promoteServer } from '../../backup/operations/promote-server.ts';
import { pruneBackup } from '../../backup/operations/prune-backup.ts';
import { resumeAccount } from '../../backup/operations/resume-account.ts';
import { backupStatus } from '../../backup/status.ts';
import { lockholmVersion } from '../../cli/version.ts';
import { HOME_REGION } from '../../core/ids.ts';
import { refusedRowOperations } from '../../log/operations/refused-rows.ts';
import { treeOperations } from '../../log/operations/tree.ts';
import { ensureAccount } from '../../operator/accounts/ensure-account.ts';
import { prepareClients } from '../../operator/accounts/first-account.ts';
import { loadRules } from '../../operator/custodians/gate.ts';
import { approveSettings } from '../../operator/custodians/operations/approve-settings.ts';
import { putRules } from '../../operator/custodians/operations/put-rules.ts';
import { recordDeclarations } from '../../operator/custody/record-declarations.ts';
import { bindCustody, type CustodyParts } from '../../operator/custody/start.ts';
import { devProtocol } from '../../operator/dev/protocol.ts';
import { eraseStorage } from '../../operator/operations/erase-storage.ts';
import { reloadSettings } from '../../operator/operations/reload-settings.ts';
import type { ServerFacts } from '../../operator/parts.ts';
import { operatorService } from '../../operator/service.ts';
import { placeOperatorSocket } from '../../operator/socket.ts';
import { authorityPath } from '../../operator/tls/authority-files.ts';
import { storeAuthority } from '../../operator/tls/stored-authority.ts';
import { openTls } from '../../operator/tls/tls.ts';
import { orderOperations } from '../../orders/index.ts';
import { HttpListener } from '../../platform/api/http/listener.ts';
import { OperatorJson, operatorCaller } from '../../platform/api/operator-json.ts';
import { RefusedRowError } from '../../platform/audit/fresh-rows/fresh-rows.ts';
import { DevAuthenticator } from '../../platform/auth/dev/authenticator.ts';
import { SigV4Verifier } from '../../platform/auth/sigv4/verifier.ts';
import { retryConflicts } from '../../platform/database/conflict.ts';
import { withRowLock } from '../../platform/database/row-lock.ts';
import { OPERATOR_ACCOUNT } from '../../platform/service/operator/operation.ts';
import { describeDomain } from '../../seal/operations/describe-domain.ts';
import { revokeSessions } from '../../seal/operations/revoke-sessions.ts';
import { rotateDomainKey } from '../../seal/operations/rotate-domain-key.ts';
import { sealOperations } from '../../seal/operations/seal.ts';
import { hsmStatus } from '../../services/cloudhsm/index.ts';
import { lockholmService } from '../../services/lockholm/index.ts';
import { xksService } from '../../services/xks/index.ts';
import type { LiveSettings } from '../../settings/live.ts';
import { pointToConsole, type RunningConsole, startConsole } from '../console/listener.ts';
import { explainListenError, listenOn, localEndpoint } from '../endpoint.ts';
import { type Monitoring, startMonitoring } from './monitoring.ts';
import type { Services } from './services.ts';
import type { StartContext, StoreAndJournal } from './store-and-journal.ts';
import type { Unsealed } from './unseal.ts';
import { openXksTls, startXksListener } from './xks-listener.ts';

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
  const { rows, engine, sharedSettings } = unsealed;
  const { data, listen } = settings;
  const region = settings.regions[0] ?? HOME_REGION;
  const isHeld = storage.freshRows.mode === 'held';
  let endpoint = '';
  let isStarting = true;
  const { pipeline, budget, host, s3 } = services;
  closing.defer(() => pipeline.throttled.flush());
  const tls = await openTls(settings, log);
  if (settings.tls === 'auto' && !isHeld) await storeAuthority(data, rows, unsealed.authenticator);
  const xksTls = await openXksTls(settings, log);
  const monitoring = startMonitoring({
    ...opening,
    storage,
    unsealed,
    services,
    tls,
    xksTls,
    isStarting: () => isStarting,
  });
  const { monitor, disks } = monitoring;
  const { unready, degraded } = monitor;
  const adminEndpoint = await listenForAdmin(monitoring);
  const common = { pipeline, log, unready, degraded };
  const served = settings.regions.length > 0 && { regions: new Set(settings.regions) };
  const policies = new Map(
    host.running.flatMap(({ definition: { name, signatures } }) =>
      signatures === 'standard' ? [] : [[name, signatures] as const],
    ),
  );
  const ensure = ensureAccount(rows, storage.events);
  const sessionKeys = () => unsealed.domain.inForce.sessionKeys;
  const signatures = settings.dev
    ? new DevAuthenticator(
        { rows, clock, sessionKeys, ...served, ensureAccount: ensure, domain: settings.s3Domain },
        policies,
      )
    : new SigV4Verifier({ rows, engine, clock, sessionKeys, ...served }, policies);

  const operator = operatorOf(
    {
      settings,
      storage,
      unsealed,
      services, // The caches of other nodes are not known.
      isBucketKeyOpen: services.joined ? () => true : s3.keys.isOpen,
    },
    {
      version: lockholmVersion(),
      // The supervisor's process, because signals must go there.
      processId: process.ppid,
      started,
      endpoint: () => endpoint,
      data,
      seal: opening.seal,
      region,
      facts: () => live.current.facts,
      adminEndpoint,
      ...(settings.objects !== null && {
        objectBucket: `${settings.objects} at ${settings.objectsEndpoint}`,
      }),
      node: services.joined,
      database: storage.postgres &&
        services.databaseSpace && { name: storage.postgres.database.name, space: services.databaseSpace },
      problems: async () => (await monitor.inspect()).problems,
      diskProblem: () => disks.problem ?? s3.disk.problem,
      throttling: () => budget.problem,
    },
    live,
  );

  const limits = {
    connections: settings.maxConnections,
    connectionsPerAddress: settings.maxConnectionsPerAddress,
    sharedAddresses: [...LOOPBACK, ...settings.trustedProxies],
  };
  const caller = operatorCaller(process.getuid?.() ?? 0, OPERATOR_ACCOUNT);
  const applyInit = async (init: string): Promise<void> => {
    // An init file acts as the root of any account, so it could open a tenant's data to another.
    if ((await loadRules(unsealed.custodians)) !== undefined) return;
    if (services.backups.suspension.accounts.length > 0)
      return log.warn('the init file is not applied while accounts are suspended');
    const { applyInitFile } = await import('../../operator/init/start.ts');
    await applyInitFile(init, opening, { rows, pipeline, host, region, ensureAccount: ensure });
  };
  const initialise = async (): Promise<void> => {
    const { init } = settings;
    if (init === null || isHeld) return;
    // Custodians may be established while a node waits, so it looks for them once it has the lock.
    const apply = () => applyInit(init);
    await (storage.postgres === undefined ? apply() : withRowLock(rows, 'init-lock', storage.node, apply));
  };
  const dev = settings.dev && [
    devProtocol({
      rows,
      running: host.running,
      initialise,
      caller,
      region,
      domain: settings.s3Domain,
    }),
  ];
  const protocols = host.protocols(signatures, settings.jsonValues);
  const network = { ...common, protocols, limits, tls: tls?.certificate };
  let webConsole: RunningConsole | undefined;
  const api = new HttpListener({
    ...network,
    protocols: [...protocols, ...(dev || [])],
    page: (head) => webConsole && pointToConsole(head, webConsole.url, settings.s3Domain),
  });
  const local = new HttpListener({
    ...common,
    protocols: [new OperatorJson(operator, caller, HOME_REGION)],
    limits: { heartbeatMs: HEARTBEAT_MS },
  });

  const record = async (): Promise<void> => {
    await retryConflicts(async () => {
      await sharedSettings?.load();
      await recordDeclarations(
        { ...storage.events, rows, region },
        live.current.facts,
        sharedSettings?.unchanged,
      );
    });
    await unsealed.custodians.recordHeldBack();
  };
  live.onChange = async () => {
    await sharedSettings?.publish();
    await record();
  };
  if (!isHeld) await record();
  closing.defer(await placeOperatorSocket(data, (path) => local.listen({ path })));
  await initialise();
  const used = await explainListenError(
    listen,
    listenOn(listen, (where) => api.listen({ ...where })),
  );
  endpoint = localEndpoint(listen.host, used, tls === undefined ? 'http' : 'https');
  const { consoleSessions } = await host.use(lockholmService);
  const links = new SigV4Verifier({ rows, engine, clock, sessionKeys, ...served, consoleSessions }, policies);
  webConsole = await startConsole(live, network, links);
  consoleSessions.url = webConsole?.url;
  const xks = await startXksListener(settings, network, xksTls ?? tls, await host.use(xksService));
  const remote = [api, webConsole?.listener, xks].filter((listener) => listener !== undefined);
  const tlsOf = (listener: HttpListener) => (listener === xks && xksTls) || tls;
  for (const [source, users] of Map.groupBy(remote, tlsOf))
    if (source !== undefined)
      closing.defer(
        source.follow((certificate) => {
          for (const listener of users) listener.renewCertificate(certificate);
        }),
      );
  const caBundle = settings.tls === 'auto' ? authorityPath(data) : undefined;
  if (storage.postgres === undefined && !isHeld)
    await prepareClients({
      rows,
      engine,
      events: storage.events,
      data,
      endpoint,
      region,
      caBundle,
      log,
    }).catch((error: unknown) => {
      // The refusal is logged, and only a running server can accept the row.
      if (!(error instanceof RefusedRowError)) throw error;
    });
  isStarting = false;
  return { addresses: { endpoint, consoleUrl: webConsole?.url }, listeners: [...remote, local] };
}

/** Returns the URL of `--admin-listen`, if that is set. Only then is the metrics library loaded. */
async function listenForAdmin(monitoring: Monitoring): Promise<string | undefined> {
  const { adminListen } = monitoring.settings;
  if (adminListen === null) return undefined;
  return (await import('./admin-listener.ts')).startAdminListener(adminListen, monitoring);
}

function operatorOf(bound: CustodyParts, server: ServerFacts, live: LiveSettings) {
  const { storage, unsealed, services } = bound;
  const { audit, events } = storage;
  const { rows, engine, domain, watch, custodians } = unsealed;
  const { backups, cloudHsm, host, guard, runner } = services;
  const { clusterBackups } = cloudHsm;
  const { clock } = events;
  const parts = {
    rows,
    engine,
    clock,
    journal: audit.journal,
    missingEntries: audit.missingEntries,
    server,
    jobs: runner,
    backup: () => backupStatus(backups),
    clockGuard: guard,
    tree: services.tree,
    sealedRules: custodians.sealedRules,
    hsms: () => hsmStatus({ cloudHsm, keyStores: services.kms.keyStores, clusterBackups }),
  };
  const operations = [
    rotateDomainKey({ domain, rows, clock }),
    revokeSessions(domain),
    ...refusedRowOperations(storage.freshRows, rows),
    ...sealOperations({ seal: server.seal, rows, node: services.joined }),
    describeDomain({ domain, rows, clock }),
    createBackup(backups),
    describeBackup(backups),
    listBackups(backups),
    deleteBackup(backups),
    pruneBackup(backups),
    promoteServer(backups),
    resumeAccount(backups),

    eraseStorage(storage.postgres !== undefined, rows, services.erase, () => events.clock.now()),
    reloadSettings(() => live.reload(), custodians.heldBack),
    putRules(custodians),
    approveSettings(custodians),
    ...host.running.flatMap(({ definition, started }) => definition.operatorOperations(started)),
    ...treeOperations(services.tree, rows),
    ...orderOperations(services.orders),
    ...bindCustody(bound, server),
    ...(storage.shared ? [storage.shared.operation] : []),
  ];
  return operatorService({ ...parts, engines: () => watch.states() }, operations);
}
