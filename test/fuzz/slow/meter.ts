/**
 * Measures inputs in a child process, one at a time, and replaces the child if it hangs or crashes. A worker
 * thread would not do, because it cannot be stopped inside OpenSSL.
 */
import { type ChildProcess, fork } from 'node:child_process';
import type { Measurement } from './search.ts';

const HEAP_MIB = 512;
const HANG_MS = 15_000;

export class Meter implements Disposable {
  #child: ChildProcess | undefined;

  async measure(name: string, input: Buffer): Promise<Measurement> {
    const child = await this.start();
    const timer = setTimeout(() => child.kill('SIGKILL'), HANG_MS);
    child.send({ name, input });
    const result = await nextMessage(child);
    clearTimeout(timer);
    if (result !== undefined && !child.killed) return result as Measurement;
    this.#child = undefined;
    return child.killed
      ? { outcome: 'hung', ms: 0, detail: `no result in ${HANG_MS / 1000} s` }
      : { outcome: 'crashed', ms: 0, detail: `ended with ${child.signalCode ?? child.exitCode}` };
  }

  /** Starts the child unless it is running, and waits until it has loaded the parsers. */
  async start(): Promise<ChildProcess> {
    if (this.#child !== undefined) return this.#child;
    this.#child = fork(new URL('child.ts', import.meta.url), {
      execArgv: [`--max-old-space-size=${HEAP_MIB}`],
      serialization: 'advanced',
    });
    if ((await nextMessage(this.#child)) === undefined) throw new Error('The parsers could not be loaded.');
    return this.#child;
  }

  [Symbol.dispose](): void {
    this.#child?.kill('SIGKILL');
  }
}

/** Resolves to undefined if the child exits first. */
function nextMessage(child: ChildProcess): Promise<unknown> {
  const { promise, resolve } = Promise.withResolvers();
  const onExit = (): void => resolve(undefined);
  child.once('message', resolve).once('exit', onExit);
  return promise.finally(() => child.off('exit', onExit));
}
