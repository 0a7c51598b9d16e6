/**
 * A minimal HTTP server that answers health probes while the real listeners do not exist yet, for example
 * while the server is sealed or in recovery mode.
 */
import { once } from 'node:events';
import { createServer, type IncomingMessage, type Server } from 'node:http';
import type { ListenAddress } from '@lockholm/settings/settings';
import { explainListenError, listenOn } from './endpoint.ts';

export type Reply = readonly [status: number, body: string | object];

const TIMEOUT_MS = 10_000;

export function httpServer(answer: (request: IncomingMessage) => Reply | Promise<Reply>): Server {
  const server = createServer({ requestTimeout: TIMEOUT_MS }, async (request, response) => {
    const [status, body] = await answer(request);
    const isText = typeof body === 'string';
    response.writeHead(status, { 'Content-Type': isText ? 'text/plain' : 'application/json' });
    response.end(isText ? body : JSON.stringify(body));
  });
  server.maxConnections = 256;
  return server.setTimeout(TIMEOUT_MS);
}

/**
 * Reports the server as alive but not ready, until the returned function is called. Rejects with ListenError.
 */
export async function answerProbes(
  address: ListenAddress,
  problem: 'Sealed' | 'KeyHostUnavailable' | 'Starting' | 'RecoveryMode',
  reason: string | (() => string),
): Promise<() => void> {
  const metrics = `# TYPE lockholm_problem gauge\nlockholm_problem{kind="${problem}"} 1\n`;
  const answer = ({ url = '' }: IncomingMessage): Reply => {
    const path = url.split('?')[0];
    if (path === '/livez') return [200, 'ok\n'];
    if (path === '/readyz')
      return [503, { status: 'unready', reason: typeof reason === 'string' ? reason : reason() }];
    return path === '/metrics' ? [200, metrics] : [404, 'Served here: GET /metrics, /livez and /readyz.\n'];
  };
  using closing = new DisposableStack();
  const listening = listenOn(address, async (where) => {
    const server = closing.adopt(httpServer(answer), (open) => void open.close().closeAllConnections());
    await once(server.listen({ ...where }), 'listening');
    return undefined;
  });
  await explainListenError(address, listening, '--admin-listen');
  const opened = closing.move();
  return () => opened.dispose();
}
