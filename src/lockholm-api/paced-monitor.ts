import { setTimeout as delay } from 'node:timers/promises';
import { coalesceRuns } from '@lockholm/base/scheduling/coalesce-runs';
import type { Problem } from '@lockholm/platform/service/problems';

/** The server's monitor. */
interface ProblemSource {
  inspect(): Promise<readonly Problem[]>;
  isOperatorAccount(account: string): Promise<boolean>;
  /** Whether any account is not one of the operator's own. */
  hasTenants(): Promise<boolean>;
}

/** After an inspection, the next one waits this many times as long, but no longer than `MAX_PAUSE_MS`. */
const PAUSE_FACTOR = 4;
const MAX_PAUSE_MS = 3000;

/** Gives callers a new inspection, at a pace at which no account can keep the server busy with them. */
export class PacedMonitor {
  readonly #source = Promise.withResolvers<ProblemSource>();
  #problems: readonly Problem[] = [];
  #notBefore = 0;

  /** The monitor reads from all services, so the server calls this after they have started. */
  readonly connect = this.#source.resolve;

  readonly #refresh = coalesceRuns(async () => {
    const source = await this.#source.promise;
    await delay(Math.max(0, this.#notBefore - performance.now()));
    const began = performance.now();
    this.#problems = await source.inspect();
    const ended = performance.now();
    this.#notBefore = ended + Math.min(PAUSE_FACTOR * (ended - began), MAX_PAUSE_MS);
  });

  async inspect(): Promise<Omit<ProblemSource, 'inspect'> & { readonly problems: readonly Problem[] }> {
    await this.#refresh();
    return { ...(await this.#source.promise), problems: this.#problems };
  }
}
