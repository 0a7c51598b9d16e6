/** A sealed server: it is alive but not ready, says what it waits for, and takes the shares of custodians. */

import { once } from 'node:events';
import type { IncomingMessage } from 'node:http';
import { setTimeout as delay } from 'node:timers/promises';
import { messageOf } from '../../base/errors.ts';
import { exponentialBackoff } from '../../base/scheduling/retry.ts';
import { createLog } from '../../base/wire/process-log.ts';
import { SealError } from '../../keys/seal/file/error.ts';
import type { ServerSeal } from '../../keys/seal/server-seal.ts';
import { waitingFor } from '../../keys/seal/state.ts';
import { placeOperatorSocket } from '../operator/socket.ts';
import { sealProblems } from '../seal/problems.ts';
import type { Settings } from '../settings/settings.ts';
import { answerProbes, httpServer, type Reply } from '../startup/probes.ts';

const pauseAfter = exponentialBackoff(1000, 60_000);
const MAX_BODY = 4096;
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
  // Probes are not authenticated, so they name no slot and no custodian.
  if (adminListen !== null)
    closing.defer(await answerProbes(adminListen, 'Sealed', sealProblems.kinds.Sealed.summary));
  const operator = closing.adopt(
    httpServer(
      (request) => answerOperator(seal, request),
      () => seal.isOpen && opened.abort(),
    ),
    (server) => void server.close().closeAllConnections(),
  );
  closing.defer(await placeOperatorSocket(data, (path) => once(operator.listen({ path }), 'listening')));

  let logged = '';
  for (let failures = 1; ; failures += 1) {
    await seal.tryPrograms(signal);
    if (seal.isOpen || signal.aborted) return;
    const message = waitingFor(seal.describe());
    if (message !== logged) log('sealed', { message });
    logged = message;
    await delay(pauseAfter(failures), undefined, { signal }).catch(() => undefined);
  }
}

async function answerOperator(seal: ServerSeal, request: IncomingMessage): Promise<Reply> {
  try {
    if (request.url === '/DescribeSeal') return [200, seal.describe()];
    if (request.url !== '/Unseal')
      return [503, { code: 'SealedException', message: waitingFor(seal.describe()) }];
    return [200, await seal.call({ call: 'share', share: await readShare(request) })];
  } catch (error) {
    const message = messageOf(error);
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
  return parseUnsealRequest(body);
}

/** Returns the text that a request offers as a share. Throws SealError. */
export function parseUnsealRequest(body: string): string {
  try {
    const share: unknown = JSON.parse(body)?.Share;
    if (typeof share === 'string') return share;
  } catch {
    // The message of a SyntaxError may quote the share.
  }
  throw new SealError('refused', 'The request is not JSON of the form {"Share": "..."}.');
}
