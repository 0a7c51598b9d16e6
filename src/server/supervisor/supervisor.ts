/**
 * The supervisor: the main process of `lockholm serve`. It has the root key, or the pre-shared key of a key
 * host. Both must stay out of the process that parses clients' requests, so the supervisor parses no such
 * request.
 *
 * It starts the API process and the engines as separate processes, and the hosts of HSMs and volumes when the
 * API process asks for them. It connects them with pairs of sockets, and restarts any process that ends. On a
 * stop, the API process stops first, because it needs the others to answer its pending requests and to
 * complete the backup.
 */
import type { ChildProcess } from 'node:child_process';
import type { Socket } from 'node:net';
import { isatty } from 'node:tty';
import { messageOf } from '@lockholm/base/errors';
import { defaultBackoff } from '@lockholm/base/processes/backoff';
import { Child } from '@lockholm/base/processes/child';
import { type LaunchPlan, spawnConfined } from '@lockholm/base/processes/confinement';
import { killHung, type Liveness } from '@lockholm/base/processes/liveness';
import type { JsonObject } from '@lockholm/base/text/json';
import { createLog, type Log } from '@lockholm/base/wire/process-log';
import { FATAL_EXIT, type Lane, lanes } from '@lockholm/keys/engine/protocol/ipc';
import { HostProcess } from '@lockholm/keys/hsm-host/host-process';
import type { SealRequest } from '@lockholm/keys/seal/state';
import { VolumeProcess } from '@lockholm/keys/volume-host/host-process';
import { type Addresses, type FromApiProcess, isFromApiProcess, type ToApiProcess } from '../startup/ipc.ts';
import { volumeHostPlan } from './api-process-sandbox.ts';
import type { RunningEngines } from './key-backend.ts';
import type { Supervisor, SupervisorOptions } from './supervisor-options.ts';

const DRAIN_MS = 10_000;
/**
 * The API process enforces the limits for requests and for the backup. This additional time lets it close and
 * report afterwards.
 */
const CLOSE_MS = 7_000;
const GRACE_MS = 1_000;
const signals = ['SIGTERM', 'SIGINT'] as const;

export const API_PROCESS_FLAGS = [
  // Raise the initial heap limit. V8 starts a full collection when the old objects (at least 50 MiB), the
  // space for new objects (32 MiB) and the recently allocated buffers (about 30 MiB under load) together
  // reach the limit. A limit of 128 MiB would cause a full collection every two seconds.
  '--initial-old-space-size=160',
  // Limit the heap's growth. On a large machine, V8 otherwise lets the heap grow to four times what is live,
  // and gives each thread 128 MiB for new objects.
  '--heap-growing-percent=50',
  // Limit the space for new objects. Half of this size would save 35 MiB, but small uploads would then take a
  // tenth more CPU time.
  '--max-semi-space-size=32',
  // Few new objects survive, so helper threads would spend more time waiting for each other than collecting.
  '--no-parallel-scavenge',
  // Otherwise V8 allocates some objects of a call in the old generation, where they keep the call alive.
  '--no-allocation-site-pretenuring',
];

/**
 * Starts the engines and the API process. Throws SealError, before starting either, if the seal cannot be
 * used.
 */
export function startSupervisor(options: SupervisorOptions): Supervisor {
  return new RunningSupervisor(options);
}

