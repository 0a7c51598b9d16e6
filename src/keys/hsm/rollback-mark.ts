/**
 * The rollback mark that the host stores for this HSM: the number of records in its log of changes. If the
 * HSM's files are replaced by an older copy, the next start finds fewer records than the mark.
 */
import type { RollbackMark } from './protocol/host-messages.ts';

/**
 * Sends marks to the host one at a time. Each mark covers all earlier records, so concurrent commits can
 * share a mark.
 */
export class RollbackMarkWriter {
  readonly #current: () => RollbackMark;
  readonly #send: (mark: RollbackMark) => Promise<unknown>;
  /** Records in the mark that the host has stored. */
  #stored = -1;
  #sending: Promise<void> | undefined;

  constructor(current: () => RollbackMark, send: (mark: RollbackMark) => Promise<unknown>) {
    this.#current = current;
    this.#send = send;
  }

  /** Resolves when the host has stored a mark of everything that is in the log now. */
  async flush(): Promise<void> {
    const wanted = this.#current().records;
    while (this.#stored < wanted) {
      this.#sending ??= this.#sendCurrent();
      await this.#sending;
    }
  }

  async #sendCurrent(): Promise<void> {
    try {
      const mark = this.#current();
      await this.#send(mark);
      this.#stored = mark.records;
    } finally {
      this.#sending = undefined;
    }
  }
}
