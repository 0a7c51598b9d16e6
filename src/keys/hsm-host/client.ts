/**
 * The server's client for one HSM host, the process that runs HSMs on this or another machine. The client
 * sends the requests of messages.ts, and caches the last reported status of each HSM.
 */
import type { Socket } from 'node:net';
import type { DiskSpace } from '@lockholm/base/files/disk-gauge';
import type { Term } from '@lockholm/base/scheduling/term';
import type { FieldType } from '@lockholm/base/wire/codec';
import { routesOf } from '@lockholm/base/wire/link';
import type { Commits } from '../hosts/last-commit.ts';
import { HsmLink } from '../hsm/host.ts';
import { HsmError } from '../hsm/protocol/errors.ts';
import { type BackupTargetKind, backupTargets } from './backup-target.ts';
import { type HsmStatus, leaderMessages, type PeerRoute, toApiProcess, toHost } from './messages.ts';

type ToHost = typeof toHost;
export type HostMessageName = keyof ToHost;
export type HostRequest<N extends HostMessageName> = FieldType<ToHost[N]['request']>;
export type HostReply<N extends HostMessageName> = FieldType<ToHost[N]['reply']>;

export interface HostClientOptions {
  /** Requests a connection with the host, which is then passed to `attach`, now or later. */
  readonly requestPair: (serverIdentity: string, commits?: Commits) => void;
  /** The name or address of the host's machine; undefined if the host runs on the server's own machine. */
  readonly machine?: string;
  /** The availability zones whose new HSMs go to this host. Default: the zones that no other host lists. */
  readonly zones?: readonly string[] | undefined;
  /** The only account that may use this host. */
  readonly account?: string | undefined;
  /**
   * Set if a tenant added the machine. `id` replaces the machine id that the host reports, and the host's
   * HSMs get the ports after `port`.
   */
  readonly added?: { readonly id: string; readonly port: number };
  /**
   * Returns how a peer on another host connects to one of this host's HSMs. The result is an address and a
   * pre-shared key.
   */
  readonly route?: (hsmId: string, from: string) => PeerRoute | undefined;
}

/**
 * Callbacks for a host's connection and status reports. `account` is set if the host serves only that
 * account.
 */
export interface HostEvents {
  /** The host is connected. It runs no HSM until it is asked to. */
  attached(account?: string): void;
  lost(account?: string): void;
  status(status: HsmStatus): void;
}

/** The timeout of a call. It is long, because a backup may be large and the disk may be busy. */
const DEADLINE_MS = 120_000;
/** Another machine may lose power or hang without closing the connection, so it is pinged. */
const PING_MS = 5_000;
const PING_DEADLINE_MS = 15_000;
const NO_TARGET = { kind: 'none', recipient: '' } as const;
const MACHINE_ID = /^[0-9a-z-]{1,64}$/;

/**
 * Calls the host and caches its status reports. Once opened, it connects on demand, and reconnects after a
 * loss.
 */
export class HostClient {
  readonly options: HostClientOptions;
  /** Why the host is not connected, for the tenant; undefined if that is not known. */
  problem: string | undefined;
  /** Whether the address of the remote host turned out to be an address of this machine. */
  isAtOwnAddress = false;
  /**
   * Where the connected host sends its disaster-recovery backups. `recipient` is the public key to which it
   * encrypts them, or empty.
   */
  backupTarget: { readonly kind: BackupTargetKind; readonly recipient: string } = NO_TARGET;
  /** The ids of machines that were marked as lost. Such a host is only asked to identify itself. */
  markedLost: ReadonlySet<string> = new Set();
  readonly #statuses = new Map<string, HsmStatus>();
  /**
   * The ids of the HSMs that were placed on this host. A remote host is not trusted, so its reports about
   * other HSMs are ignored.
   */
  readonly #followed = new Set<string>();
  #machineId: string | undefined;
  #identity: string | undefined;
  #commits: Commits | undefined;
  #events: HostEvents | undefined;
  #link: HsmLink<ToHost> | undefined;
  #claim: { readonly term: Term; readonly made: Promise<unknown> } | undefined;
  #isRequested = false;
  #closed = false;
  #areClientsPaused = false;

  constructor(options: HostClientOptions) {
    this.options = options;
  }

  get machine(): string | undefined {
    return this.options.machine;
  }

  /** The id of the host's machine; undefined if it is the server's own, or not connected. */
  get machineId(): string | undefined {
    return this.#machineId;
  }

  /** Whether `open` has been called. On a restored server, that happens at the promotion. */
  get isOpened(): boolean {
    return this.#identity !== undefined;
  }

  get isClosed(): boolean {
    return this.#closed;
  }

  /** Sets the receiver of events. */
  subscribe(events: HostEvents): void {
    this.#events = events;
  }

  /**
   * Allows connections. A host on another machine is connected at once, because creating an HSM requires its
   * id.
   */
  open(serverIdentity: string, commits?: Commits): void {
    this.#commits = commits;
    this.#identity = serverIdentity;
    if (this.machine !== undefined) this.#requestPair();
  }

