/** A sealed server: it is alive but not ready, says what it waits for, and takes the shares of custodians. */
import { once } from 'node:events';
import { createServer, type IncomingMessage, type Server } from 'node:http';
import { setTimeout as delay } from 'node:timers/promises';
import { messageOf } from '../../core/errors.ts';
import { createLog } from '../../engine/protocol/log.ts';
import { problemRows } from '../../operator/monitoring/problems.ts';
import { waitingFor } from '../../operator/seal/state.ts';
import { placeOperatorSocket } from '../../operator/socket.ts';
import { explainListenError, listenOn } from '../endpoint.ts';
import type { Settings } from '../settings/settings.ts';
import type { ServerSeal } from './server-seal.ts';

type Reply = readonly [status: number, body: string | object];

const FIRST_RETRY_MS = 1000;
const LAST_RETRY_MS = 60_000;
const TIMEOUT_MS = 10_000;
const MAX_BODY = 4096;
const METRICS = '# TYPE lockholm_problem gauge\nlockholm_problem{kind="Sealed"} 1\n';
const log = createLog('supervisor');

/** Resolves when the seal is open, or when `stop` aborts. Rejects with ListenError. */
export async function waitUntilOpen(
  seal: ServerSeal,
  { data, adminListen }: Pick<Settings, 'data' | 'adminListen'>,
  stop: AbortSignal,
): Promise<void> {
  if (seal.isOpen) return;
  const opened = new AbortController();
  const signal = AbortSignal.any([stop, opened.signal]);
  await using closing = new AsyncDisposableStack();
  const serverFor = (answer: (request: IncomingMessage) => Reply | Promise<Reply>): Server =>
    closing.adopt(
      httpServer(answer, () => seal.isOpen && opened.abort()),
      (server) => void server.close().closeAllConnections(),
    );
  if (adminListen !== null) {
    const listening = listenOn(adminListen, async (where) => {
      await once(serverFor(answerProbe).listen({ ...where }), 'listening');
      return undefined;
    });
    await explainListenError(adminListen, listening, '--admin-listen');
  }
  const operator = serverFor((request) => answerOperator(seal, request));
  closing.defer(await placeOperatorSocket(data, (path) => once(operator.listen({ path }), 'listening')));

  let logged = '';
  for (let waitMs = FIRST_RETRY_MS; ; waitMs = Math.min(2 * waitMs, LAST_RETRY_MS)) {
    await seal.tryPrograms(signal);
    if (seal.isOpen || signal.aborted) return;
    const message = waitingFor(seal.describe());
    if (message !== logged) log('sealed', { message });
    logged = message;
    await delay(waitMs, undefined, { signal }).catch(() => undefined);
  }
}

function httpServer(
  answer: (request: IncomingMessage) => Reply | Promise<Reply>,
  answered: () => void,
): Server {
  const server = createServer({ requestTimeout: TIMEOUT_MS }, async (request, response) => {
    const [status, body] = await answer(request);
    const isText = typeof body === 'string';
    response.once('close', answered);
    response.writeHead(status, { 'Content-Type': isText ? 'text/plain' : 'application/json' });
    response.end(isText ? body : JSON.stringify(body));
  });
  server.maxConnections = 256;
  return server.setTimeout(TIMEOUT_MS);
}

/** Probes are not authenticated, so they name no slot and no custodian. */
function answerProbe({ url = '' }: IncomingMessage): Reply {
  const path = url.split('?')[0];
  if (path === '/livez') return [200, 'ok\n'];
  if (path === '/readyz') return [503, { status: 'unready', reason: problemRows.Sealed.summary }];
  return path === '/metrics' ? [200, METRICS] : [404, 'Served here: GET /metrics, /livez and /readyz.\n'];
}

async function answerOperator(seal: ServerSeal, request: IncomingMessage): Promise<Reply> {
  try {
    if (request.url === '/DescribeSeal') return [200, seal.describe()];
    if (request.url !== '/Unseal')
      return [503, { code: 'SealedException', message: waitingFor(seal.describe()) }];
    return [200, await seal.call({ call: 'share', share: await readShare(request) })];
  } catch (error) {
    // The message of a SyntaxError may quote the share.
    const message = error instanceof SyntaxError ? 'The request is not JSON.' : messageOf(error);
    log('share-refused', { message });
    return [400, { code: 'SealException', message }];
  }
}

async function readShare(request: IncomingMessage): Promise<string> {
  let body = '';
  for await (const chunk of request) {
    body += chunk;
    if (body.length > MAX_BODY) throw new Error('The request is too large for a share.');
  }
  return String((JSON.parse(body) as { readonly Share?: unknown }).Share);
}
