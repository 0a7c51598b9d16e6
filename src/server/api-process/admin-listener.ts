/**
 * Serves /metrics, /livez and /readyz on the address of `--admin-listen`. The listener has no authentication,
 * so it MUST NOT change anything or name any tenant.
 */

import { once } from 'node:events';
import { createServer, type IncomingMessage, type RequestListener } from 'node:http';
import type { AddressInfo, ListenOptions } from 'node:net';
import { HttpHead } from '@lockholm/base/net/http-head';
import { healthReply } from '@lockholm/platform/api/http/http-replies';
import type { Reply } from '@lockholm/platform/api/protocol';
import { crossSiteScreen } from '@lockholm/platform/auth/dev/cross-site';
import type { ListenAddress } from '@lockholm/settings/settings';
import { explainListenError, listenOn, localEndpoint } from '../startup/endpoint.ts';
import { startMetrics } from './metrics.ts';
import { createPeerCheck, WAITING_PROBE } from './peers.ts';
import type { MonitoredApiProcess } from './stages.ts';

const MAX_CONNECTIONS = 256;
const TIMEOUT_MS = 10_000;
/** Why a node is unready if it alone has lost its connection to the database. */
const CUT_OFF = 'the database does not answer this node, but answers another';

const plain = (status: number, text: string): Reply => ({
  status,
  contentType: 'text/plain',
  body: `${text}\n`,
});

/** Starts the listener, and resolves with its URL. Rejects with ListenError. */
export async function startAdminListener(
  address: ListenAddress,
  monitoring: MonitoredApiProcess,
): Promise<string> {
  const handler = createHandler(monitoring);
  const listen = async (where: ListenOptions): Promise<number> => {
    const server = createServer({ requestTimeout: TIMEOUT_MS }, handler).setTimeout(TIMEOUT_MS);
    server.maxConnections = MAX_CONNECTIONS;
    // Otherwise one packet of pipelined requests could start thousands of scrapes.
    server.maxRequestsPerSocket = 1;
    await once(server.listen({ ...where }), 'listening');
    server.on('error', (error) => monitoring.log.error('the admin listener failed', { error }));
    monitoring.closing.defer(() => server.close().closeAllConnections());
    return (server.address() as AddressInfo).port;
  };
  const port = await explainListenError(address, listenOn(address, listen), '--admin-listen');
  return localEndpoint(address.host, port, 'http');
}

function createHandler(monitoring: MonitoredApiProcess): RequestListener {
  const { monitor, health, log, settings } = monitoring;
  const collect = startMetrics(monitoring);
  // Checks whether another node of the high-availability cluster is serving calls.
  const isAnotherAnswering = settings.adminPeers && createPeerCheck(settings.adminPeers);
  const answerReadiness = async (url: string): Promise<Reply> => {
    if (!monitor.unready() && health.isWaitingForDatabase()) {
      // After a 404, HAProxy prefers other nodes, but keeps the calls on this one (packaging/haproxy.cfg).
      if (url === WAITING_PROBE) return plain(404, 'Calls wait for the database.');
      if (await isAnotherAnswering?.()) return healthReply(CUT_OFF, undefined);
    }
    return healthReply(monitor.unready(), monitor.degraded());
  };
  const screen = crossSiteScreen(settings);
  const answer = async ({ method = '', url = '', rawHeaders }: IncomingMessage): Promise<Reply> => {
    const refusal = screen?.(new HttpHead(method, url, rawHeaders, ''));
    if (refusal !== undefined) return plain(403, refusal.message);
    const path = method === 'GET' || method === 'HEAD' ? url.split('?')[0] : undefined;
    if (path === '/livez') return plain(200, 'ok');
    if (path === '/readyz') return answerReadiness(url);
    if (path !== '/metrics') return plain(404, 'Served here: GET /metrics, /livez and /readyz.');
    const registry = await collect();
    monitoring.scrapes.last = monitoring.clock.now();
    return { status: 200, contentType: registry.contentType, body: await registry.metrics() };
  };
  return async (request, response) => {
    const { status, contentType, body } = await answer(request).catch((error: unknown) => {
      log.error('the metrics could not be collected', { error });
      return plain(500, 'An internal error; see the server log.');
    });
    response.writeHead(status, { 'Content-Type': contentType }).end(body);
  };
}
