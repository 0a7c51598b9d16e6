/** Connects to a host of HSMs or volumes on another machine, and retries until it answers. */

import type { Socket } from 'node:net';
import { addressText } from '../hsm/client/address.ts';
import type { HsmAddress } from '../hsm/client/connection.ts';
import { Backoff, defaultBackoff } from '../platform/processes/backoff.ts';
import type { PeerRoute } from './messages.ts';
import {
  connectToHost,
  type HostKind,
  HSM_HOST,
  peerIdentity,
  peerKey,
  readPresharedKey,
} from './preshared-key.ts';

/** The client that gets the connections. */
interface Client {
  problem: string | undefined;
  isAtOwnAddress?: boolean;
  attach(socket: Socket): void;
}

export interface RemoteHostOptions {
  /** Default: a host of HSMs. */
  readonly kind?: HostKind;
  readonly address: HsmAddress;
  /** The address at which other hosts reach it. Default: `address`. */
  readonly peerAddress?: HsmAddress | undefined;
  readonly keyFile: string;
  warn(event: string, facts: Readonly<Record<string, unknown>>): void;
}

/** Provides a client with TLS connections. The key file is reread for every attempt. */
export class RemoteHost {
  readonly #options: RemoteHostOptions;
  readonly #backoff = new Backoff(defaultBackoff);
  #key: Buffer | undefined;
  /** When the last attempt ended. */
  #triedAt = 0;

  constructor(options: RemoteHostOptions) {
    this.#options = options;
  }

  /** Connects `host` now or after a pause. `identity` is the result of `serverIdentity`. Never throws. */
  dial(host: Client, identity: string): void {
    const wait = this.#backoff.next(performance.now() - this.#triedAt);
    setTimeout(() => void this.#try(host, identity), wait).unref();
  }

  /** Returns what the host of `from` needs to reach the HSM `hsmId` here. Undefined until the key file was read. */
  route(hsmId: string, from: string): PeerRoute | undefined {
    const { address, peerAddress = address } = this.#options;
    return this.#key && { ...peerAddress, key: peerKey(this.#key, peerIdentity(hsmId, from)) };
  }

  async #try(host: Client, identity: string): Promise<void> {
    const { address, keyFile, warn, kind = HSM_HOST } = this.#options;
    try {
      this.#key = await readPresharedKey(keyFile, kind);
      const socket = await connectToHost(address, { psk: this.#key, identity }, kind);
      this.#triedAt = performance.now();
      host.isAtOwnAddress = socket.remoteAddress === socket.localAddress;
      host.attach(socket);
    } catch (error) {
      this.#triedAt = performance.now();
      const problem = `The ${kind.noun} machine ${addressText(address)} cannot be reached: ${(error as Error).message}`;
      if (host.problem !== problem)
        warn(`${kind.noun.toLowerCase()}-machine-not-reached`, { reason: problem });
      host.problem = problem;
      this.dial(host, identity);
    }
  }
}
