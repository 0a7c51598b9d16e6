/** State shared by all groups in a benchmark run. */
import type { Contender } from './contender.ts';
import type { Options } from './options.ts';
import { projectPath } from './paths.ts';
import { type Server, startServer } from './server.ts';

/** Progress goes to standard error, so that --json can be piped. */
export const logProgress = (text: string): void => console.error(text);

const reasonOf = (error: unknown): string =>
  (error instanceof Error ? error.message : String(error)).replaceAll(/\s+/g, ' ');

/**
 * Holds the options, tracks running servers so that `close` can stop them, and records skipped contenders.
 */
export class Workbench {
  readonly options: Options;
  /** Why each contender or group was skipped, by name. */
  readonly skipped: Record<string, string> = {};
  readonly firstAnswerSeconds: Record<string, number> = {};
  readonly #closing: (() => unknown)[] = [];
  /** The folder with the source of the Lockholm to measure. */
  readonly checkout: string;

  constructor(options: Options, checkout = projectPath()) {
    this.checkout = checkout;
    this.options = options;
  }

  wants(contender: string): boolean {
    const { only } = this.options;
    return only.length === 0 || only.includes(contender);
  }

  async start(contender: Contender): Promise<Server> {
    logProgress(`${contender.name}: ${contender.about}`);
    await contender.install();
    const server = await startServer(contender, this.checkout);
    this.#closing.push(() => server.stop());
    this.firstAnswerSeconds[contender.name] ??= server.firstAnswerSeconds;
    return server;
  }

  /** Runs optional work. If it fails, records `name` as skipped and returns undefined. */
  async attempt<T>(name: string, work: () => Promise<T>): Promise<T | undefined> {
    try {
      return await work();
    } catch (error) {
      this.skipped[name] = reasonOf(error);
      logProgress(`Skipped ${name}: ${this.skipped[name]}`);
      return undefined;
    }
  }

  /** Registers a cleanup. `close` runs cleanups and stops servers in reverse order of registration. */
  closing(work: () => unknown): void {
    this.#closing.push(work);
  }

  async close(): Promise<void> {
    for (const work of this.#closing.splice(0).reverse()) await work();
  }
}
