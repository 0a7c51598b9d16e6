/**
 * Decides which connections a listener accepts, and which it closes when there are too many
 * (base/net/connection-limit.ts).
 */
import type { Socket } from 'node:net';
import { ConnectionLimit, sourceOf } from '@lockholm/base/net/connection-limit';
import { peerAddress } from '@lockholm/base/net/dual-stack';
import { addressMatcher } from '@lockholm/base/net/trusted-proxies';
import type { ListenerLimits } from './listener-limits.ts';

export type AdmissionLimits = Pick<
  ListenerLimits,
  'connections' | 'connectionsPerAddress' | 'sharedAddresses'
>;

/** Half of all connections is reserved for clients that have authenticated. */
const UNAUTHENTICATED_SHARE = 0.5;
/** The share of connections that one account may keep open. Further ones are closed after each response. */
const PARTY_SHARE = 0.75;

/**
 * Enforces the total and per-address connection limits. If `connections` is 0, it admits every connection.
 */
export class Admission {
  readonly #limit: ConnectionLimit<Socket> | undefined;
  /** Whether many clients share an address, as behind a proxy. Such an address has no limit of its own. */
  readonly #isShared: (address: string) => boolean;
  /** Admitted TCP sockets by address and port. Under TLS, requests arrive on a different socket object. */
  readonly #handshaking = new Map<string, Socket>();
  /** Maps each TLS socket to its admitted TCP socket. */
  readonly #underTls = new WeakMap<Socket, Socket>();

  constructor({ connections, connectionsPerAddress, sharedAddresses }: AdmissionLimits) {
    this.#isShared = addressMatcher(sharedAddresses);
    if (connections === 0) return;
    this.#limit = new ConnectionLimit({
      total: connections,
      unauthenticated: Math.ceil(connections * UNAUTHENTICATED_SHARE),
      perParty: Math.ceil(connections * PARTY_SHARE),
      perSource: connectionsPerAddress,
    });
  }

  /** Returns false, and closes the connection, if the limit is reached. */
  admit(socket: Socket): boolean {
    const limit = this.#limit;
    if (limit === undefined) return true;
    const address = peerAddress(socket);
    if (!limit.add(socket, this.#isShared(address) ? undefined : sourceOf(address))) return false;
    const peer = peerOf(socket);
    this.#handshaking.set(peer, socket);
    socket.once('close', () => {
      limit.remove(socket);
      this.#handshaking.delete(peer);
    });
    return true;
  }

  /** Associates a TLS socket with its underlying admitted TCP socket. */
  secure(socket: Socket): void {
    const admitted = this.#handshaking.get(peerOf(socket));
    if (admitted !== undefined) this.#underTls.set(socket, admitted);
  }

  /** Marks a connection whose client has sent a request with a valid signature. */
  authenticate(socket: Socket, account: string): void {
    this.#limit?.authenticate(this.#underTls.get(socket) ?? socket, account);
  }

  /** Whether the connection is kept open for another request. */
  isKept(socket: Socket): boolean {
    return this.#limit?.isAuthenticated(this.#underTls.get(socket) ?? socket) ?? true;
  }
}

const peerOf = ({ remoteAddress, remotePort, localAddress, localPort }: Socket): string =>
  `${remoteAddress} ${remotePort} ${localAddress} ${localPort}`;
