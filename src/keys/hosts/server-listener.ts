/**
 * The TLS listener of a host of HSMs or volumes that runs on its own machine. It authenticates the server's
 * nodes, and pipes each connection to the host's process. It also accepts connections from the HSMs of other
 * hosts.
 */
import type { Socket } from 'node:net';
import type { TLSSocket } from 'node:tls';
import type { TcpAddress } from '@lockholm/base/net/address';
import { peerAddress } from '@lockholm/base/net/dual-stack';
import { addressMatcher } from '@lockholm/base/net/trusted-proxies';
import type { Log } from '@lockholm/base/wire/process-log';
import { Enrollments } from './enrollment.ts';
import { EXCHANGE_PREFIX, type LastCommit } from './last-commit.ts';
import { type HostKind, HSM_HOST, isServerIdentity } from './preshared-key.ts';
import { PskListener } from './psk-listener.ts';
import { splice } from './splice.ts';
import { parsePeerIdentity, peerKey } from './tls.ts';

export interface ServerListenerOptions {
  /** Default: a host of HSMs. */
  readonly kind?: HostKind;
  readonly key: Buffer;
  /** The identity of the only server to accept. Default: the first that connects. */
  readonly owner?: string | undefined;
  /**
   * The addresses and networks from which servers may connect. Other hosts are exempt. By default, every
   * address is allowed.
   */
  readonly allow?: readonly string[] | null;
  /** The data folder with the host's one-time enrollment codes. By default, the listener accepts no code. */
  readonly codesIn?: string | undefined;
  readonly lastCommit?: LastCommit;
  readonly log: Log;
  /**
   * Called for each new node, to request a socket to the host's process. The caller passes that socket to
   * `join`.
   */
  readonly requestPair: (serverIdentity: string) => void;
  /** Resolves with a socket that leads to the HSM, or with undefined if the HSM cannot be reached. */
  readonly connectPeer?: (hsmId: string, from: string) => Promise<Socket | undefined>;
}

/** A node's open connection. `since` is in milliseconds since the Unix epoch. */
export interface NodeConnection {
  readonly from: string;
  readonly since: number;
}

/**
 * Accepts every node of the first server that has the pre-shared key, and other hosts that have a key derived
 * from it.
 */
export class ServerListener {
  readonly #options: ServerListenerOptions;
  readonly #listener: PskListener;
  readonly #connections = new Set<NodeConnection>();
  /** The nodes that are waiting for a socket to the host's process. */
  readonly #waiting = new Set<TLSSocket>();
  /** The identity of the first server. Others are refused, because two servers must not run the same HSMs. */
  #owner: string | undefined;
  /**
   * Connections of other hosts, keyed by identity. A new connection replaces the previous one, so each key
   * holds at most one socket.
   */
  readonly #peers = new Map<string, TLSSocket>();

  constructor(options: ServerListenerOptions) {
    this.#options = options;
    this.#owner = options.owner;
    const { kind = HSM_HOST, key, allow, codesIn } = options;
    const isAllowed = allow ? addressMatcher(allow) : () => true;
    this.#listener = new PskListener({
      kind,
      admitsIdentity: (address, identity) => isAllowed(address) || parsePeerIdentity(identity) !== undefined,
      enrollments: codesIn === undefined ? undefined : new Enrollments(codesIn, kind, () => key),
      keyOf: (identity) => this.#keyOf(identity),
      accept: (client, identity) => this.#accept(client, identity),
      log: options.log,
    });
  }

  get connections(): readonly NodeConnection[] {
    return [...this.#connections];
  }

  /** Starts listening, and resolves with the port. */
  listen(address: TcpAddress): Promise<number> {
    return this.#listener.listen(address);
  }

  close(): void {
    this.#listener.close();
  }

  /** Pipes the connection of a waiting node to and from the host's socket. */
  join(pair: Socket): void {
    const [node] = this.#waiting;
    if (node === undefined) {
      pair.destroy();
      return;
    }
    this.#waiting.delete(node);
    splice(node, pair);
    // A host that has just started supplies one socket, however many were requested.
    if (this.#waiting.size > 0 && this.#owner !== undefined) this.#options.requestPair(this.#owner);
  }

  #keyOf(identity: string): Buffer | null {
    if (parsePeerIdentity(identity) !== undefined) return peerKey(this.#options.key, identity);
    const server = identity.startsWith(EXCHANGE_PREFIX) ? identity.slice(EXCHANGE_PREFIX.length) : identity;
    return this.#isOwner(server) ? this.#options.key : null;
  }

  #isOwner(identity: string): boolean {
    return isServerIdentity(identity) && (this.#owner ?? identity) === identity;
  }

  #accept(client: TLSSocket, identity: string): void {
    const peer = parsePeerIdentity(identity);
    const { lastCommit } = this.#options;
    if (peer !== undefined) void this.#acceptPeer(client, identity, peer);
    else if (lastCommit && identity.startsWith(EXCHANGE_PREFIX)) void lastCommit.answer(client);
    // Two servers may begin their handshakes before the first one owns the host.
    else if (this.#isOwner(identity)) this.#acceptNode(client, identity);
    else client.destroy();
  }

  #acceptNode(node: TLSSocket, identity: string): void {
    this.#owner = identity;
    const from = peerAddress(node);
    node.on('error', (error) => this.#options.log('server-lost', { from, reason: error.message }));
    const connection = { from, since: Date.now() };
    this.#connections.add(connection);
    node.once('close', () => {
      this.#waiting.delete(node);
      this.#connections.delete(connection);
    });
    this.#options.log('server-connected', { from, server: identity });
    this.#waiting.add(node);
    this.#options.requestPair(identity);
  }

  async #acceptPeer(
    peer: TLSSocket,
    identity: string,
    { hsmId, from }: { hsmId: string; from: string },
  ): Promise<void> {
    this.#peers.get(identity)?.destroy();
    this.#peers.set(identity, peer);
    peer.on('error', () => peer.destroy());
    peer.once('close', () => this.#peers.get(identity) === peer && this.#peers.delete(identity));
    const pair = await this.#options.connectPeer?.(hsmId, from);
    if (pair === undefined) peer.destroy();
    else splice(peer, pair);
  }
}
