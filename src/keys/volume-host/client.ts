/**
 * The API process's client for the volume host, the process that stores EBS volumes and serves them over NBD.
 * The host is either a child process on the same machine, or a service on another machine.
 */

import type { Socket } from 'node:net';
import { messageOf } from '@lockholm/base/errors';
import type { DiskSpace } from '@lockholm/base/files/disk-gauge';
import { FairQueue } from '@lockholm/base/scheduling/fair-queue';
import { currentParty } from '@lockholm/base/scheduling/party';
import { Link } from '@lockholm/base/wire/link';
import type { VolumeErrorCode } from './errors.ts';
import { VolumeError, volumeErrors } from './errors.ts';
import { toVolumeHost, type VolumeMessageName, type VolumeReply, type VolumeRequest } from './messages.ts';

type VolumeLink = Link<typeof toVolumeHost, VolumeErrorCode>;

/** The ability to send requests to a volume host, over any connection. */
export type VolumeCalls = Pick<VolumeClient, 'call'>;

type Prepare = (id: string, host: VolumeCalls) => Promise<void>;

/** The options for a volume host on another machine. */
export interface RemoteVolumes {
  /** The name or address of the machine. */
  readonly machine: string;
  /**
   * Checks that the host with this id may be used, and otherwise rejects with advice for the operator. The
   * error is a VolumeError if the refusal is certain. Any other error means that the check itself failed.
   */
  admit(id: string): Promise<void>;
  /** Called whenever `admit` rejects with a new reason. */
  onRefused(reason: string): void;
}

/**
 * How long a call waits for a connection. A local host may have to be started first, whereas a remote host is
 * either running or down.
 */
const CONNECT_MS = { local: 30_000, remote: 5_000 } as const;
/**
 * The deadline of a request. It is long because the first request for a volume reads the block maps of all
 * volumes and snapshots with the same data key, and the disk may be busy.
 */
const DEADLINE_MS = 120_000;
/** Another machine may lose power or hang without closing the connection, so it is pinged. */
const PING_MS = 5_000;
const PING_DEADLINE_MS = 30_000;

/**
 * The requests that are expensive for the host. Tenants take turns at them, and other requests never wait
 * behind them.
 */
const BLOCK_REQUESTS: ReadonlySet<VolumeMessageName> = new Set([
  'listBlocks',
  'listChanges',
  'readBlock',
  'writeBlock',
]);
const BLOCK_REQUESTS_AT_ONCE = 64;

/**
 * Sends requests to the volume host. It connects on the first call, which starts a local host, and reconnects
 * when the connection is lost.
 */
export class VolumeClient {
  /** Why the host is not connected, for the operator; undefined if that is not known. */
  problem: string | undefined;
  readonly #requestSocket: () => void;
  readonly #remote: RemoteVolumes | undefined;
  readonly #listeners: (() => void)[] = [];
  readonly #waiting = new Set<() => void>();
  readonly #blockRequests = new FairQueue(BLOCK_REQUESTS_AT_ONCE, { slots: BLOCK_REQUESTS_AT_ONCE / 2 });
  #link: VolumeLink | undefined;
  #prepare: Prepare | undefined;
  #isWanted = false;
  #isClosed = false;

  /** `requestSocket` MUST lead to a call of `attach`, now or later. */
  constructor(requestSocket: () => void, remote?: RemoteVolumes) {
    this.#requestSocket = requestSocket;
    this.#remote = remote;
  }

  /** The name or address of the host's machine; undefined if it is the server's own. */
  get machine(): string | undefined {
    return this.#remote?.machine;
  }

