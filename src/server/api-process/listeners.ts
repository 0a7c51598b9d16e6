/**
 * Starts the listeners: the API on its port, and the operator's service on its socket. Both use one request
 * pipeline. This file also starts the optional listeners: the web console, the metrics and the external key
 * store (XKS) proxy.
 */

import { existsSync } from 'node:fs';
import type { Region } from '@lockholm/base/ids';
import { HOME_REGION, OPERATOR_ACCOUNT } from '@lockholm/base/ids';
import type { HttpHead } from '@lockholm/base/net/http-head';
import { observeSeal, recordDeclarations, recordKeyHosts } from '@lockholm/custody-report/sources/server';
import { stsService } from '@lockholm/iam/sts';
import { lockholmService } from '@lockholm/lockholm-api';
import type { EnsureAccount } from '@lockholm/operator/accounts/ensure-account';
import { ensureAccount } from '@lockholm/operator/accounts/ensure-account';
import { devProtocol } from '@lockholm/operator/dev/protocol';
import { applyInitFile } from '@lockholm/operator/init/start';
import { placeOperatorSocket } from '@lockholm/operator/socket';
import { authorityKeyPath, authorityPath } from '@lockholm/operator/tls/authority-files';
import { remoteEndpoint } from '@lockholm/operator/tls/remote-endpoint';
import { describeMissingNames, findMissingNames } from '@lockholm/operator/tls/server-names';
import { settleAuthority } from '@lockholm/operator/tls/settle-authority';
import { storeAuthority } from '@lockholm/operator/tls/stored-authority';
import { openTrustList } from '@lockholm/operator/tls/trust-list';
import { ServerNames } from '@lockholm/platform/api/bucket-host';
import { HttpListener } from '@lockholm/platform/api/http/listener';
import { localStackStatus } from '@lockholm/platform/api/localstack-status';
import { OperatorJson, operatorCaller } from '@lockholm/platform/api/operator-json';
import { RefusedRowError } from '@lockholm/platform/audit/fresh-rows/fresh-rows';
import { DevAuthenticator } from '@lockholm/platform/auth/dev/authenticator';
import { crossSiteScreen } from '@lockholm/platform/auth/dev/cross-site';
import { SigV4Verifier } from '@lockholm/platform/auth/sigv4/verifier';
import { DATABASE_SILENT } from '@lockholm/platform/database/catch-up';
import { retryConflicts } from '@lockholm/platform/database/conflict';
import { DATABASE_WAIT_MS } from '@lockholm/platform/database/contract';
import { xksService } from '@lockholm/xks';
import { explainListenError, listenOn, localEndpoint } from '../startup/endpoint.ts';
import { pointToConsole, type RunningConsole, startConsole } from './console/listener.ts';
import { startMonitoring } from './monitoring.ts';
import { startOperator } from './operator.ts';
import { saveSettings, saveSettingsAtStart } from './saved-settings.ts';
import { signInDiscovery } from './sign-in/discovery.ts';
import { rolesProtocol } from './sign-in/roles.ts';
import type { Listening, MonitoredApiProcess, ServingApiProcess } from './stages.ts';
import { startXksListener } from './xks-listener.ts';

/** The heartbeat interval on the operator's socket. Commands time out after missing several heartbeats. */
const HEARTBEAT_MS = 5_000;
const LOOPBACK = ['127.0.0.0/8', '::1'];

