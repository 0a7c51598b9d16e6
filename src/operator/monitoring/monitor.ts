/** Finds the current problems of a server. */
import type { Log } from '../../core/log.ts';
import { type Problem, type ProblemKind, problemKinds, problemRows } from './problems.ts';

/**
 * Each detector returns what it observed, or undefined if its problem is absent. Any client can request a health check,
 * so the detectors of health checks get no stored state, and MUST only read memory.
 */
export type Detectors<State> = {
  readonly [Kind in Exclude<ProblemKind, 'StateUnreadable'>]: (typeof problemRows)[Kind]['level'] extends
    | 'unready'
    | 'degraded'
    ? () => string | undefined
    : (state: State | undefined) => string | undefined;
};

export interface Inspection<State> {
  readonly problems: readonly Problem[];
  /** The last state that could be read. */
  readonly state: State | undefined;
}

/** Reading rows may wait for an engine. A scrape must not time out then, or it could not report that engine. */
const READ_MS = 3_000;

/** Runs the detectors. `State` is what they need from the database. */
export class Monitor<State> {
  readonly #detectors: Detectors<State>;
  readonly #read: () => Promise<State>;
  readonly #log: Log;
  #state: State | undefined;
  #unreadable: string | undefined;
  #reading: Promise<void> | undefined;

  constructor(detectors: Detectors<State>, read: () => Promise<State>, log: Log) {
    this.#detectors = detectors;
    this.#read = read;
    this.#log = log;
  }

  /** Returns why calls cannot succeed, or undefined. */
  readonly unready = (): string | undefined => this.#find('unready')[0]?.detail;

  /** Returns which part does not work, in words that name no tenant, or undefined. */
  readonly degraded = (): string | undefined => this.#find('degraded')[0]?.summary;

  /** Reads the state and returns all problems. Concurrent calls share one read, and a failed read is itself a problem. */
  async inspect(): Promise<Inspection<State>> {
    this.#reading ??= new Promise((done) => void this.#refresh(done));
    await this.#reading;
    return { problems: this.#find(), state: this.#state };
  }

  async #refresh(done: () => void): Promise<void> {
    const late = setTimeout(() => {
      this.#unreadable = 'the database or an engine does not answer';
      done();
    }, READ_MS);
    try {
      this.#state = await this.#read();
      this.#unreadable = undefined;
    } catch (error) {
      const failed = 'the state of the server cannot be read';
      if (this.#unreadable !== failed) this.#log.error(failed, { error });
      this.#unreadable = failed;
    }
    clearTimeout(late);
    this.#reading = undefined;
    done();
  }

  #find(level?: Problem['level']): readonly Problem[] {
    return problemKinds.flatMap((kind) => {
      if (level !== undefined && problemRows[kind].level !== level) return [];
      const detail = kind === 'StateUnreadable' ? this.#unreadable : this.#detectors[kind](this.#state);
      return detail === undefined ? [] : [{ ...problemRows[kind], kind, detail }];
    });
  }
}