  /**
   * The state of the connection, which is `unused` until the first call. Monitoring checks it first, to avoid
   * starting the host.
   */
  get state(): 'unused' | 'connecting' | 'connected' {
    if (this.#link !== undefined) return 'connected';
    return this.#isWanted ? 'connecting' : 'unused';
  }

  /**
   * Calls the listener after each new connection. The host may have restarted, and so lost its attachments.
   */
  onConnected(listener: () => void): void {
    this.#listeners.push(listener);
  }

  /**
   * Registers `prepare` to run on each remote host that connects, before `admit`. Returns a function that
   * unregisters it.
   */
  prepareWith(prepare: Prepare): () => void {
    this.#prepare = prepare;
    return () => {
      if (this.#prepare === prepare) this.#prepare = undefined;
    };
  }

  /** Requests a connection, unless one was requested before. */
  open(): void {
    if (this.#isWanted) return;
    this.#isWanted = true;
    this.#requestSocket();
  }

  /** Uses this socket once the host answers on it, unless there is a connection already. */
  attach(socket: Socket): void {
    this.#isWanted = true;
    const closed = (): void => {
      if (this.#link === link) this.#link = undefined;
      if (this.#link === undefined && !this.#isClosed) this.#requestSocket();
    };
    const link: VolumeLink = new Link(socket, toVolumeHost, volumeErrors, {
      deadlineMs: DEADLINE_MS,
      pauseWhenBlocked: false,
      closed,
    });
    // Use the link only once the host has answered. Just after a crash, the socket may still lead to the old
    // process.
    this.#identify(link).then(
      () => this.#adopt(link),
      () => link.close(),
    );
  }

  /**
   * Sends a request, after waiting some seconds for a connection if the host is not connected.
   * @throws VolumeError. After the code `unavailable`, it is safe to retry.
   */
  async call<N extends VolumeMessageName>(name: N, request: VolumeRequest<N>): Promise<VolumeReply<N>> {
    const link = this.#link ?? (await this.#connected());
    return this.#inTurn(name, () => link.call(name, request));
  }

  /**
   * Like `call`, but first awaits `isDue`, and resolves with undefined if that is false.
   *
   * The request goes only to the host process that was connected before `isDue` began. So however long the
   * request is delayed, the host that receives it has seen every request that overtook it, and can order
   * them.
   */
  async callIf<N extends VolumeMessageName>(
    isDue: () => Promise<boolean>,
    name: N,
    request: VolumeRequest<N>,
  ): Promise<VolumeReply<N> | undefined> {
    const link = this.#link ?? (await this.#connected());
    return this.#inTurn(name, async () => ((await isDue()) ? link.call(name, request) : undefined));
  }

  /** Returns the free space of a connected remote host, and otherwise an empty list. */
  async measureDisks(): Promise<readonly DiskSpace[]> {
    if (this.#link === undefined || this.#remote === undefined) return [];
    return (await this.call('measureDisks', {})).disks;
  }

  #inTurn<T>(name: VolumeMessageName, send: () => Promise<T>): Promise<T> {
    return BLOCK_REQUESTS.has(name) ? this.#blockRequests.run(currentParty(), send) : send();
  }

  close(): void {
    this.#isClosed = true;
    this.#link?.close();
    for (const wake of this.#waiting) wake();
  }

  async #identify(link: VolumeLink): Promise<void> {
    const remote = this.#remote;
    const { id } = await link.call('identify', {}, remote ? PING_DEADLINE_MS : DEADLINE_MS);
    if (remote === undefined) return;
    try {
      await this.#prepare?.(id, { call: (name, request) => link.call(name, request) });
      await remote.admit(id);
    } catch (error) {
      if (this.problem !== messageOf(error)) remote.onRefused(messageOf(error));
      this.problem = messageOf(error);
      throw error;
    }
  }

  #adopt(link: VolumeLink): void {
    if (this.#isClosed || this.#link !== undefined) link.close();
    if (link.closed) return;
    this.#link = link;
    this.problem = undefined;
    if (this.#remote !== undefined) ping(link, this.#remote);
    for (const notify of [...this.#waiting, ...this.#listeners]) notify();
  }

  async #connected(): Promise<VolumeLink> {
    if (!this.#isClosed) {
      const { promise, resolve } = Promise.withResolvers<void>();
      const timer = setTimeout(resolve, this.#remote ? CONNECT_MS.remote : CONNECT_MS.local);
      this.#waiting.add(resolve);
      this.open();
      await promise;
      clearTimeout(timer);
      this.#waiting.delete(resolve);
    }
    if (this.#link === undefined) throw new VolumeError('unavailable', 'the volume host is not connected');
    return this.#link;
  }
}

/**
 * Pings a remote host periodically. Closes the link if a ping is not answered, or if the operator has marked
 * the host as lost through another node.
 */
function ping(link: VolumeLink, remote: RemoteVolumes): void {
  const ask = async (): Promise<void> => {
    const { id } = await link.call('identify', {}, PING_DEADLINE_MS);
    // A database outage is not a reason to disconnect from the host.
    await remote.admit(id).catch((error: unknown) => {
      if (error instanceof VolumeError) throw error;
    });
  };
  const askAndRepeat = () =>
    ask().then(
      () => ping(link, remote),
      () => link.close(),
    );
  setTimeout(askAndRepeat, PING_MS).unref();
}
