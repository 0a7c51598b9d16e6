/**
 * Runs the HSM host as a child process.
 *
 * Each HSM needs a *host secret*, a key that is derived from the server's seal. The host process never sees
 * that secret: this code writes it into a socket pair, and the host passes the other end to the HSM unread.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import type { Socket } from 'node:net';
import type { BackoffOptions } from '@lockholm/base/processes/backoff';
import { Child } from '@lockholm/base/processes/child';
import { childEnvironment } from '@lockholm/base/processes/environment';
import { hardened } from '@lockholm/base/processes/hardening';
import { killHung, type Liveness } from '@lockholm/base/processes/liveness';
import { makePair } from '@lockholm/base/processes/socket-pair';
import { programFile } from '@lockholm/base/program-file';
import type { Log } from '@lockholm/base/wire/process-log';
import { FATAL_EXIT } from '../engine/protocol/ipc.ts';
import type { Device } from './devices.ts';
import type { OwnMachine } from './host.ts';
import type { FromHsmHost, ToHsmHost } from './ipc.ts';

export interface HostProcessOptions {
  readonly data: string;
  /** The folder of the HSMs' own files. Default: `data`. */
  readonly home?: string | undefined;
  /**
   * Returns the host secret of a family (a cluster and the clusters restored from its backups). The buffer is
   * erased after use. If this fails, the host asks again later.
   */
  hostSecret(family: string): Buffer | Promise<Buffer>;
  readonly machine?: OwnMachine;
  /** The only hardware HSMs whose PKCS #11 modules the host loads. */
  readonly devices?: readonly Device[] | undefined;
  /** Takes the server's end of each new socket pair, which is paused. */
  onPair(socket: Socket): void;
  /** Called if the host cannot run. The server must then stop. */
  onFatal(message: string): void;
  readonly log: Log;
  readonly backoff: BackoffOptions;
}

const MAIN = programFile('keys/hsm-host/main');
/** The time that HSMs get to stop, in which they write their counts of key uses. */
const GRACE_MS = 5_000;

/**
 * Starts the host on demand, restarts it if it exits or hangs, and connects it to the server by a socket
 * pair.
 */
export class HostProcess {
  readonly #options: HostProcessOptions;
  readonly #child: Child;
  readonly #liveness: Liveness;
  #started = false;
  #ready = false;
  #stopping = false;

  constructor(options: HostProcessOptions) {
    this.#options = options;
    this.#child = new Child(
      {
        name: 'hsm-host',
        spawn: () => {
          this.#liveness.watch();
          return startHost(options);
        },
        failed: (error) => options.onFatal(error.message),
        message: (message) => this.#receive(message as FromHsmHost),
        ended: (code) => this.#ended(code),
      },
      options.backoff,
      options.log,
    );
    this.#liveness = killHung('hsm-host', this.#child, {
      log: options.log,
      ask: () => this.#send({ type: 'ping' }),
    });
  }

  get pid(): number | undefined {
    return this.#child.pid;
  }

  /** Creates a new socket pair as soon as the host is ready. The first call starts the host. */
  requestPair(): void {
    if (this.#stopping) return;
    if (!this.#started) {
      this.#started = true;
      this.#child.start();
    } else if (this.#ready) void this.#pair();
  }

  /**
   * Opens a connection to the HSM `hsmId` on behalf of its peer `from` on another host. Resolves with
   * undefined if the host is not running.
   */
  async connectPeer(hsmId: string, from: string): Promise<Socket | undefined> {
    const pair = this.#ready ? await this.#makePair() : undefined;
    if (pair !== undefined) this.#send({ type: 'peer', hsmId, from }, pair[0]);
    return pair?.[1];
  }

  /** Stops the HSMs, then the host; kills the host after `graceMs`. */
  async stop(graceMs = GRACE_MS): Promise<void> {
    this.#stopping = true;
    this.#liveness.stop();
    if (!this.#started) return;
    this.#send({ type: 'stop' });
    const force = setTimeout(() => this.#child.kill(), graceMs);
    await this.#child.gone();
    clearTimeout(force);
  }

  /** If `stop` is in progress, kills the host without waiting for the grace period. */
  stopNow(): void {
    if (this.#stopping) this.#child.kill();
  }

  #receive(message: FromHsmHost): void {
    if (message.type === 'pong') this.#liveness.answered();
    if (message.type === 'secret-requested') void this.#sendSecret(message.hsmId, message.family);
    if (message.type !== 'ready') return;
    this.#ready = true;
    void this.#pair();
  }

  /** Handles the host's exit, and returns whether to restart it. */
  #ended(code: number | null): boolean {
    this.#ready = false;
    this.#liveness.stop();
    if (this.#stopping) return false;
    if (code !== FATAL_EXIT) return true;
    this.#options.onFatal('the host of the HSMs refused to start');
    return false;
  }

  async #pair(): Promise<void> {
    const pair = await this.#makePair();
    if (pair === undefined) return;
    this.#send({ type: 'api-process' }, pair[0]);
    this.#options.onPair(pair[1]);
  }

  async #sendSecret(hsmId: string, family: string): Promise<void> {
    const pair = await this.#makePair();
    if (pair === undefined) return;
    const [given, kept] = pair;
    try {
      const secret = await this.#options.hostSecret(family);
      // The whole secret is in the socket's buffer before the other end is passed on.
      kept.end(secret);
      await once(kept, 'finish');
      secret.fill(0);
      this.#send({ type: 'secret', hsmId }, given);
    } catch (error) {
      given.destroy();
      this.#send({ type: 'no-secret', hsmId, message: (error as Error).message });
    } finally {
      kept.destroy();
    }
  }

  #send(message: ToHsmHost, socket?: Socket): void {
    this.#child.send(message, socket);
  }

  async #makePair(): Promise<readonly [Socket, Socket] | undefined> {
    try {
      return await makePair();
    } catch (error) {
      this.#options.onFatal(`a pair of sockets cannot be created: ${(error as Error).message}`);
      return undefined;
    }
  }
}

function startHost({ data, home, machine, devices }: HostProcessOptions) {
  return spawn(process.execPath, hardened([MAIN, data]), {
    env: { ...childEnvironment(), SETTINGS: JSON.stringify({ home, machine, devices }) },
    stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
  });
}
