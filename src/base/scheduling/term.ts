/** The part of leadership that code without a database needs: docs/internals/decisions/several-nodes.md. */

/** One uninterrupted period in which this node leads. */
export interface Term {
  /** Aborts when the term ends, or when the work is stopped. */
  readonly signal: AbortSignal;
  /**
   * Runs `work` in this term. Only work that an outside event starts, such as a call or a listener, needs it.
   */
  run<T>(work: () => T): T;
  /** Rejects with StoreError if another node leads. Await it just before an effect outside the database. */
  confirm(): Promise<void>;
}