  /** Starts using a new connection to the host, and closes the previous one. */
  attach(socket: Socket): void {
    if (this.#closed) {
      socket.destroy();
      return;
    }
    this.#isRequested = false;
    this.problem = undefined;
    const replaced = this.#link;
    this.#forgetLink();
    replaced?.close();
    const routes = routesOf(toApiProcess, {
      status: (status) => {
        this.#received({ ...status, identity: Buffer.from(status.identity) });
        return {};
      },
    });
    const link: HsmLink<ToHost> = new HsmLink(socket, toHost, {
      routes,
      deadlineMs: DEADLINE_MS,
      pauseWhenBlocked: this.machine !== undefined,
      closed: () => this.#lost(link),
    });
    this.#link = link;
    if (this.machine !== undefined) return void this.#identify(link);
    // The host may still have the setting of an earlier API process, so send the current one before any
    // `run`.
    this.pauseClients(this.#areClientsPaused).catch(() => undefined);
    this.#events?.attached();
  }

  /** Returns the disk space of a connected remote host, or an empty list for any other host. */
  async measureDisks(): Promise<readonly DiskSpace[]> {
    if (this.#machineId === undefined) return [];
    return (await this.call('measureDisks', {})).disks;
  }

  /**
   * Disconnects and refuses the clients of all HSMs on the host, or lifts that pause. The setting is sent
   * again on every later connection. This does not start the host.
   */
  async pauseClients(isPaused: boolean): Promise<void> {
    this.#areClientsPaused = isPaused;
    await this.#link?.call('pauseClients', { isPaused });
  }

  /**
   * Sends a request to the host.
   * @throws HsmError, with code `unavailable` if the host is not connected. A connection is then requested.
   */
  async call<N extends HostMessageName>(name: N, request: HostRequest<N>): Promise<HostReply<N>> {
    if (this.#link === undefined) {
      this.#requestPair();
      throw new HsmError('unavailable', 'the host of the HSMs is being started');
    }
    // A tenant's machine gets a short timeout for reads, because the custody reports of all accounts wait for
    // them.
    const deadlineMs = this.options.added && !leaderMessages.includes(name) ? PING_DEADLINE_MS : DEADLINE_MS;
    return (await this.#link.call(name, request, deadlineMs)) as HostReply<N>;
  }

  /**
   * Sends one of `leaderMessages`, with fencing against a former leader.
   *
   * The host accepts such requests only from the connection that made the latest claim. A claim is a message
   * that declares its sender the leader. This node makes its claim first, and then confirms that its term
   * (its period as leader) is still valid. Any later leader therefore claims after this node, and from then
   * on the host refuses this request, however long it was delayed.
   */
  async callAsLeader<N extends HostMessageName>(
    term: Term,
    name: N,
    request: HostRequest<N>,
  ): Promise<HostReply<N>> {
    const claim = this.claim(term);
    try {
      await claim;
      await term.confirm();
      if (this.#claim?.made !== claim) throw new HsmError('unavailable', 'the claim on the host was lost');
      return await this.call(name, request);
    } catch (error) {
      if (!(error instanceof HsmError && error.code === 'not-allowed')) throw error;
      if (this.#claim?.made === claim) this.#claim = undefined;
      throw new HsmError('unavailable', error.message);
    }
  }

  /**
   * Makes the host refuse changes from all other nodes. The claim is sent once for each term and connection.
   */
  claim(term: Term): Promise<unknown> {
    if (this.#claim?.term === term) return this.#claim.made;
    const made = this.call('claim', {});
    this.#claim = { term, made };
    made.catch(() => {
      if (this.#claim?.made === made) this.#claim = undefined;
    });
    return made;
  }

  /** Accepts the host's reports about an HSM from now on, and requests a report if none has arrived yet. */
  follow(hsmId: string): void {
    this.#followed.add(hsmId);
    if (!this.#statuses.has(hsmId)) this.#link?.call('report', { hsmId }).catch(() => undefined);
  }

  /** The last status since the host was connected; undefined if there is none. */
  status(hsmId: string): HsmStatus | undefined {
    return this.#statuses.get(hsmId);
  }

  close(): void {
    this.#closed = true;
    this.#link?.close();
  }

  /** Asks the host for its machine id, and repeats that request as a ping until the link is closed. */
  async #identify(link: HsmLink<ToHost>): Promise<void> {
    if (this.#machineId === undefined) await this.#askForTarget(link);
    const reply = await link.call('identify', {}, PING_DEADLINE_MS).catch(() => undefined);
    if (this.#link !== link) return;
    if (reply === undefined || !MACHINE_ID.test(reply.machine)) return link.close();
    setTimeout(() => void this.#identify(link), PING_MS).unref();
    const id = this.options.added?.id ?? reply.machine;
    const isRefused = this.markedLost.has(id);
    if (isRefused)
      this.problem = `The HSM machine ${this.machine} was marked as lost, so it is refused. Start it with a new data folder.`;
    if (isRefused && this.#machineId !== undefined) link.close();
    if (isRefused || this.#machineId !== undefined) return;
    this.#machineId = id;
    this.#events?.attached();
  }

  /**
   * Reads the host's backup target. If the host does not answer, the link is closed, because new keys would
   * otherwise not wait for their backup.
   */
  async #askForTarget(link: HsmLink<ToHost>): Promise<void> {
    const reply = await link.call('backupTarget', {}, PING_DEADLINE_MS).catch(() => link.close());
    if (reply && this.#link === link)
      this.backupTarget = { kind: backupTargets[reply.kind] ?? 'none', recipient: reply.recipient };
  }

  #received(status: HsmStatus): void {
    if (!this.#followed.has(status.hsmId)) return;
    this.#statuses.set(status.hsmId, status);
    this.#events?.status(status);
  }

  #lost(link: HsmLink<ToHost>): void {
    if (this.#link !== link) return;
    this.#forgetLink();
    this.#requestPair();
    if (!this.#closed) this.#events?.lost(this.options.account);
  }

  #forgetLink(): void {
    this.#link = undefined;
    this.#machineId = undefined;
    this.backupTarget = NO_TARGET;
    this.#claim = undefined;
    this.#statuses.clear();
  }

  #requestPair(): void {
    if (this.#isRequested || this.#closed || this.#identity === undefined) return;
    this.#isRequested = true;
    this.options.requestPair(this.#identity, this.#commits);
  }
}
