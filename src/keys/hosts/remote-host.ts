/** Connects to a host of HSMs or volumes on another machine, and retries until it answers. */

import type { Socket } from 'node:net';
import { setTimeout as delay } from 'node:timers/promises';
import type { TcpAddress } from '@lockholm/base/net/address';
import { addressText } from '@lockholm/base/net/address';
import { Backoff, defaultBackoff } from '@lockholm/base/processes/backoff';
import { type Commits, EXCHANGE_PREFIX, exchangeCommit } from './last-commit.ts';
import { type HostKind, HSM_HOST } from './preshared-key.ts';
import { connectToHost, peerIdentity, peerKey } from './tls.ts';

/** The client of the host, which is given each new connection. */
interface Client {
  problem: string | undefined;
  isAtOwnAddress?: boolean;
  readonly isClosed?: boolean;
  attach(socket: Socket): void;
}

export interface RemoteHostOptions {
  /** Default: a host of HSMs. */
  readonly kind?: HostKind;
  readonly address: TcpAddress;
  /** The address at which other hosts reach it. Default: `address`. */
  readonly peerAddress?: TcpAddress | undefined;
  /** Returns the pre-shared key. Called for every attempt. */
  readKey(): Promise<Buffer>;
  /** The host's name in the record of missing database commits (last-commit.ts). Default: its address. */
  readonly name?: string;
  /**
   * If set, tenants see this text instead of the network error, which then appears only in the server log.
   */
  readonly advice?: string;
  warn(event: string, facts: Readonly<Record<string, unknown>>): void;
}

/** How often a connected node checks again that its database has the host's last commit. */
const EXCHANGE_MS = 5_000;

/** The host has seen a commit that this server's database lacks. */
class OutdatedDatabase extends Error {
  constructor() {
    super(
      'its nodes have seen a commit that this database lacks, so this database is a copy or was rolled back. ' +
        'If no other copy will run again, remove the file last-commit from the data folder of that machine',
    );
  }
}

/** Provides a client with TLS connections, until it is closed. */
export class RemoteHost {
  readonly #options: RemoteHostOptions;
  readonly #backoff = new Backoff(defaultBackoff);
  #key: Buffer | undefined;
  /** When the last attempt ended. */
  #triedAt = 0;

  constructor(options: RemoteHostOptions) {
    this.#options = options;
  }

  /**
   * Connects `host` after a backoff delay, and retries until that succeeds. `identity` is the server's PSK
   * identity. A node of a high-availability cluster also passes `commits`, and then connects only if its
   * database has the last commit that the host has seen (last-commit.ts). Never throws.
   */
  dial(host: Client, identity: string, commits?: Commits): void {
    const wait = this.#backoff.next(performance.now() - this.#triedAt);
    setTimeout(() => void this.#try(host, identity, commits), wait).unref();
  }

  /**
   * Returns the address and key with which the HSM `from`, on another host, reaches the HSM `hsmId` on this
   * host. Returns undefined until the pre-shared key has been read.
   */
  route(hsmId: string, from: string): (TcpAddress & { readonly key: Buffer }) | undefined {
    const { address, peerAddress = address } = this.#options;
    return this.#key && { ...peerAddress, key: peerKey(this.#key, peerIdentity(hsmId, from)) };
  }

  async #try(host: Client, identity: string, commits: Commits | undefined): Promise<void> {
    if (host.isClosed) return;
    const { address, readKey, advice, warn, kind = HSM_HOST } = this.#options;
    try {
      this.#key = await readKey();
      const psk = this.#key;
      const isCurrent = commits && (() => this.#exchange(psk, identity, commits));
      if (isCurrent && !(await isCurrent())) throw new OutdatedDatabase();
      const socket = await connectToHost(address, { psk, identity }, kind);
      if (isCurrent) void closeUnless(isCurrent, socket);
      this.#triedAt = performance.now();
      host.isAtOwnAddress = socket.remoteAddress === socket.localAddress;
      host.attach(socket);
    } catch (error) {
      this.#triedAt = performance.now();
      const { message } = error as Error;
      const failure = `The ${kind.noun} machine ${addressText(address)} cannot be reached`;
      const problem = `${failure}: ${error instanceof OutdatedDatabase ? message : (advice ?? message)}`;
      if (host.problem !== problem)
        warn(`${kind.noun.toLowerCase()}-machine-not-reached`, { reason: `${failure}: ${message}` });
      host.problem = problem;
      this.dial(host, identity, commits);
    }
  }

  async #exchange(psk: Buffer, server: string, commits: Commits): Promise<boolean> {
    const { address, kind, name = addressText(address) } = this.#options;
    const socket = await connectToHost(address, { psk, identity: EXCHANGE_PREFIX + server }, kind);
    return exchangeCommit(socket, name, commits);
  }
}

/**
 * Repeats the check periodically, and closes the socket if the check returns false. If the check itself
 * fails, the socket stays open.
 */
async function closeUnless(isCurrent: () => Promise<boolean>, socket: Socket): Promise<void> {
  for (;;) {
    await delay(EXCHANGE_MS, undefined, { ref: false });
    if (socket.destroyed) return;
    if (!(await isCurrent().catch(() => true))) socket.destroy();
  }
}
