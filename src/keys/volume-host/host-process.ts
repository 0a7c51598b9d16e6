/**
 * Runs the volume host, which stores EBS volumes and serves them over NBD, as a child process. Also creates
 * the socket pairs that connect the API process to it.
 */
import type { Socket } from 'node:net';
import { messageOf } from '@lockholm/base/errors';
import type { BackoffOptions } from '@lockholm/base/processes/backoff';
import { Child } from '@lockholm/base/processes/child';
import { type LaunchPlan, spawnConfined } from '@lockholm/base/processes/confinement';
import { childEnvironment } from '@lockholm/base/processes/environment';
import { killHung, type Liveness } from '@lockholm/base/processes/liveness';
import { makePair } from '@lockholm/base/processes/socket-pair';
import { programFile } from '@lockholm/base/program-file';
import type { Log } from '@lockholm/base/wire/process-log';

/** The IPC messages. `api-process` carries the host's end of a new connection with an API process. */
export type ToVolumeProcess = 'api-process' | 'ping';
export type FromVolumeProcess = 'ready' | 'pong';

export interface VolumeProcessOptions {
  readonly data: string;
  /** The address for NBD clients. */
  readonly listen: { readonly host: string; readonly port: number };
  /** Returns the sandbox settings for each start. If it returns undefined, the host is not sandboxed. */
  readonly sandbox?: () => LaunchPlan | undefined;
  /** Called with the API process's end of each new socket pair. The socket is paused. */
  onPair(socket: Socket): void;
  readonly log: Log;
  readonly backoff: BackoffOptions;
}

const GRACE_MS = 1_000;
const RETRY_MS = 1_000;

/** Starts the host on demand, and restarts it if it exits or hangs. Its failures never stop the server. */
export class VolumeProcess {
  readonly #options: VolumeProcessOptions;
  readonly #child: Child;
  readonly #liveness: Liveness;
  #lastExit: number | null = null;
  #state: 'unused' | 'starting' | 'ready' | 'stopped' = 'unused';

  constructor(options: VolumeProcessOptions) {
    const { log, backoff } = options;
    this.#options = options;
    const plan = {
      name: 'volume-host',
      spawn: () => {
        this.#liveness.watch();
        return spawnHost(options, this.#lastExit);
      },
      failed: (error: Error) => {
        this.#state = 'unused';
        this.#retry(error);
      },
      message: (message: unknown) => this.#receive(message as FromVolumeProcess),
      ended: (code: number | null) => {
        this.#lastExit = code;
        this.#liveness.stop();
        if (this.#state === 'ready') this.#state = 'starting';
        return true;
      },
    };
    this.#child = new Child(plan, backoff, log);
    this.#liveness = killHung(plan.name, this.#child, { log, ask: () => this.#send('ping') });
  }

  get pid(): number | undefined {
    return this.#child.pid;
  }

  /** Creates a socket pair as soon as the host is ready. The first call starts the host. */
  requestPair(): void {
    this.#startOrPair().catch((error) => this.#retry(error));
  }

  /** Stops the host. It needs no time to finish, because everything that it has acknowledged is durable. */
  async stop(): Promise<void> {
    this.#state = 'stopped';
    this.#liveness.stop();
    await this.#child.stop(GRACE_MS);
  }

  async #startOrPair(): Promise<void> {
    if (this.#state === 'unused') {
      this.#child.start();
      this.#state = 'starting';
    } else if (this.#state === 'ready') {
      const [hostEnd, apiEnd] = await makePair();
      this.#send('api-process', hostEnd);
      this.#options.onPair(apiEnd);
    }
  }

  #receive(message: FromVolumeProcess): void {
    if (message === 'pong') this.#liveness.answered();
    else if (this.#state === 'starting') {
      this.#state = 'ready';
      this.requestPair();
    }
  }

  #retry(error: unknown): void {
    this.#options.log('volume-host-not-connected', { reason: messageOf(error) });
    setTimeout(() => this.requestPair(), RETRY_MS).unref();
  }

  #send(message: ToVolumeProcess, socket?: Socket): void {
    this.#child.send(message, socket);
  }
}

function spawnHost({ data, listen, sandbox }: VolumeProcessOptions, lastExit: number | null) {
  return spawnConfined(sandbox?.(), {
    flags: ['--expose-gc'],
    argv: [programFile('keys/volume-host/main'), data, listen.host, `${listen.port}`, `${lastExit}`],
    // Enlarge the thread pool, because each group of volumes that is being synced occupies a thread.
    env: { ...childEnvironment(), UV_THREADPOOL_SIZE: '32' },
    stdout: 'ignore',
  });
}
