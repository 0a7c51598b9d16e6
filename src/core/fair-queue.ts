/**
 * Runs slow tasks with limited concurrency. Parties are served round-robin, so that a party with a long backlog cannot
 * starve the others.
 */
export class FairQueue {
  readonly #concurrency: number;
  /** Waiting work, keyed by party. The first party has the next turn. */
  readonly #waiting = new Map<string, (() => void)[]>();
  #running = 0;

  constructor(concurrency: number) {
    this.#concurrency = concurrency;
  }

  /** The number of tasks that have not begun. */
  get waiting(): number {
    return this.#waiting.values().reduce((sum, { length }) => sum + length, 0);
  }

  /** Runs `work` when it is the party's turn, and settles with its result. */
  async run<T>(party: string, work: () => Promise<T>): Promise<T> {
    if (this.#running < this.#concurrency) this.#running += 1;
    else await this.#turn(party);
    try {
      return await work();
    } finally {
      this.#next();
    }
  }

  #turn(party: string): Promise<void> {
    return new Promise((begin) => {
      const waiting = this.#waiting.get(party);
      if (waiting === undefined) this.#waiting.set(party, [begin]);
      else waiting.push(begin);
    });
  }

  /** Passes the free slot to the next party, which then moves to the back of the queue. */
  #next(): void {
    const [first] = this.#waiting;
    if (first === undefined) {
      this.#running -= 1;
      return;
    }
    const [party, waiting] = first;
    const begin = waiting.shift();
    this.#waiting.delete(party);
    if (waiting.length > 0) this.#waiting.set(party, waiting);
    begin?.();
  }
}
