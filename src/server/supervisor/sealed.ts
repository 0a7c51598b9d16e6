/**
 * Runs while the server cannot use keys, because it is sealed or its key host is unavailable. The server
 * reports itself as alive but not ready, with the reason, and accepts *shares* on the operator's socket. A
 * quorum of people can unseal the server by each sending their share.
 */

import { once } from 'node:events';
import type { IncomingMessage } from 'node:http';
import { messageOf } from '@lockholm/base/errors';
import { createLog, type Log } from '@lockholm/base/wire/process-log';
import { SealError } from '@lockholm/keys/seal/file/error';
import { placeOperatorSocket } from '@lockholm/operator/socket';
import type { Settings } from '@lockholm/settings/settings';
import { answerProbes, httpServer, type Reply } from '../startup/probes.ts';
import type { KeyBackend } from './key-backend.ts';

const MAX_BODY = 4096;
const log = createLog('supervisor');

/** Resolves when keys can be used, or when `stop` aborts. Rejects with ListenError. */
export async function waitUntilOpen(
  keys: KeyBackend,
  { data, adminListen }: Pick<Settings, 'data' | 'adminListen'>,
  stop: AbortSignal,
): Promise<void> {
  const first = keys.obstacle;
  if (first === undefined) return;
  const obstacle = () => keys.obstacle ?? first;
  await using closing = new AsyncDisposableStack();
  if (adminListen !== null)
    closing.defer(await answerProbes(adminListen, first.problem, () => obstacle().summary));
  // Track the pending responses, because the share that completes the unseal must get its answer before the
  // socket closes.
  const answered = new Set<Promise<unknown>>();
  const operator = closing.adopt(
    httpServer(
      async (request) =>
        (await answerAboutSeal(keys, request, log)) ?? [
          503,
          { code: 'SealedException', message: obstacle().message },
        ],
    ),
    (server) => void server.close().closeAllConnections(),
  );
  operator.on('request', (_, response) => {
    const closed: Promise<unknown> = new Promise((resolve) => response.once('close', resolve)).then(() =>
      answered.delete(closed),
    );
    answered.add(closed);
  });
  closing.defer(await placeOperatorSocket(data, (path) => once(operator.listen({ path }), 'listening')));
  await openAndLog(keys, stop, log);
  if (!stop.aborted) await Promise.all(answered);
}

/** Like `keys.open`, and logs what it waits for whenever that changes. */
export function openAndLog(keys: KeyBackend, stop: AbortSignal, log: Log): Promise<void> {
  let logged = '';
  return keys.open(stop, ({ problem, message }) => {
    if (message !== logged) log(problem === 'Sealed' ? 'sealed' : 'keys-unavailable', { message });
    logged = message;
  });
}

/** Answers the operations `DescribeSeal` and `Unseal`. Returns undefined for any other. */
export async function answerAboutSeal(
  keys: KeyBackend,
  request: IncomingMessage,
  log: Log,
): Promise<Reply | undefined> {
  try {
    if (request.url === '/DescribeSeal') return [200, await keys.call({ call: 'describe' })];
    if (request.url !== '/Unseal') return undefined;
    return [200, await keys.call({ call: 'share', share: await readShare(request) })];
  } catch (error) {
    const message = messageOf(error);
    if (request.url === '/Unseal') log('share-refused', { message });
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
    // Discard the SyntaxError, because its message may quote the share.
  }
  throw new SealError('refused', 'The request is not JSON of the form {"Share": "..."}.');
}
