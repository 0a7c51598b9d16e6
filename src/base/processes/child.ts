/**
 * Supervises one child process: starts it, restarts it with backoff, and stops it by closing its IPC channel.
 */
import type { ChildProcess, Serializable } from 'node:child_process';
import type { Socket } from 'node:net';
import type { Log } from '../wire/process-log.ts';
import { Backoff, type BackoffOptions } from './backoff.ts';

/** The callbacks with which a `Child` starts its process and reports what happens to it. */
export interface ChildPlan {
  readonly name: string;
  /**
   * Called for each start. If it throws at a restart, the error goes to `failed`, and there are no more
   * restarts.
   */
  spawn(): ChildProcess;
  failed(error: Error): void;
  message(message: unknown): void;
  /** Called when the process has ended. Returns whether to restart it. */
  ended(code: number | null): boolean;
  /**
   * Whether the process was ever ready. While this is false, repeated exits go to `failed` and end the
   * restarts.
   */
  wasReady?(): boolean;
}

const MAX_FAILED_STARTS = 5;

/**
 * Runs a process and restarts it with backoff, until `stop` is called or the plan's `ended` returns false.
 */
export class Child {
  readonly #plan: ChildPlan;
  readonly #log: Log;
  readonly #backoff: Backoff;
  #process: ChildProcess | undefined;
  #restart: NodeJS.Timeout | undefined;
  #stopped = false;
  #failedStarts = 0;

  constructor(plan: ChildPlan, backoff: BackoffOptions, log: Log) {
    this.#plan = plan;
    this.#log = log;
    this.#backoff = new Backoff(backoff);
  }

  get pid(): number | undefined {
    return this.#process?.pid;
  }

  start(): void {
    clearTimeout(this.#restart);
    const began = performance.now();
    const started = this.#plan.spawn();
    this.#process = started;
    started.on('message', (message) => this.#plan.message(message));
    // `error` reports a failed spawn, or a send to a child that has just exited. A failed spawn emits no
    // `exit` at all.
    started.on('error', (error) => {
      this.#log('child-error', { child: this.#plan.name, error: error.message });
      if (started.pid === undefined) this.#ended(null, null, performance.now() - began);
    });
    started.on('exit', (code, signal) => this.#ended(code, signal, performance.now() - began));
  }

  /**
   * Sends a message, and optionally a socket. If that fails, the socket is closed, so that its other end
   * notices.
   */
  send(message: Serializable, socket?: Socket): void {
    const running = this.#process;
    if (running === undefined || !running.connected) {
      socket?.destroy();
      return;
    }
    running.send(message, socket, {}, (error) => {
      if (error !== null) socket?.destroy();
    });
  }

  /** Cancels a restart that is waiting for its pause to end. */
  cancelRestart(): void {
    clearTimeout(this.#restart);
  }

  kill(): void {
    this.#process?.kill('SIGKILL');
  }

  /** Resolves when the present process has ended. */
  async gone(): Promise<void> {
    const running = this.#process;
    if (running !== undefined) await new Promise((resolve) => running.once('exit', resolve));
  }

  /** Stops the child permanently by closing its channel, and kills it if it still runs after `graceMs`. */
  async stop(graceMs: number): Promise<void> {
    this.#stopped = true;
    clearTimeout(this.#restart);
    const running = this.#process;
    if (running?.connected) running.disconnect();
    const force = setTimeout(() => running?.kill('SIGKILL'), graceMs);
    await this.gone();
    clearTimeout(force);
  }

  #ended(code: number | null, signal: NodeJS.Signals | null, livedMs: number): void {
    this.#process = undefined;
    if (!this.#plan.ended(code) || this.#stopped) return;
    const waitMs = this.#backoff.next(livedMs);
    const end = signal ?? code ?? 'not started';
    if (this.#plan.wasReady?.() === false && ++this.#failedStarts === MAX_FAILED_STARTS) {
      const what = `the process ${this.#plan.name} ended ${MAX_FAILED_STARTS} times before it was ready (exit: ${end})`;
      this.#plan.failed(new Error(`${what}: fix the error above, or reinstall Lockholm`));
      return;
    }
    this.#log('child-restart', { child: this.#plan.name, end, waitMs });
    this.#restart = setTimeout(() => {
      try {
        this.start();
      } catch (error) {
        this.#plan.failed(error as Error);
      }
    }, waitMs);
  }
}
