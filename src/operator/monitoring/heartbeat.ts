/**
 * Calls a machine's heartbeat URL regularly: docs/operations/heartbeat.md.
 *
 * A critical problem stops the reports of success at once. It is reported as a failure only when it has
 * lasted as long as its alert requires, because the receiver notifies a person of a failure immediately, and
 * a problem that ends by itself should wake nobody.
 */
import { messageOf } from '@lockholm/base/errors';
import type { Proxies } from '@lockholm/base/net/proxy';
import { repeat } from '@lockholm/base/scheduling/repeat';
import type { Problem } from '@lockholm/platform/service/problems';
import { readHeartbeatUrl, sendHeartbeat } from './heartbeat-url.ts';

const MINUTE_MS = 60_000;

/** What the heartbeat knows of a problem. It lacks the detail, which can name tenants and paths. */
export type HeartbeatProblem = Pick<Problem, 'kind' | 'level' | 'minutes' | 'canWait' | 'isNotice'>;

export interface HeartbeatParts {
  /** The file with the URL. It is read for each call, so a new URL needs no restart. */
  readonly file: string;
  readonly everyMinutes: number;
  readonly proxies: Proxies;
  /** Called when calls begin to fail, or fail for another reason than before. */
  onUndelivered(problem: string): void;
  /** Returns the present problems, or undefined while this machine must not call the URL at all. */
  inspect(): Promise<readonly HeartbeatProblem[] | undefined>;
}

export class Heartbeat {
  readonly #parts: HeartbeatParts;
  readonly #stopped = new AbortController();
  /** For how many minutes each critical kind has lasted. Counting beats is immune to jumps of the clock. */
  #ages: ReadonlyMap<string, number> = new Map();
  #isBeating = false;
  #problem: string | undefined;

  constructor(parts: HeartbeatParts) {
    this.#parts = parts;
  }

  /** Why the last call failed, if it did. */
  get problem(): string | undefined {
    return this.#problem;
  }

  /** Beats now and then regularly. Returns a function that stops, and does not wait for the receiver. */
  start(): () => void {
    const stop = repeat(this.#parts.everyMinutes * MINUTE_MS, () => this.beat(), { startsNow: true });
    return () => {
      stop();
      this.#stopped.abort();
    };
  }

  /** Inspects the machine and reports the result, unless a beat is still running. Never rejects. */
  async beat(): Promise<void> {
    if (this.#isBeating) return;
    this.#isBeating = true;
    try {
      await this.#report();
    } catch (error) {
      const problem = messageOf(error);
      if (problem !== this.#problem && !this.#stopped.signal.aborted) this.#parts.onUndelivered(problem);
      this.#problem = problem;
    } finally {
      this.#isBeating = false;
    }
  }

  async #report(): Promise<void> {
    const { file, everyMinutes, proxies, inspect } = this.#parts;
    const problems = await inspect();
    if (problems === undefined) return;
    const critical = problems.filter(({ level, isNotice }) => level !== 'warning' && !isNotice);
    const ages = new Map(
      critical.map(({ kind }) => [kind, (this.#ages.get(kind) ?? -everyMinutes) + everyMinutes]),
    );
    this.#ages = ages;
    const isDue = critical.some(({ kind, minutes, canWait }) => !canWait && (ages.get(kind) ?? 0) >= minutes);
    if (critical.length > 0 && !isDue) return;
    await sendHeartbeat(await readHeartbeatUrl(file), [...ages.keys()], proxies, this.#stopped.signal);
    this.#problem = undefined;
  }
}
