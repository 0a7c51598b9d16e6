/** Opens and accepts TLS connections through a `HandshakeFilter`, for peers that are not trusted. */
import { constants } from 'node:crypto';
import type { Socket } from 'node:net';
import { type ConnectionOptions, connect, DEFAULT_CIPHERS, type Server, type TLSSocket } from 'node:tls';
import { HandshakeFilter } from './handshake-filter.ts';

/**
 * The options that the secure context of a filtered connection MUST have. The filter cannot read a
 * renegotiation. With DHE, a server of TLS 1.2 could make the client compute modulo a prime of 10,000 bits.
 */
export const FILTERED_CONTEXT = {
  secureOptions: constants.SSL_OP_NO_RENEGOTIATION,
  ciphers: `${DEFAULT_CIPHERS}:!kDHE`,
} as const;

/** Like `tls.connect` on `socket`, which may still be connecting. */
export function connectFiltered(socket: Socket, options: ConnectionOptions): TLSSocket {
  const filter = new HandshakeFilter(socket, 'server');
  const secured = connect({ ...options, ...FILTERED_CONTEXT, socket: filter });
  secured.on('keylog', (line) => filter.keylog(line));
  socket.once('connect', () => secured.emit('connect'));
  if (options.timeout) secured.setTimeout(options.timeout);
  return linkTo(socket, secured);
}

/**
 * Returns the function that turns each socket of this server into the stream that its TLS handler gets. The
 * server's options MUST include `FILTERED_CONTEXT`.
 */
export function filterClients(server: Server): (socket: Socket) => HandshakeFilter {
  server.on('keylog', (line, secured) => {
    // Node has no public way from a TLS socket to the stream under it.
    const filter: unknown = Reflect.get(secured, '_handle')?._parentWrap?.stream;
    if (!(filter instanceof HandshakeFilter)) return void secured.destroy();
    linkTo(filter.socket, secured);
    filter.keylog(line);
  });
  return (socket) => new HandshakeFilter(socket, 'client');
}

/** Gives a TLS socket the addresses and the methods of its TCP socket, which the filter hides from Node. */
function linkTo(socket: Socket, secured: TLSSocket): TLSSocket {
  for (const name of ['remoteAddress', 'remotePort', 'localAddress', 'localPort'] as const)
    Object.defineProperty(secured, name, { get: () => socket[name], configurable: true });
  for (const name of ['ref', 'unref'] as const)
    secured[name] = () => {
      socket[name]();
      return secured;
    };
  return secured;
}
