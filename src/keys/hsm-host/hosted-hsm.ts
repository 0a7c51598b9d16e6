/**
 * Supervises one HSM process. An HSM runs in a sandbox, so the host opens its files and its port for it.
 *
 * The host passes the open files and the host secret (a key derived from the server's seal) to a new process,
 * and then each client's socket. It checks the HSM's health every ten seconds, kills it if it hangs, and
 * restarts it when it exits. Between checks, the host reports the last status that it received.
 */
import type { ChildProcess } from 'node:child_process';
import type { Socket } from 'node:net';
import { DiskSpaceMonitor } from '@lockholm/base/files/disk-monitor';
import { freeSpace, isReserveLow, SHARE_RATIO, spaceForRows } from '@lockholm/base/files/disk-space';
import { peerAddress } from '@lockholm/base/net/dual-stack';
import { addressMatcher } from '@lockholm/base/net/trusted-proxies';
import { Backoff, defaultBackoff } from '@lockholm/base/processes/backoff';
import { Child } from '@lockholm/base/processes/child';
import { hsmFlags, startSigner } from '@lockholm/base/processes/sandbox';
import { makePair } from '@lockholm/base/processes/socket-pair';
import { programFile } from '@lockholm/base/program-file';
import { repeat } from '@lockholm/base/scheduling/repeat';
import { errorOrigin, type Log } from '@lockholm/base/wire/process-log';
import { FATAL_EXIT } from '../engine/protocol/ipc.ts';
import {
  type FromHsm,
  type HostReply,
  lostFilesPhrases,
  type RollbackMark,
  type ToHsm,
} from '../hsm/host.ts';
import { CHANGE_SPACE, DISK_FULL, HsmError } from '../hsm/protocol/errors.ts';
import { type HsmState, hsmStates } from '../hsm/protocol/values.ts';
import { ClientPort } from './client-port.ts';
import { closeAll, type HsmFiles, hasHsmStore, hsmFileBytes, openHsmFiles } from './files.ts';
import { HostLink } from './host-link.ts';
import type { HsmStatus, RunRequest } from './messages.ts';
import { RemotePeers } from './remote-peers.ts';
import type { RollbackMarks } from './rollback-marks.ts';

export interface HostedHsmParts {
  /** The folder of the HSMs' files. */
  readonly home: string;
  readonly marks: RollbackMarks;
  readonly log: Log;
  /** Requests the host secret. The answer arrives through `start` or `startFailed`. */
  requestSecret(hsmId: string, family: string): void;
  areClientsPaused(): boolean;
  /** Returns the size of the files of an account's HSMs on this host. */
  bytesOf(account: string): number;
  /** Called when the HSM's status has changed. */
  changed(hsm: HostedHsm): void;
  peerLost(hsmId: string, otherId: string): void;
  /**
   * Resolves with a socket to the broker, the process through which the HSM's cluster uses a hardware HSM.
   * Rejects with HsmError `device`.
   */
  connectBroker(request: RunRequest): Promise<Socket>;
}

const MAIN = programFile('keys/hsm/main');
const HEALTH_CHECK_MS = 10_000;
const GRACE_MS = 2_000;
/**
 * The time limit for starting. An HSM reads its whole audit log when it starts: a million lines take some
 * seconds.
 */
const START_MS = 600_000;
const NO_QUORUM = { size: 1, since: 0, givenPasswords: 0 };

type Description = HostReply<'describe'>;

/**
 * One supervised HSM. The constructor opens the HSM's port and requests the host secret. The process starts
 * when the secret arrives.
 */
