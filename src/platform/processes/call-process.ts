/** Calls functions in a child process, for input and output that may hang. */

import { type ChildProcess, fork } from 'node:child_process';
import { messageOf } from '../../core/errors.ts';
import { assertDefined } from '../../core/ids.ts';

type Question = readonly [id: number, method: string, args: readonly unknown[]];
/** An unknown id only reports progress. */
type Answer = readonly [id: number, value?: unknown, failure?: string, code?: unknown];

/** A process that has work and is silent for this long is killed. */
const HUNG_MS = 60_000;

/** Starts the process at the first call, and again after it has ended. */
export class CallProcess {
  /** When the process last made progress, by `performance.now`. */
  lastProgress = 0;
  readonly #start: () => ChildProcess;
  readonly #waiting = new Map<number, PromiseWithResolvers<unknown>>();
  #child: ChildProcess | undefined;
  #calls = 0;
  #busySince = 0;

  /** `settings` is the first message to the process. Arguments would be visible to all users of the machine. */
  constructor(program: string, settings: object) {
    this.#start = () => {
      const child = fork(program, [], {
        serialization: 'advanced',
        execArgv: [],
        stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
      });
      child.send(settings);
      return child;
    };
  }

  /** For how many milliseconds the process has had work without making progress. */
  get silentMs(): number {
    return this.#waiting.size === 0 ? 0 : performance.now() - Math.max(this.lastProgress, this.#busySince);
  }

  async call(method: string, args: readonly unknown[]): Promise<unknown> {
    this.#child ??= this.#spawn();
    // A process in an uninterruptible system call outlives its kill. Replacing it would pile up such processes.
    if (this.#child.killed) throw new Error('it does not respond');
    if (this.#waiting.size === 0) this.#busySince = performance.now();
    const waiting = Promise.withResolvers<unknown>();
    this.#waiting.set(++this.#calls, waiting);
    this.#child.send([this.#calls, method, args] satisfies Question);
    return waiting.promise;
  }

  /** Kills the process, and rejects its calls. */
  kill(): void {
    this.#child?.kill('SIGKILL');
    for (const { reject } of this.#waiting.values()) reject(new Error('it does not respond'));
    this.#waiting.clear();
  }

  #spawn(): ChildProcess {
    const child = this.#start();
    const timer = setInterval(() => this.silentMs > HUNG_MS && this.kill(), 1000).unref();
    const ended = (): void => {
      clearInterval(timer);
      if (this.#child !== child) return;
      this.kill();
      this.#child = undefined;
    };
    return child
      .on('exit', ended)
      .on('error', ended)
      .on('message', (message) => {
        const [id, value, failure, code] = message as Answer;
        this.lastProgress = performance.now();
        if (failure === undefined) this.#waiting.get(id)?.resolve(value);
        else this.#waiting.get(id)?.reject(Object.assign(new Error(failure), { code }));
        this.#waiting.delete(id);
      });
  }
}

/** Serves the parent's calls until the parent ends. Long calls MUST report progress. */
export function serveCalls<Settings>(create: (settings: Settings, progress: () => void) => object): void {
  const send = (answer: Answer): void => void process.send?.(answer, () => undefined);
  let methods: Record<string, (...args: readonly unknown[]) => Promise<unknown>> | undefined;
  // `process.exit` would wait for threads that hang.
  process.on('disconnect', () => process.kill(process.pid, 'SIGKILL'));
  // These signals reach the whole process group, and the parent needs this process while it shuts down.
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => undefined);
  process.on('message', async (message) => {
    if (methods === undefined) {
      methods = { ...create(message as Settings, () => send([0])) };
      return;
    }
    const [id, method, args] = message as Question;
    try {
      send([id, await assertDefined(methods[method], 'method')(...args)]);
    } catch (error) {
      send([id, undefined, messageOf(error), Object(error).code]);
    }
  });
}