class RunningSupervisor implements Supervisor {
  readonly stopped: Promise<number>;
  readonly #options: SupervisorOptions;
  readonly #log: Log;
  readonly #apiProcess: Child;
  readonly #liveness: Liveness;
  #engines: RunningEngines;
  readonly #hsms: HostProcess;
  readonly #volumes: VolumeProcess;
  readonly #finished: (code: number) => void;
  readonly #onSignal = (): void => this.stop();
  /**
   * SIGHUP reloads the settings. On a terminal it means that the terminal was closed, so it stops the server.
   */
  readonly #onHangup: () => void = isatty(0) ? this.#onSignal : () => this.reload();
  /** The settings for the next start of the API process. */
  #settings: JsonObject;
  /** The sandbox rules of the present API process. */
  #sandbox: LaunchPlan | undefined;
  readonly #stop = new AbortController();
  /** Pending while the API process and the engines are restarted, with other root keys or after an outage. */
  #restart: Promise<void> | undefined;
  /** The root keys for which the present API process and engines were started. */
  #keysId = '';
  readonly #unwatchKeys: () => void;
  /** The last logged reason why keys cannot be used. */
  #obstacle: string | undefined;
  /**
   * `disturbed`: keys were unavailable during the API process's start, so a failed start does not imply a
   * problem with the data.
   */
  #apiProcessState: 'starting' | 'disturbed' | 'ready' = 'starting';
  #wasReady = false;
  /** Why the backup is incomplete, until the API process reports that it is not. */
  #backupProblem = 'the stop was cut short';
  /** Set to 0 if children must be killed at once. */
  #graceMs: 0 | undefined;

