/** The server's connection with the host of the HSMs, and the status that the host last reported of each HSM. */
import type { Socket } from 'node:net';
import type { FieldType } from '../engine/protocol/codec.ts';
import { HsmError } from '../hsm/protocol/errors.ts';
import { Link, routesOf } from '../hsm/protocol/link.ts';
import { type HsmState, hsmStates } from '../hsm/protocol/values.ts';
import { type HsmStatus, toFront, toHost } from './messages.ts';

type ToHost = typeof toHost;
export type HostMessageName = keyof ToHost;
export type HostRequest<N extends HostMessageName> = FieldType<ToHost[N]['request']>;
export type HostReply<N extends HostMessageName> = FieldType<ToHost[N]['reply']>;

export interface HostClientOptions {
  /** Requests a connection with the host, which is then passed to `attach`, now or later. */
  readonly requestPair: () => void;
  /** The name or address of the host's machine; undefined if it is the server's own machine. */
  readonly machine?: string;
}

export interface HostEvents {
  /** The host is connected. It runs no HSM until it is asked to. */
  attached(): void;
  status(status: HsmStatus): void;
}

/** A backup may be large, and the disk may be busy. */
const DEADLINE_MS = 120_000;

/** Calls the host and caches its status reports. It connects on the first call, and reconnects after a loss. */
export class HostClient {
  readonly #options: HostClientOptions;
  readonly #statuses = new Map<string, HsmStatus>();
  /** Why the host is not connected, for the tenant; undefined if that is not known. */
  problem: string | undefined;
  /** The id of the host's machine; undefined if it is the server's own, or not connected. */
  #machineId: string | undefined;
  /**
   * The HSMs that this server runs. A host on another machine is not trusted, so its reports about other HSMs are
   * ignored.
   */
  readonly #ours = new Set<string>();
  /** Whether the other machine was reached at an address of this machine. */
  isAtOwnAddress = false;
  /** While this is set, no connection is requested. */
  isHeld = false;
  #events: HostEvents | undefined;
  #link: Link<ToHost> | undefined;
  #isRequested = false;
  #closed = false;

  constructor(options: HostClientOptions) {
    this.#options = options;
  }

  get machine(): string | undefined {
    return this.#options.machine;
  }

  get machineId(): string | undefined {
    return this.#machineId;
  }

  /** Sets the receiver of events. */
  subscribe(events: HostEvents): void {
    this.#events = events;
  }

  /** Uses this connection. It replaces an older one. */
  attach(socket: Socket): void {
    if (this.#closed) {
      socket.destroy();
      return;
    }
    this.#isRequested = false;
    this.problem = undefined;
    const replaced = this.#link;
    this.#link = undefined;
    replaced?.close();
    this.#statuses.clear();
    this.#machineId = undefined;
    const routes = routesOf(toFront, {
      status: (status) => {
        this.#received({ ...status, identity: Buffer.from(status.identity) });
        return {};
      },
    });
    const link: Link<ToHost> = new Link(socket, toHost, {
      routes,
      deadlineMs: DEADLINE_MS,
      pauseWhenBlocked: this.machine !== undefined,
      closed: () => this.#lost(link),
    });
    this.#link = link;
    if (this.machine === undefined) this.#events?.attached();
    else void this.#identify(link);
  }

  async #identify(link: Link<ToHost>): Promise<void> {
    try {
      const { machine } = await link.call('identify', {});
      if (this.#link !== link) return;
      this.#machineId = machine;
      this.#events?.attached();
    } catch {
      link.close();
    }
  }

  /** Rejects with HsmError: `unavailable` while the host is not connected. A connection is then requested. */
  async call<N extends HostMessageName>(name: N, request: HostRequest<N>): Promise<HostReply<N>> {
    if (this.#link === undefined) {
      this.#requestPair();
      throw new HsmError('unavailable', 'the host of the HSMs is being started');
    }
    if (name === 'run') this.#ours.add((request as HostRequest<'run'>).hsmId);
    return (await this.#link.call(name, request)) as HostReply<N>;
  }

  /** The last status since the host was connected; undefined if there is none. */
  status(hsmId: string): HsmStatus | undefined {
    return this.#statuses.get(hsmId);
  }

  /** Undefined while the state is not known. */
  state(hsmId: string): HsmState | undefined {
    const status = this.#statuses.get(hsmId);
    return status?.running ? hsmStates[status.state] : undefined;
  }

  close(): void {
    this.#closed = true;
    this.#link?.close();
  }

  #received(status: HsmStatus): void {
    if (!this.#ours.has(status.hsmId)) return;
    this.#statuses.set(status.hsmId, status);
    this.#events?.status(status);
  }

  #lost(link: Link<ToHost>): void {
    if (this.#link !== link) return;
    this.#link = undefined;
    this.#machineId = undefined;
    this.#statuses.clear();
    this.#requestPair();
  }

  #requestPair(): void {
    if (this.#isRequested || this.#closed || this.isHeld) return;
    this.#isRequested = true;
    this.#options.requestPair();
  }
}
