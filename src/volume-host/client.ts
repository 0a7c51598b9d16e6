/** A front's connection with the volume host. */
import type { Socket } from 'node:net';
import type { HsmError } from '../hsm/protocol/errors.ts';
import { Link } from '../hsm/protocol/link.ts';
import { VolumeError, volumeErrorCodes } from './errors.ts';
import { toVolumeHost, type VolumeMessageName, type VolumeReply, type VolumeRequest } from './messages.ts';

type VolumeLink = Link<typeof toVolumeHost>;

const CONNECT_MS = 30_000;
/** The first request for a pool reads all of its maps, and the disk may be busy. */
const DEADLINE_MS = 120_000;

/** Connects on the first call, which starts the host, and reconnects after a loss. */
export class VolumeClient {
  readonly #requestSocket: () => void;
  readonly #listeners: (() => void)[] = [];
  readonly #waiting = new Set<() => void>();
  #link: VolumeLink | undefined;
  #isWanted = false;
  #isClosed = false;

  /** `requestSocket` MUST lead to a call of `connect`, now or later. */
  constructor(requestSocket: () => void) {
    this.#requestSocket = requestSocket;
  }

  /** `unused` until the first call. Monitoring checks this first, so that it does not start the host. */
  get state(): 'unused' | 'connecting' | 'connected' {
    if (this.#link !== undefined) return 'connected';
    return this.#isWanted ? 'connecting' : 'unused';
  }

  /** Calls the listener after each new connection. The host may have restarted, and so lost its attachments. */
  onConnected(listener: () => void): void {
    this.#listeners.push(listener);
  }

  /** Uses this socket once the host answers on it, unless there is a connection already. */
  connect(socket: Socket): void {
    this.#isWanted = true;
    const closed = (): void => {
      if (this.#link === link) this.#link = undefined;
      if (this.#link === undefined && !this.#isClosed) this.#requestSocket();
    };
    const link: VolumeLink = new Link(socket, toVolumeHost, {
      deadlineMs: DEADLINE_MS,
      pauseWhenBlocked: false,
      closed,
    });
    // Just after a crash, the socket may still lead to the old host.
    link.call('status', {}).then(
      () => this.#adopt(link),
      () => link.close(),
    );
  }

  /** Waits up to 30 seconds for a connection. Rejects with VolumeError; after `unavailable` it is safe to repeat. */
  async call<N extends VolumeMessageName>(name: N, request: VolumeRequest<N>): Promise<VolumeReply<N>> {
    if (this.#link === undefined && !this.#isClosed) await this.#waitForConnection();
    if (this.#link === undefined) throw new VolumeError('unavailable', 'the volume host is not connected');
    return this.#link.call(name, request).catch(({ code, message }: HsmError) => {
      throw new VolumeError(volumeErrorCodes.find((known) => known === code) ?? 'internal', message);
    });
  }

  close(): void {
    this.#isClosed = true;
    this.#link?.close();
    for (const wake of this.#waiting) wake();
  }

  #adopt(link: VolumeLink): void {
    if (this.#isClosed || this.#link !== undefined) link.close();
    if (link.closed) return;
    this.#link = link;
    for (const notify of [...this.#waiting, ...this.#listeners]) notify();
  }

  async #waitForConnection(): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    const timer = setTimeout(resolve, CONNECT_MS);
    this.#waiting.add(resolve);
    if (!this.#isWanted) {
      this.#isWanted = true;
      this.#requestSocket();
    }
    await promise;
    clearTimeout(timer);
    this.#waiting.delete(resolve);
  }
}