  constructor(options: SupervisorOptions) {
    this.#options = options;
    this.#settings = options.apiProcess.settings;
    this.#log = options.log ?? createLog('supervisor');
    const { promise, resolve } = Promise.withResolvers<number>();
    this.stopped = promise;
    this.#finished = resolve;
    const backoff = options.backoff ?? defaultBackoff;
    this.#engines = this.#startEngines();
    this.#hsms = new HostProcess({
      data: options.data,
      home: options.hsmHome,
      devices: options.devices,
      hostSecret: (family) => options.keys.hostSecret(family),
      onPair: (socket) => this.#sendToApiProcess({ type: 'hsm-host' }, socket),
      onFatal: (message) => this.#fail(message),
      log: this.#log,
      backoff,
    });
    this.#volumes = new VolumeProcess({
      data: options.data,
      listen: options.volumeListen ?? { host: '127.0.0.1', port: 0 },
      sandbox: () => this.#sandbox && volumeHostPlan(this.#sandbox),
      onPair: (socket) => this.#sendToApiProcess({ type: 'volume-host' }, socket),
      log: this.#log,
      backoff,
    });
    const plan = {
      name: 'api-process',
      spawn: () => this.#spawnApiProcess(),
      failed: (error: Error) => this.#fail(error.message),
      message: (message: unknown) => {
        if (isFromApiProcess(message)) this.#handleMessage(message);
      },
      ended: (code: number | null) => this.#apiProcessEnded(code),
      wasReady: () => this.#wasReady,
    };
    this.#apiProcess = new Child(plan, backoff, this.#log);
    this.#liveness = killHung(
      plan.name,
      this.#apiProcess,
      { log: this.#log, ask: () => this.#sendToApiProcess({ type: 'ping' }) },
      options.liveness,
    );
    for (const signal of signals) process.on(signal, this.#onSignal);
    process.on('SIGHUP', this.#onHangup);
    this.#unwatchKeys = options.keys.watch(() => this.#keysChanged());
    this.#apiProcess.start();
  }

  get isStopping(): boolean {
    return this.#stop.signal.aborted;
  }

  stop(): void {
    if (this.isStopping) {
      this.#graceMs = 0;
      this.#apiProcess.kill();
      this.#hsms.stopNow();
      this.#engines.stopNow();
      return;
    }
    void this.#shutDown(() => this.#stopApiProcess());
  }

  pid(child: Lane | 'api-process' | 'hsm-host'): number | undefined {
    if (child === 'hsm-host') return this.#hsms.pid;
    return child === 'api-process' ? this.#apiProcess.pid : this.#engines.pid(child);
  }

  #startEngines(): RunningEngines {
    const { keys, backoff = defaultBackoff, liveness } = this.#options;
    this.#keysId = keys.keysId;
    return keys.startEngines({
      onPair: (lane, socket, restarts) => this.#sendToApiProcess({ type: 'engine', lane, restarts }, socket),
      onSilent: (lane, silent) => this.#sendToApiProcess({ type: 'silent', lane, silent }),
      onFatal: (message) => this.#fail(message),
      log: this.#log,
      backoff,
      ...(liveness !== undefined && { liveness }),
    });
  }

  /** Handles a message from the API process. */
  #handleMessage(message: FromApiProcess): void {
    switch (message.type) {
      case 'pong':
        this.#liveness.answered();
        break;
      case 'ready':
        this.#apiProcessReady(message);
        break;
      case 'drill':
        this.#options.onDrill?.(message.counts, message.isComplete);
        break;
      case 'refused':
        this.#apiProcessRefused(message.message);
        break;
      case 'stopped':
        this.#backupProblem = message.problem;
        break;
      case 'hsm-host-requested':
        this.#hsms.requestPair();
        break;
      case 'volume-host-requested':
        this.#volumes.requestPair();
        break;
      case 'pair-lost':
        this.#engines.requestPair(message.lane);
        break;
      case 'reload':
        if (this.#options.onReloadRequested) this.#options.onReloadRequested();
        else this.reload();
        break;
      case 'seal':
        void this.#callSeal(message.id, message.request);
        break;
      default:
        message satisfies never;
    }
  }

  async #callSeal(id: number, request: SealRequest): Promise<void> {
    const { keys, isSealShared } = this.#options;
    if (isSealShared && (request.call === 'prepare' || request.call === 'finish-rotation')) {
      const problem =
        'To change the seal, restart the server with --nodes 1, and repeat this command. Use several nodes again once you have installed the changed seal.';
      return this.#sendToApiProcess({ type: 'seal', id, answer: { problem } });
    }
    const caller = this.#apiProcess.pid;
    const answer = await keys.call(request).then(
      (state) => ({ state }),
      (error: unknown) => ({ problem: messageOf(error) }),
    );
    if (this.#apiProcess.pid === caller) this.#sendToApiProcess({ type: 'seal', id, answer });
    this.#followRotation();
  }

  #keysChanged(): void {
    const { obstacle } = this.#options.keys;
    if (obstacle !== undefined && this.#apiProcessState === 'starting') this.#apiProcessState = 'disturbed';
    if (obstacle?.message !== this.#obstacle && this.#restart === undefined) {
      if (obstacle === undefined) this.#log('keys-available', {});
      else this.#log('keys-unavailable', { message: obstacle.message });
      this.#reportObstacle();
    }
    this.#obstacle = obstacle?.message;
    this.#followRotation();
  }

  #reportObstacle(): void {
    this.#sendToApiProcess({ type: 'obstacle', summary: this.#options.keys.obstacle?.summary });
  }

  /**
   * Restarts the API process and the engines when a rotation of the seal begins or ends. The decision follows
   * from the state of the seal and not from the answer to a call, because a key host may carry out a call
   * whose answer is then lost.
   */
  #followRotation(): void {
    const { keys, isSealShared } = this.#options;
    if (keys.keysId === this.#keysId || this.isStopping) return;
    if (isSealShared) this.#fail('The root key of the seal has changed. Start again.');
    else this.#restartWithKeys();
  }

  /** Restarts the API process and the engines. HSMs keep running, so manually unlocked ones stay unlocked. */
  #restartWithKeys(): void {
    const { drainMs = DRAIN_MS, waitForKeys } = this.#options;
    const restart = async (): Promise<void> => {
      this.#apiProcess.cancelRestart();
      await this.#drain(drainMs, false);
      await this.#engines.stop();
      await waitForKeys?.(this.#stop.signal);
      if (this.isStopping) return;
      this.#restart = undefined;
      this.#engines = this.#startEngines();
      this.#apiProcess.start();
    };
    this.#restart ??= restart().catch((error: unknown) => this.#fail(messageOf(error)));
  }

  #spawnApiProcess(): ChildProcess {
    const { main, argv, env, sandbox, launcher } = this.#options.apiProcess;
    this.#sandbox = sandbox?.(this.#settings);
    const program = { flags: API_PROCESS_FLAGS, argv: [main, ...argv], env, stdout: 'inherit' } as const;
    const apiProcess = spawnConfined(this.#sandbox, program, launcher);
    const first: ToApiProcess = { type: 'settings', settings: this.#settings, wasReady: this.#wasReady };
    // Sending to an API process that just ended fails here, before its `exit` event.
    apiProcess.send(first, undefined, {}, () => undefined);
    this.#liveness.watch();
    this.#apiProcessState = 'starting';
    // Request sockets to both engines. An engine that is not ready yet connects once it is.
    for (const lane of lanes) this.#engines.requestPair(lane);
    return apiProcess;
  }

  reload(): void {
    const reloaded = this.#options.reload?.() ?? { problem: 'this server cannot read its settings again' };
    if ('settings' in reloaded) this.#settings = reloaded.settings;
    this.#sendToApiProcess({ type: 'reloaded', reloaded });
  }

  #sendToApiProcess(message: ToApiProcess, socket?: Socket): void {
    this.#apiProcess.send(message, socket);
  }

  #apiProcessReady(addresses: Addresses): void {
    this.#wasReady = true;
    this.#apiProcessState = 'ready';
    this.#reportObstacle();
    this.#options.onReady?.(addresses);
  }

  #apiProcessRefused(message: string): void {
    if (this.#restart === undefined && !this.#isApiProcessDisturbed) this.#options.onRefused?.(message);
  }

  get #isApiProcessDisturbed(): boolean {
    const { keys, waitForKeys } = this.#options;
    if (waitForKeys === undefined || this.#apiProcessState === 'ready') return false;
    return this.#apiProcessState === 'disturbed' || keys.obstacle !== undefined;
  }

  #apiProcessEnded(code: number | null): boolean {
    this.#liveness.stop();
    if (this.isStopping || this.#restart !== undefined) return false;
    if (code !== FATAL_EXIT && this.#apiProcessState === 'ready') this.#apiProcessState = 'starting';
    if (this.#isApiProcessDisturbed) this.#restartWithKeys();
    else if (code === FATAL_EXIT) this.#fail('the API process refused to start');
    else return true;
    return false;
  }

  #fail(message: string): void {
    if (this.isStopping) return;
    this.#log('fatal', { message });
    this.#options.onFatal?.(message);
    void this.#shutDown(async () => 1);
  }

  /**
   * Stops the API process, and returns the exit code. A server that was never ready has acknowledged nothing,
   * so its backup cannot be incomplete.
   */
  async #stopApiProcess(): Promise<number> {
    const { drainMs = DRAIN_MS, backupMs, onFatal, keys } = this.#options;
    if (backupMs === undefined) await this.#drain(drainMs, true);
    else await this.#drain(drainMs + backupMs + CLOSE_MS, true);
    if (backupMs === undefined || !this.#wasReady || this.#backupProblem === '') return 0;
    onFatal?.(
      `The server has stopped, but its backup is incomplete: ${keys.obstacle?.summary ?? this.#backupProblem}. ` +
        'Keep its data. The backup tries again at the next start.',
    );
    return 1;
  }

  /** Runs `first`, which returns the exit code, and then stops all child processes. */
  async #shutDown(first: () => Promise<number>): Promise<void> {
    this.#stop.abort();
    const code = await first();
    await this.#apiProcess.stop(this.#graceMs ?? GRACE_MS);
    await this.#volumes.stop();
    await this.#hsms.stop(this.#graceMs);
    await this.#engines.stop(this.#graceMs);
    this.#unwatchKeys();
    for (const signal of signals) process.off(signal, this.#onSignal);
    process.off('SIGHUP', this.#onHangup);
    this.#finished(code);
  }

  /** Waits until the API process has answered all accepted requests, and kills it after `drainMs`. */
  async #drain(drainMs: number, isStop: boolean): Promise<void> {
    this.#sendToApiProcess({ type: 'drain', isStop });
    const tooLong = setTimeout(() => {
      this.#log('drain-timeout', { drainMs });
      this.#apiProcess.kill();
    }, drainMs);
    await this.#apiProcess.gone();
    clearTimeout(tooLong);
  }
}