/** Resolves when clients can connect and their local credentials and profiles are written. */
export async function startListening(apiProcess: ServingApiProcess): Promise<Listening> {
  const { settings, live, log, closing, rows, engine, events, pipeline, host, membership } = apiProcess;
  const { data, listen } = settings;
  const region = settings.regions[0] ?? HOME_REGION;
  // Whether the server is in recovery mode, because its database contradicts the audit log. It then skips the
  // writes of a normal startup.
  const isInRecoveryMode = apiProcess.freshRows.mode === 'recovery';
  let endpoint = '';
  let isStarting = true;
  let misread: readonly string[] = [];
  closing.defer(() => pipeline.throttled.flush());
  // In recovery mode, the row of the CA may be among those that the server refuses.
  if (settings.tls === 'auto' && !(isInRecoveryMode && existsSync(authorityKeyPath(data))))
    await settleAuthority(live, rows, apiProcess.authenticator);
  const trust = await openTrustList({
    live,
    log,
    database: membership.databaseAddress,
    attestationRoots: apiProcess.custodians.attestationRoots,
    extraAuthorities: process.env.NODE_EXTRA_CA_CERTS,
  });
  closing.defer(() => trust.close());
  const tls = trust.api;
  // The server starts anyway, because clients of its other names still work, and a restore must not fail.
  const missingNames = await findMissingNames(settings);
  if (missingNames.length > 0)
    log.warn(describeMissingNames(missingNames), { advice: 'Run lockholm admin ca replace, and restart.' });
  if (settings.tls === 'auto' && !isInRecoveryMode)
    await storeAuthority(data, rows, apiProcess.authenticator);
  // A database that was rolled back names captures that the host has rightly dropped since.
  if (!isInRecoveryMode) await apiProcess.backups.watchVolumes();
  const monitoring = startMonitoring({
    ...apiProcess,
    trust,
    isStarting: () => isStarting,
    misreadInit: () => misread,
  });
  const { unready, degraded } = monitoring.monitor;
  const adminEndpoint = await listenForAdmin(monitoring);
  const common = { pipeline, log, unready, degraded };
  const ensure = ensureAccount(rows, events);
  const signatures = authenticatorOf(apiProcess, ensure);
  const findRemote = (given?: string) =>
    remoteEndpoint(settings, {
      local: endpoint,
      chain: tls?.current.cert,
      given: given ?? settings.publicUrl ?? undefined,
    });
  const operator = await startOperator(monitoring, {
    endpoint: () => endpoint,
    remoteEndpoint: findRemote,
    adminEndpoint,
    region,
  });

  const limits = {
    connections: settings.maxConnections,
    connectionsPerAddress: settings.maxConnectionsPerAddress,
    sharedAddresses: [...LOOPBACK, ...settings.trustedProxies],
  };
  const caller = operatorCaller(process.getuid?.() ?? 0, OPERATOR_ACCOUNT);
  const initialise = async () => {
    if (isInRecoveryMode) return;
    misread = await applyInitFile({
      ...apiProcess,
      region,
      ensureAccount: ensure,
      exclusively: membership.exclusively,
    });
  };
  if (apiProcess.domain.inForce.isDev && !settings.dev)
    apiProcess.log.warn('this data folder was created with --dev, so never keep real data in it', {
      advice: 'Set up a new server: lockholm init',
    });
  const dev = settings.dev && [
    devProtocol({
      rows,
      running: host.running,
      suspension: apiProcess.suspension,
      initialise,
      caller,
      region,
    }),
  ];
  const protocols = host.protocols(signatures, settings.jsonValues);
  const names = new ServerNames(settings);
  const isForBucket = (head: HttpHead) => names.bucketIn(head) !== undefined;
  const devStatus = settings.dev
    ? localStackStatus({
        services: host.running.map(({ definition }) => definition.name),
        init: settings.init,
        unready,
        isForBucket,
      })
    : undefined;
  const network = { ...common, protocols, limits, tls: tls?.current, screen: crossSiteScreen(settings) };
  const roles = rolesProtocol(await host.use(stsService));
  const discovery = signInDiscovery({
    settings: () => live.current,
    region,
    readKeys: async () => ({
      ca: (await findRemote()).ca,
      logKey: await findLogKey(apiProcess),
    }),
  });
  let webConsole: RunningConsole | undefined;
  const api = new HttpListener({
    ...network,
    protocols: [roles, ...(dev || []), ...protocols],
    page: (head) =>
      discovery(head) ??
      devStatus?.(head) ??
      (webConsole && pointToConsole(head, webConsole.url, isForBucket)),
  });
  const local = new HttpListener({
    ...common,
    protocols: [new OperatorJson(operator, caller, HOME_REGION)],
    // Report a database outage as unreadiness here, so that an operator's command gets the reason at once.
    unready: () => unready() ?? (monitoring.health.isWaitingForDatabase() ? DATABASE_SILENT : undefined),
    unreadyKind: () =>
      monitoring.monitor.unreadyKind() ??
      (monitoring.health.isWaitingForDatabase() ? 'DatabaseUnavailable' : undefined),
    limits: { heartbeatMs: HEARTBEAT_MS, databaseMs: DATABASE_WAIT_MS },
  });

  live.onChange = async () => {
    trust.refresh();
    await apiProcess.sharedSettings.publish();
    if (!isInRecoveryMode) await saveSettings(apiProcess);
    await recordSettings(apiProcess, region);
  };
  apiProcess.custodians.onAdopted(() => recordInForce(apiProcess, region));
  if (!isInRecoveryMode) {
    await recordSettings(apiProcess, region);
    await saveSettingsAtStart(apiProcess);
  }
  closing.defer(await placeOperatorSocket(data, (path) => local.listen({ path })));
  await initialise();
  const used = await explainListenError(
    listen,
    listenOn(listen, (where) => api.listen({ ...where })),
  );
  endpoint = localEndpoint(listen.host, used, tls === undefined ? 'http' : 'https');
  const { consoleSessions } = await host.use(lockholmService);
  const links = new SigV4Verifier(
    { ...verifierParts(apiProcess), consoleSessions },
    signaturePolicies(apiProcess),
  );
  webConsole = await startConsole(live, network, links, roles);
  consoleSessions.url = webConsole?.url;
  const xks = await startXksListener(settings, network, trust, await host.use(xksService));
  const remote = [api, webConsole?.listener, xks].filter((listener) => listener !== undefined);
  if (tls !== undefined) {
    const renew = () => {
      for (const listener of [api, webConsole?.listener]) listener?.renewCertificate(tls.current);
    };
    tls.follow(renew);
    // The certificate files may have changed while the init file was applied.
    renew();
  }
  const caBundle = settings.tls === 'auto' ? authorityPath(data) : undefined;
  if (!isInRecoveryMode)
    await membership
      .prepareClients({
        rows,
        engine,
        events,
        data,
        endpoint,
        region,
        caBundle,
        log,
      })
      .catch((error: unknown) => {
        // Continue if a database row contradicts the audit log. That is already logged, and the operator can
        // accept the row only on a running server.
        if (!(error instanceof RefusedRowError)) throw error;
      });
  isStarting = false;
  if (monitoring.heartbeat !== undefined) closing.defer(monitoring.heartbeat.start());
  return { addresses: { endpoint, consoleUrl: webConsole?.url }, listeners: [...remote, local] };
}

