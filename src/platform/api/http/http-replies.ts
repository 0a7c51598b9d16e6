/**
 * Builds the HTTP responses that belong to no AWS protocol: health checks, pages, unknown paths and malformed
 * requests.
 */
import type { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { newUuid } from '@lockholm/base/crypto/random-uuid';
import type { HttpHead } from '@lockholm/base/net/http-head';
import type { Reply } from '../protocol.ts';
import { refuseUnknownService } from '../unknown-service.ts';
import type { ListenerOptions } from './listener-options.ts';

const JSON_TYPE = 'application/json';

export interface PlainReply extends Reply {
  /** The Allow header of a 405 response. */
  readonly allow: string;
}

/**
 * Returns the /healthz response: 503 with the reason if `unready` is set, otherwise 200, even if `degraded`
 * is set. `problem` is the kind of problem that `unready` describes, for programs.
 */
export function healthReply(
  unready: string | undefined,
  degraded: string | undefined,
  problem?: string,
): Reply {
  const reply = (status: number, body: object) => ({
    status,
    contentType: JSON_TYPE,
    body: JSON.stringify(body),
  });
  if (unready !== undefined) return reply(503, { status: 'unready', reason: unready, problem });
  return reply(200, degraded === undefined ? { status: 'ok' } : { status: 'degraded', reason: degraded });
}

/**
 * Answers an unsigned GET or HEAD request with the listener's `page` handler. Returns undefined if there is
 * no page for the request. Never rejects.
 */
export function answerPage({ page, log }: ListenerOptions, head: HttpHead): Promise<Reply> | undefined {
  if ((head.method !== 'GET' && head.method !== 'HEAD') || head.get('authorization') !== undefined)
    return undefined;
  return page?.(head)?.catch((error: unknown) => {
    log.error('a page could not be served', { error });
    return {
      status: 500,
      contentType: JSON_TYPE,
      body: '{"message":"The page could not be read. See the server log."}',
    };
  });
}

/**
 * Answers a request that no protocol recognises: 400 for an unknown service, 405 for a wrong method, or
 * else 404.
 */
export function unknownPath(head: HttpHead): Reply | PlainReply {
  const unserved = head.path === '/healthz' ? undefined : refuseUnknownService(head);
  if (unserved !== undefined) return unserved;
  const allow = head.path === '/' ? 'POST' : head.path === '/healthz' ? 'GET, HEAD' : undefined;
  if (allow === undefined || allow === head.method) {
    const message =
      head.get('authorization') === undefined
        ? 'Nothing is served here.'
        : 'The signature names no service. Set one, such as s3, in the client: it cannot tell from this host name.';
    return { status: 404, contentType: JSON_TYPE, body: JSON.stringify({ message }) };
  }
  const body = JSON.stringify({ message: `Served here: ${allow}.` });
  return { status: 405, contentType: JSON_TYPE, body, allow };
}

/** Refuses a request that belongs to no protocol. */
export const forbidden = ({ message }: Error): Reply => ({
  status: 403,
  contentType: JSON_TYPE,
  body: JSON.stringify({ message }),
});

/** Maps Node's error codes to HTTP status lines. */
const malformed: ReadonlyMap<string | undefined, string> = new Map([
  ['HPE_HEADER_OVERFLOW', '431 Request Header Fields Too Large'],
  ['ERR_HTTP_REQUEST_TIMEOUT', '408 Request Timeout'],
]);

/** Answers a request that cannot be parsed as HTTP, on the bare socket, and closes it. */
export function answerMalformed(error: NodeJS.ErrnoException, socket: Socket): void {
  if (error.code === 'ECONNRESET' || !socket.writable) {
    socket.destroy();
    return;
  }
  const status = malformed.get(error.code) ?? '400 Bad Request';
  answerBare(status, socket);
}

/**
 * Refuses CONNECT, because this server is not a proxy. Node leaves error handling and closing to this
 * handler.
 */
export function answerConnect(socket: Duplex): void {
  socket.on('error', () => socket.destroy()).once('finish', () => socket.destroy());
  answerBare('405 Method Not Allowed\r\nAllow: POST', socket);
}

/**
 * Writes an empty response directly to the socket, and closes it. `status` may be followed by header lines.
 */
function answerBare(status: string, socket: Duplex): void {
  const headers = `x-amzn-RequestId: ${newUuid(Date.now())}\r\nContent-Length: 0\r\nConnection: close`;
  socket.end(`HTTP/1.1 ${status}\r\n${headers}\r\n\r\n`);
}

/** The response to an HTTP/1.1 request without a Host header (RFC 9112, section 3.2). */
export const withoutHost: Reply = {
  status: 400,
  contentType: JSON_TYPE,
  body: '{"message":"HTTP/1.1 requires a Host header."}',
  headers: ['Connection', 'close'],
};