export class HostedHsm {
  request: RunRequest;
  /** The size of the HSM's files at the last health check, in bytes. */
  fileBytes: number;
  readonly remotePeers = new RemotePeers(this, () => this.#parts.changed(this));
  readonly #parts: HostedHsmParts;
  readonly #port: ClientPort;
  readonly #disk: DiskSpaceMonitor;
  readonly #backoff = new Backoff(defaultBackoff);
  #child: Child | undefined;
  #link: HostLink | undefined;
  #described: Description | undefined;
  #portProblem = '';
  #diskProblem = '';
  #problem = '';
  #stopHealthChecks: (() => void) | undefined;
  #restart: NodeJS.Timeout | undefined;
  /** Whether the HSM has confirmed that its clients are paused. */
  #isPauseConfirmed = false;
  #stopped = false;

  constructor(request: RunRequest, parts: HostedHsmParts) {
    this.request = request;
    this.#parts = parts;
    this.fileBytes = hsmFileBytes(parts.home, request.hsmId);
    this.#port = new ClientPort({
      address: request.address,
      port: request.port,
      connected: (socket) => this.#admitClient(socket),
      problem: (text) => {
        this.#portProblem = text;
        parts.changed(this);
      },
    });
    this.#disk = new DiskSpaceMonitor([{ folder: parts.home, name: 'HSMs' }], {
      lowBytes: CHANGE_SPACE,
      reserveBytes: 2 * CHANGE_SPACE,
      everyMs: 1_000,
      onChange: (isFull) => this.#diskChanged(isFull),
    });
    parts.requestSecret(request.hsmId, request.family);
  }

  get id(): string {
    return this.request.hsmId;
  }

  get state(): HsmState | undefined {
    return this.#described === undefined ? undefined : hsmStates[this.#described.state];
  }

  /** The last report of the HSM. Undefined while it does not run. */
  get described(): Description | undefined {
    return this.#described;
  }

  status(): HsmStatus {
    const { changes, saved } = this.#parts.marks.get(this.id);
    const known = this.#described;
    return {
      hsmId: this.id,
      running: known !== undefined,
      problem: this.#problem || this.#portProblem || (this.#isIdle ? '' : this.#diskProblem),
      state: known?.state ?? 0,
      mode: known?.mode ?? 0,
      reason: known?.reason ?? '',
      csr: known?.csr ?? '',
      clusterCertificate: known?.clusterCertificate ?? '',
      trustAnchor: known?.trustAnchor ?? '',
      certificate: known?.certificate ?? '',
      identity: known?.identity ?? Buffer.alloc(0),
      // A locked HSM cannot report its number of changes, so fall back to the host's own record, the rollback
      // mark.
      changes: Math.max(known?.changes ?? 0, changes),
      saved,
      members: known?.members ?? [],
      online: known?.online ?? [],
      users: known?.users ?? 0,
      keys: known?.keys ?? 0,
      exports: known?.exports ?? 0,
      activated: known?.activated ?? false,
      deviceProblem: known?.deviceProblem ?? '',
      audit: known?.audit,
      fileBytes: this.fileBytes,
      unreached: [...this.remotePeers.unreached],
      isSuspended: this.request.isSuspended && (this.#link === undefined || this.#isPauseConfirmed),
      ...trailingFields(known),
    };
  }

  /**
   * Whether the HSM is locked, halted or zeroized. The status then reports that state instead of a full disk.
   */
  get #isIdle(): boolean {
    return this.state === 'locked' || this.state === 'halted' || this.state === 'zeroized';
  }

  /**
   * Starts the HSM's process. This is synchronous, so that only the HSM can read the secret from the socket.
   */
  start(secret: Socket): void {
    const startedAt = performance.now();
    if (this.#stopped || this.#child !== undefined) {
      secret.destroy();
      return;
    }
    const child = new Child(
      {
        name: this.id,
        spawn: () => this.#spawn(secret),
        failed: () => undefined,
        message: (message) => this.#receive(message as FromHsm),
        ended: (code) => {
          this.#ended(code, performance.now() - startedAt);
          return false;
        },
      },
      defaultBackoff,
      this.#parts.log,
    );
    this.#child = child;
    try {
      this.#requireStore();
      child.start();
    } catch (error) {
      this.#child = undefined;
      this.startFailed(`The HSM cannot be started: ${(error as Error).message}.`);
    } finally {
      secret.destroy();
    }
  }

  /**
   * Throws if the HSM has run before but its files are missing, as after the server was restored from a
   * backup.
   */
  #requireStore(): void {
    if (!this.request.made || hasHsmStore(this.#parts.home, this.id)) return;
    throw new Error(lostFilesPhrases.missing);
  }

  /** Reports a failed start and schedules a retry. Each reason is logged once. */
  startFailed(problem: string): void {
    const { log, home } = this.#parts;
    if (problem !== this.#problem) log('hsm-not-started', { hsm: this.id, folder: home, reason: problem });
    this.#setProblem(problem);
    this.#restartAfter(this.#backoff.next(0));
  }

  /** Returns the link to the HSM. Throws HsmError `unavailable` while the HSM does not run. */
  link(): HostLink {
    if (this.#link === undefined) throw new HsmError('unavailable', `the HSM ${this.id} does not run now`);
    return this.#link;
  }

  /** Passes the socket to the HSM, or closes it while the HSM does not run. */
  sendSocket(message: ToHsm, socket: Socket): void {
    if (this.#child === undefined || this.#link === undefined) socket.destroy();
    else this.#child.send(message, socket);
  }

  /** Asks the HSM for its status. Rejects with HsmError. */
  async refresh(): Promise<void> {
    const link = this.link();
    const { state, ...described } = await link.call('describe', {});
    if (link !== this.#link) return;
    this.#described = { ...described, state, identity: Buffer.from(described.identity) };
    this.#parts.changed(this);
  }

  /** Refreshes the status. Kills an HSM that does not respond, so that it is restarted. */
  checkHealth(): void {
    // An HSM that is starting is refreshed once it has started.
    if (this.#link === undefined) return;
    this.fileBytes = hsmFileBytes(this.#parts.home, this.id);
    const isLow = this.#isOutOfSpace();
    Promise.all([this.#link.call('setDiskLow', { isLow }), this.applyClientPause(), this.refresh()]).catch(
      (error: unknown) => {
        this.#parts.log('hsm-silent', { hsm: this.id, ...errorOrigin(error) });
        this.#child?.kill();
      },
    );
  }

  /** Whether more growth would take the disk's reserve, or the space of other accounts. */
  #isOutOfSpace(): boolean {
    const { limit } = this.request;
    const free = freeSpace(this.#parts.home);
    if (isReserveLow(free) || limit?.isReached) return true;
    return (
      limit?.isShare === true && this.#parts.bytesOf(limit.account) > SHARE_RATIO * spaceForRows(free, 0)
    );
  }

  /** Clears the last reported failure, if the HSM is running. */
  clearProblem(): void {
    if (this.#link !== undefined) this.#setProblem('');
  }

  reportProblem(error: unknown): void {
    this.#setProblem(error instanceof HsmError ? error.message : 'The host failed; see its log.');
  }

  /**
   * Sends an HSM in state `behind` (waiting for changes from other members) the current member list.
   * Otherwise it would wait for ever for a member that was deleted, or whose host was lost, after the start.
   */
  async stopWaitingForLostMembers(): Promise<void> {
    if (this.state === 'behind') await this.link().call('recheckOthers', { others: this.#others() });
  }

  /**
   * Pauses or resumes the HSM's clients. If the HSM is not running, `#admitClient` alone enforces the pause.
   */
  async applyClientPause(): Promise<void> {
    const isPaused = this.#areClientsPaused;
    const link = this.#link;
    await link?.call('pauseClients', { isPaused }).catch((error: unknown) => {
      if (!link.closed) throw error;
    });
    this.#isPauseConfirmed = isPaused;
  }

  get #areClientsPaused(): boolean {
    return this.request.isSuspended === true || this.#parts.areClientsPaused();
  }

  /** Stops the HSM permanently. */
  async stop(): Promise<void> {
    this.#stopped = true;
    clearTimeout(this.#restart);
    this.#port.close();
    this.remotePeers.close();
    this.#disk.stop();
    await this.#link?.call('stop', {}).catch(() => undefined);
    await this.#child?.stop(GRACE_MS);
  }

  /**
   * Passes a new client connection to the HSM, or closes it if its address is not allowed or clients are
   * paused. As with a security group, addresses are checked only when a connection is made.
   */
  #admitClient(socket: Socket): void {
    const { clientNetworks } = this.request;
    const isAllowed = clientNetworks.length === 0 || addressMatcher(clientNetworks)(peerAddress(socket));
    if (isAllowed && !this.#areClientsPaused) this.sendSocket({ type: 'client' }, socket);
    else socket.destroy();
  }

  #setProblem(problem: string): void {
    if (problem === this.#problem) return;
    this.#problem = problem;
    this.#parts.changed(this);
  }

  #diskChanged(isFull: boolean): void {
    const { home, log, changed } = this.#parts;
    this.#diskProblem = isFull ? `Keys can be used, but not created or changed: ${DISK_FULL}.` : '';
    if (isFull) log('hsm-disk-full', { hsm: this.id, folder: home, reason: this.#diskProblem });
    else log('hsm-disk-has-room', { hsm: this.id });
    changed(this);
  }

  #spawn(secret: Socket): ChildProcess {
    const files = openHsmFiles(this.#parts.home, this.id);
    try {
      return startHsm(files, secret);
    } finally {
      closeAll(files);
    }
  }

  #receive(message: FromHsm): void {
    if (message.type === 'peer-lost') this.#parts.peerLost(this.id, message.hsmId);
    if (message.type === 'ready')
      this.#connect().catch((error: unknown) => {
        this.#parts.log('hsm-not-met', { hsm: this.id, ...errorOrigin(error) });
        this.reportProblem(error);
        this.#child?.kill();
      });
  }

  async #connect(): Promise<void> {
    const child = this.#child;
    const [given, kept] = await makePair();
    child?.send({ type: 'host' } satisfies ToHsm, given);
    const link: HostLink = new HostLink(kept, {
      mark: (mark: RollbackMark) => this.#parts.marks.set(this.id, mark),
      changed: () => this.checkHealth(),
      broker: async () =>
        child?.send({ type: 'broker' } satisfies ToHsm, await this.#parts.connectBroker(this.request)),
      failed: (error) => this.#parts.log('hsm-request-failed', { hsm: this.id, ...errorOrigin(error) }),
      closed: () => child?.kill(),
    });
    await link.call('start', this.#startRequest(), START_MS);
    this.#link = link;
    this.#stopHealthChecks = repeat(HEALTH_CHECK_MS, () => this.checkHealth());
    await this.refresh();
    this.#setProblem('');
  }

  /** The number of changes that each other member is known to have made. */
  #others() {
    const { members, peers } = this.request;
    const here = members.filter((id) => id !== this.id);
    return [
      ...here.map((hsmId) => ({ hsmId, changes: this.#parts.marks.get(hsmId).changes })),
      ...peers.map(({ hsmId, changes }) => ({ hsmId, changes })),
    ];
  }

  #startRequest() {
    const { clusterId, bootstrap, mode, device } = this.request;
    const { records, tag } = this.#parts.marks.get(this.id);
    return {
      clusterId,
      hsmId: this.id,
      bootstrap,
      mode,
      mark: { records, tag },
      others: this.#others(),
      device: device?.name,
    };
  }

  #ended(code: number | null, livedMs: number): void {
    this.#stopHealthChecks?.();
    this.#child = undefined;
    this.#link?.close();
    this.#link = undefined;
    this.#described = undefined;
    this.#parts.changed(this);
    if (this.#stopped) return;
    if (code === FATAL_EXIT) this.#setProblem('The HSM refused to start; see its log.');
    const waitMs = this.#backoff.next(livedMs);
    this.#parts.log('hsm-restart', { hsm: this.id, end: code ?? 'killed', waitMs });
    this.#restartAfter(waitMs);
  }

  /** Schedules a restart, which begins by requesting the host secret again. */
  #restartAfter(waitMs: number): void {
    if (this.#stopped) return;
    this.#restart = setTimeout(() => this.#parts.requestSecret(this.id, this.request.family), waitMs);
  }
}

/** Returns the optional fields at the end of a status. Neither can be sent without those before it. */
function trailingFields(known: Description | undefined): Pick<HsmStatus, 'quorum' | 'digestFallback'> {
  if (known?.digestFallback === undefined) return { quorum: known?.quorum };
  return { quorum: known.quorum ?? NO_QUORUM, digestFallback: known.digestFallback };
}

function startHsm([log, slotA, slotB, audit]: HsmFiles, secret: Socket): ChildProcess {
  const stdio = ['ignore', 'ignore', 'inherit', log, slotA, slotB, audit, secret, 'ipc'] as const;
  return startSigner(hsmFlags(), [MAIN], [...stdio]);
}
