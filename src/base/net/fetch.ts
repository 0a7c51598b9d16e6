/** A `fetch` for small documents. Node's own `fetch` takes neither a proxy nor CAs for a single call. */
import type { IncomingMessage } from 'node:http';
import type { AgentOptions } from 'node:https';
import { asConnectionError, ConnectionError } from './connection-error.ts';
import { createAgent, type Route, readBody, startRequest } from './outgoing.ts';

/** The statuses whose responses have no body (Fetch Standard, "null body status"). */
const WITHOUT_BODY = [204, 205, 304];

export type Fetch = (url: string, init?: RequestInit) => Promise<Response>;

export interface FetchOptions extends Pick<AgentOptions, 'rejectUnauthorized'> {
  /** The limit for a response's body. Default: 1 MiB. */
  readonly maxBytes?: number;
  /** The limit for the whole exchange. Default: 30 seconds. */
  readonly timeoutMs?: number;
  /** Called before the body is read, while the response still has its socket. */
  readonly onResponse?: (response: IncomingMessage) => void;
}

/**
 * Returns a `fetch` that opens one connection for each call, and resolves once it has the whole body. It
 * follows no redirect. It rejects with ConnectionError.
 */
export const createFetch =
  (route: Route, options: FetchOptions = {}): Fetch =>
  async (address, init = {}) => {
    const { maxBytes = 1024 * 1024, timeoutMs = 30_000, onResponse, ...agentOptions } = options;
    // A Request encodes every kind of body, and sets its content type.
    const request = new Request(address, init);
    const body = request.body === null ? undefined : Buffer.from(await request.arrayBuffer());
    // Some firewalls refuse requests without a User-Agent.
    const headers = { 'user-agent': 'lockholm', ...Object.fromEntries(request.headers) };
    const url = new URL(address);
    const agent = createAgent(url, route, agentOptions);
    const { promise, resolve, reject } = Promise.withResolvers<Response>();
    const expire = () => reject(new ConnectionError('ETIMEDOUT', 'no response in time'));
    const timer = setTimeout(expire, timeoutMs);
    init.signal?.addEventListener('abort', expire);
    try {
      if (init.signal?.aborted) expire();
      else
        startRequest(url, agent, { method: request.method, headers })
          .on('response', (reply) => {
            onResponse?.(reply);
            readResponse(reply, maxBytes).then(resolve, reject);
          })
          .on('error', reject)
          .end(body);
      return await promise;
    } catch (error) {
      throw asConnectionError(error);
    } finally {
      clearTimeout(timer);
      init.signal?.removeEventListener('abort', expire);
      agent.destroy();
    }
  };

async function readResponse(reply: IncomingMessage, maxBytes: number): Promise<Response> {
  const body = await readBody(reply, maxBytes);
  const headers = new Headers();
  for (const [name, values = []] of Object.entries(reply.headersDistinct))
    for (const value of values) headers.append(name, value);
  const status = reply.statusCode ?? 0;
  return new Response(WITHOUT_BODY.includes(status) ? null : body, { status, headers });
}
