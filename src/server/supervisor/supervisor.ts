/**
 * The main process of `lockholm serve`. It has the root key, which must stay out of the process that parses
 * clients' requests. So no request passes through it.
 *
 * It starts the front and the engines as separate processes, and the hosts of HSMs and volumes when the front
 * asks for them. It connects them with pairs of sockets, and restarts any that ends. On a stop, the front
 * goes first, because it needs the others to answer its pending requests and to complete the backup.
 */
import type { ChildProcess } from 'node:child_process';
import type { Socket } from 'node:net';
import { isatty } from 'node:tty';
import { messageOf } from '../../base/errors.ts';
import { type BackoffOptions, defaultBackoff } from '../../base/processes/backoff.ts';
import { Child } from '../../base/processes/child.ts';
import { type LaunchPlan, spawnConfined } from '../../base/processes/confinement.ts';
import { killHung, type Liveness, type LivenessTimes } from '../../base/processes/liveness.ts';
import type { JsonObject } from '../../base/text/json.ts';
import { createLog, type Log } from '../../base/wire/process-log.ts';
import { FATAL_EXIT, type Lane, lanes } from '../../keys/engine/protocol/ipc.ts';
import { HostProcess, type HostProcessOptions } from '../../keys/hsm-host/host-process.ts';
import type { ServerSeal } from '../../keys/seal/server-seal.ts';
import type { SealRequest } from '../../keys/seal/state.ts';
import { VolumeProcess, type VolumeProcessOptions } from '../../keys/volume-host/host-process.ts';
import type { DrillCounts } from '../backup/drill-record.ts';
import type { Reloaded } from '../settings/live.ts';
import { type Addresses, isFromFront, type ToFront } from '../startup/ipc.ts';
import { Engines } from './engines.ts';
import { volumeHostPlan } from './front-sandbox.ts';

export interface SupervisorOptions {
  readonly front: {
    readonly main: string;
    readonly argv: readonly string[];
    /**
     * Sent as the first IPC message. Arguments would be visible to all users of the machine, and limited in
     * length.
     */
    readonly settings: JsonObject;
    readonly env: Readonly<NodeJS.ProcessEnv>;
    /** Called at each start, with the settings that the front gets. Without a plan, it is not confined. */
    readonly sandbox?: (settings: JsonObject) => LaunchPlan | undefined;
    /** The program that enters the sandbox. Default: base/processes/launcher.ts. */
    readonly launcher?: string;
  };
  /** The data folder, for the files of HSMs and volumes. */
  readonly data: string;
  /** The address for NBD clients. Default: any free port on loopback. */
  readonly volumeListen?: VolumeProcessOptions['listen'];
  /** The setting `devices`, for the host of the HSMs. */
  readonly devices?: HostProcessOptions['devices'];
  /** It MUST be open. */
  readonly seal: ServerSeal;
  /** Other supervisors use the same seal, so it must not change. */
  readonly isSealShared?: boolean;
  /** Milliseconds that the front may take to drain. Default 10,000. */
  readonly drainMs?: number;
  /** Further milliseconds that a stop may take to complete the backup. It is absent without a repository. */
  readonly backupMs?: number;
  readonly backoff?: BackoffOptions;
  /** How to detect that the front or an engine hangs. */
  readonly liveness?: LivenessTimes;
  readonly log?: Log;
  /** Reads the settings again after a SIGHUP or a request of the front. */
  readonly reload?: () => Reloaded;
  /** Called instead of `reload` when the front requests one. */
  readonly onReloadWanted?: () => void;
  /** Called when clients can connect, after each start of the front. */
  readonly onReady?: (addresses: Addresses) => void;
  /** Called with the progress and the result of a drill. */
  readonly onDrill?: (counts: DrillCounts, isComplete: boolean) => void;
  /** Called with advice for the operator if the front cannot start. The server then stops. */
  readonly onRefused?: (message: string) => void;
  /** Called with the cause whenever the server stops because of an error. */
  readonly onFatal?: (message: string) => void;
}

export interface Supervisor {
  /**
   * Resolves with the exit code when every child has ended: 0 after a stop, 1 after a fatal error or an
   * incomplete backup.
   */
  readonly stopped: Promise<number>;
  /** Answers pending requests, then stops, as for SIGTERM and SIGINT. A second call stops at once. */
  stop(): void;
  readonly isStopping: boolean;
  /** Reads the settings again, as for SIGHUP. The front logs the result. */
  reload(): void;
  /** For status and tests; undefined while that child is being restarted. */
  pid(child: Lane | 'front' | 'hsm-host'): number | undefined;
}

const DRAIN_MS = 10_000;
/**
 * The front enforces the limits for requests and for the backup. This time lets it close and report
 * afterwards.
 */
const CLOSE_MS = 7_000;
const GRACE_MS = 1_000;
const signals = ['SIGTERM', 'SIGINT'] as const;

