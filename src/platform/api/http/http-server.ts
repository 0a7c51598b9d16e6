/** Sets up Node's HTTP and HTTPS servers with the same limits. */
import { createServer, type Server } from 'node:http';
import { createServer as createTlsServer } from 'node:https';
import type { ListenOptions, Socket, Server as SocketServer } from 'node:net';
import type { Duplex } from 'node:stream';
import { TLSSocket } from 'node:tls';
import { LISTENER_GROUPS, TLS12_LIMITS } from '@lockholm/base/net/tls-options';
import type { ListenerLimits } from './listener-limits.ts';

/** A TLS certificate and its private key, in PEM. */
export interface ListenerCertificate {
  readonly cert: string;
  readonly key: string;
}

export interface HttpServer {
  readonly server: Server;
  /** The event on which node:http takes over a connection. Under TLS, it follows the handshake. */
  readonly opened: 'connection' | 'secureConnection';
  /** Replaces the certificate for new connections. */
  renew(certificate: ListenerCertificate): void;
}

/** How many times Node checks for expired connections within one header timeout. */
const CHECKS_PER_TIMEOUT = 3;

/** Returns a server that is not listening yet. With a certificate, it requires TLS 1.2 or later. */
export function createHttpServer(limits: ListenerLimits, certificate?: ListenerCertificate): HttpServer {
  const { headerBytes, headersMs, keepAliveMs } = limits;
  const options = {
    maxHeaderSize: headerBytes,
    headersTimeout: headersMs,
    // Disable Node's timeout, because a streamed body may take as long as its client keeps sending: see
    // listener.ts.
    requestTimeout: 0,
    keepAliveTimeout: keepAliveMs,
    connectionsCheckingInterval: Math.ceil(headersMs / CHECKS_PER_TIMEOUT),
    noDelay: true,
    // Node's own rejection would lack a request id, so listener.ts does this check.
    requireHostHeader: false,
  };
  if (certificate === undefined)
    return { server: createServer(options), opened: 'connection', renew: () => undefined };
  const tls = {
    minVersion: 'TLSv1.2',
    ALPNProtocols: ['http/1.1'],
    allowHalfOpen: true,
    ecdhCurve: LISTENER_GROUPS,
    ...TLS12_LIMITS,
  } as const;
  const server = createTlsServer({ ...options, ...tls, ...certificate, handshakeTimeout: headersMs });
  // Close the socket after a failed handshake. An error response could never be sent and would keep the
  // connection open.
  server.on('tlsClientError', (_error, socket) => socket.destroy());
  const renew = (next: ListenerCertificate) => server.setSecureContext({ ...tls, ...next });
  return { server, opened: 'secureConnection', renew };
}

/** Returns the negotiated TLS version, such as `TLSv1.3`, or undefined without TLS. */
export const tlsVersionOf = (socket: Socket): string | undefined =>
  socket instanceof TLSSocket ? (socket.getProtocol() ?? undefined) : undefined;

/** Detaches Node's listeners for `event`, and returns a function that passes a socket to them. */
export function detachConnectionHandler(
  server: Server,
  event: HttpServer['opened'],
): (socket: Duplex) => void {
  const listeners = server.listeners(event);
  server.removeAllListeners(event);
  return (socket) => {
    for (const listener of listeners) listener.call(server, socket);
  };
}

/** Starts listening. Resolves with the bound port, or undefined for a Unix socket. */
export function listening(server: SocketServer, where: ListenOptions): Promise<number | undefined> {
  return new Promise((resolve, reject) => {
    server.once('error', reject);
    server.listen(where, () => {
      server.off('error', reject);
      const address = server.address();
      resolve(typeof address === 'object' ? address?.port : undefined);
    });
  });
}