/**
 * Returns the public key of the audit log's checkpoints. Returns undefined if there is no checkpoint yet, or
 * if the log's Merkle tree is damaged: `lockholm login` works without the key.
 */
async function findLogKey({ tree }: ServingApiProcess): Promise<string | undefined> {
  return ((await tree.status()).checkpoint ?? (await tree.confirmed().catch(() => undefined)))?.key;
}

/** Returns the URL of `--admin-listen`, if that is set. Only then is the metrics library loaded. */
async function listenForAdmin(monitoring: MonitoredApiProcess): Promise<string | undefined> {
  const { adminListen } = monitoring.settings;
  if (adminListen === null) return undefined;
  return (await import('./admin-listener.ts')).startAdminListener(adminListen, monitoring);
}

const verifierParts = ({ settings: { regions }, rows, engine, clock, domain }: ServingApiProcess) => ({
  rows,
  engine,
  clock,
  sessionKeys: () => domain.inForce.sessionKeys,
  ...(regions.length > 0 && { regions: new Set(regions) }),
});

const signaturePolicies = ({ host }: ServingApiProcess) =>
  new Map(
    host.running.flatMap(({ definition: { name, signatures } }) =>
      signatures === 'standard' ? [] : [[name, signatures] as const],
    ),
  );

function authenticatorOf(apiProcess: ServingApiProcess, ensureAccount: EnsureAccount) {
  const parts = verifierParts(apiProcess);
  const policies = signaturePolicies(apiProcess);
  return apiProcess.settings.dev
    ? new DevAuthenticator({ ...parts, ensureAccount }, policies)
    : new SigV4Verifier(parts, policies);
}

/**
 * Records the settings in force, and writes an audit event for those that await approval by the custodians
 * (multi-party approval).
 */
async function recordSettings(apiProcess: ServingApiProcess, region: Region): Promise<void> {
  await recordInForce(apiProcess, region);
  await apiProcess.custodians.recordHeldBack();
}

/**
 * Records what the custody report needs later: where the seal is, and the operator's declarations of who
 * controls the server.
 */
async function recordInForce(apiProcess: ServingApiProcess, region: Region): Promise<void> {
  const { live, rows, events, sharedSettings } = apiProcess;
  await retryConflicts(async () => {
    await sharedSettings.load();
    await recordKeyHosts(rows, await observeSeal(apiProcess));
    await recordDeclarations({ ...events, rows, region }, live.current, sharedSettings.unchanged);
  });
}