const FRONT_FLAGS = [
  // This signal opens a debugger, whose port is open to every user of the machine.
  '--disable-sigusr1',
  // Under load, V8's own limit can stay so close to the front's 40 MiB that it marks the whole heap every two
  // seconds.
  '--initial-old-space-size=128',
  // On a large machine, V8 lets the heap grow to four times what is live, and gives each thread 128 MiB for
  // new objects.
  '--heap-growing-percent=50',
  // Half of this saves 35 MiB, but small uploads then take a tenth more CPU time.
  '--max-semi-space-size=32',
  // Few new objects survive, so helper threads would spend more time waiting for each other than collecting.
  '--no-parallel-scavenge',
];

/** Starts the engines and the front. Throws SealError, before starting either, if the seal cannot be used. */
export function startSupervisor(options: SupervisorOptions): Supervisor {
  return new Running(options);
}

class Running implements Supervisor {
  readonly stopped: Promise<number>;
  readonly #options: SupervisorOptions;
  readonly #log: Log;
  readonly #front: Child;
  readonly #liveness: Liveness;
  #engines: Engines;
  readonly #hsms: HostProcess;
  readonly #volumes: VolumeProcess;
  readonly #finished: (code: number) => void;
  readonly #onSignal = (): void => this.stop();
  /**
   * SIGHUP reloads the settings. On a terminal it means that the terminal was closed, so it stops the server.
   */
  readonly #onHangup: () => void = isatty(0) ? this.#onSignal : () => this.reload();
  /** The settings for the next start of the front. */
  #settings: JsonObject;
  /** The plan of the present front. */
  #sandbox: LaunchPlan | undefined;
  #stopping = false;
  /** Pending while the front and the engines are restarted with other root keys. */
  #restart: Promise<void> | undefined;
  #isRotating = false;
  #wasReady = false;
  /** Why the backup is incomplete, until the front reports that it is not. */
  #backupProblem = 'the stop was cut short';
  /** Set to 0 if children must be killed at once. */
  #graceMs: 0 | undefined;

  constructor(options: SupervisorOptions) {
    this.#options = options;
    this.#settings = options.front.settings;
    this.#log = options.log ?? createLog('supervisor');
    const { promise, resolve } = Promise.withResolvers<number>();
    this.stopped = promise;
    this.#finished = resolve;
    const backoff = options.backoff ?? defaultBackoff;
    this.#engines = this.#startEngines();
    this.#hsms = new HostProcess({
      data: options.data,
      devices: options.devices,
      sealKeys: () => options.seal.keys(),
      onPair: (socket) => this.#sendToFront({ type: 'hsm-host' }, socket),
      onFatal: (message) => this.#fail(message),
      log: this.#log,
      backoff,
    });
    this.#volumes = new VolumeProcess({
      data: options.data,
      listen: options.volumeListen ?? { host: '127.0.0.1', port: 0 },
      sandbox: () => this.#sandbox && volumeHostPlan(this.#sandbox),
      onPair: (socket) => this.#sendToFront({ type: 'volume-host' }, socket),
      log: this.#log,
      backoff,
    });
    const plan = {
      name: 'front',
      spawn: () => this.#spawnFront(),
      failed: (error: Error) => this.#fail(error.message),
      message: (message: unknown) => {
        if (!isFromFront(message)) return;
        if (message.type === 'pong') this.#liveness.answered();
        else if (message.type === 'ready') this.#frontReady(message);
        else if (message.type === 'drill') options.onDrill?.(message.counts, message.isComplete);
        else if (message.type === 'refused') options.onRefused?.(message.message);
        else if (message.type === 'stopped') this.#backupProblem = message.problem;
        else if (message.type === 'hsm-host-wanted') this.#hsms.requestPair();
        else if (message.type === 'volume-host-wanted') this.#volumes.requestPair();
        else if (message.type === 'reload') (options.onReloadWanted ?? (() => this.reload()))();
        else if (message.type === 'seal') void this.#callSeal(message.id, message.request);
        else this.#engines.requestPair(message.lane);
      },
      ended: (code: number | null) => this.#frontEnded(code),
      wasReady: () => this.#wasReady,
    };
    this.#front = new Child(plan, backoff, this.#log);
    this.#liveness = killHung(
      plan.name,
      this.#front,
      { log: this.#log, ask: () => this.#sendToFront({ type: 'ping' }) },
      options.liveness,
    );
    for (const signal of signals) process.on(signal, this.#onSignal);
    process.on('SIGHUP', this.#onHangup);
    this.#front.start();
  }

  get isStopping(): boolean {
    return this.#stopping;
  }

  stop(): void {
    if (this.#stopping) {
      this.#graceMs = 0;
      this.#front.kill();
      this.#hsms.stopNow();
      this.#engines.stopNow();
      return;
    }
    void this.#shutDown(() => this.#stopFront());
  }

  pid(child: Lane | 'front' | 'hsm-host'): number | undefined {
    if (child === 'hsm-host') return this.#hsms.pid;
    return child === 'front' ? this.#front.pid : this.#engines.pid(child);
  }

  #startEngines(): Engines {
    const { seal, backoff = defaultBackoff, liveness } = this.#options;
    this.#isRotating = seal.isRotating;
    return Engines.start({
      openSeal: () => seal.keys(),
      isRotating: seal.isRotating,
      onPair: (lane, socket, restarts) => this.#sendToFront({ type: 'engine', lane, restarts }, socket),
      onSilent: (lane, silent) => this.#sendToFront({ type: 'silent', lane, silent }),
      onFatal: (message) => this.#fail(message),
      log: this.#log,
      backoff,
      ...(liveness !== undefined && { liveness }),
    });
  }

  async #callSeal(id: number, request: SealRequest): Promise<void> {
    const { seal, isSealShared } = this.#options;
    if (isSealShared && request.call === 'prepare') {
      const problem =
        'To change the seal, restart the server with --nodes 1, and repeat this command. Use several nodes again once you have installed the changed seal.';
      return this.#sendToFront({ type: 'seal', id, answer: { problem } });
    }
    const caller = this.#front.pid;
    const answer = await seal.call(request).then(
      (state) => ({ state }),
      (error: unknown) => ({ problem: messageOf(error) }),
    );
    if (this.#front.pid === caller) this.#sendToFront({ type: 'seal', id, answer });
    if (seal.isRotating !== this.#isRotating && !this.#stopping)
      this.#restart ??= this.#restartWithNewKeys().catch((error: unknown) => this.#fail(messageOf(error)));
  }

  /** A rotation of the seal begins and ends with this. HSMs keep running, so attended ones stay unlocked. */
  async #restartWithNewKeys(): Promise<void> {
    await this.#drain(this.#options.drainMs ?? DRAIN_MS, false);
    await this.#engines.stop();
    if (this.#stopping) return;
    this.#restart = undefined;
    this.#engines = this.#startEngines();
    this.#front.start();
  }

  #spawnFront(): ChildProcess {
    const { main, argv, env, sandbox, launcher } = this.#options.front;
    this.#sandbox = sandbox?.(this.#settings);
    const program = { flags: FRONT_FLAGS, argv: [main, ...argv], env, stdout: 'inherit' } as const;
    const front = spawnConfined(this.#sandbox, program, launcher);
    const first: ToFront = { type: 'settings', settings: this.#settings, wasReady: this.#wasReady };
    // Sending to a front that just ended fails here, before its `exit` event.
    front.send(first, undefined, {}, () => undefined);
    this.#liveness.watch();
    // An engine that is not ready yet is paired when it is.
    for (const lane of lanes) this.#engines.requestPair(lane);
    return front;
  }

  reload(): void {
    const reloaded = this.#options.reload?.() ?? { problem: 'this server cannot read its settings again' };
    if ('settings' in reloaded) this.#settings = reloaded.settings;
    this.#sendToFront({ type: 'reloaded', reloaded });
  }

  #sendToFront(message: ToFront, socket?: Socket): void {
    this.#front.send(message, socket);
  }

  #frontReady(addresses: Addresses): void {
    this.#wasReady = true;
    this.#options.onReady?.(addresses);
  }

  #frontEnded(code: number | null): boolean {
    this.#liveness.stop();
    if (this.#stopping || this.#restart !== undefined) return false;
    if (code !== FATAL_EXIT) return true;
    this.#fail('the front refused to start');
    return false;
  }

  #fail(message: string): void {
    if (this.#stopping) return;
    this.#log('fatal', { message });
    this.#options.onFatal?.(message);
    void this.#shutDown(async () => 1);
  }

  /** Returns the exit code. A server that was never ready has acknowledged nothing. */
  async #stopFront(): Promise<number> {
    const { drainMs = DRAIN_MS, backupMs, onFatal } = this.#options;
    if (backupMs === undefined) await this.#drain(drainMs, true);
    else await this.#drain(drainMs + backupMs + CLOSE_MS, true);
    if (backupMs === undefined || !this.#wasReady || this.#backupProblem === '') return 0;
    onFatal?.(
      `The server has stopped, but its backup is incomplete: ${this.#backupProblem}. ` +
        'Keep its data. The backup continues at the next start.',
    );
    return 1;
  }

  /** `first` returns the exit code. */
  async #shutDown(first: () => Promise<number>): Promise<void> {
    this.#stopping = true;
    const code = await first();
    await this.#front.stop(this.#graceMs ?? GRACE_MS);
    await this.#volumes.stop();
    await this.#hsms.stop(this.#graceMs);
    await this.#engines.stop(this.#graceMs);
    for (const signal of signals) process.off(signal, this.#onSignal);
    process.off('SIGHUP', this.#onHangup);
    this.#finished(code);
  }

  /** Waits until the front has answered all accepted requests, and kills it after `drainMs`. */
  async #drain(drainMs: number, isStop: boolean): Promise<void> {
    this.#sendToFront({ type: 'drain', isStop });
    const tooLong = setTimeout(() => {
      this.#log('drain-timeout', { drainMs });
      this.#front.kill();
    }, drainMs);
    await this.#front.gone();
    clearTimeout(tooLong);
  }
}
