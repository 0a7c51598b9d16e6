/** Matches the replies of another thread or process to the calls that wait for them. */

export interface PendingCall<Reply, Details> {
  readonly details: Details;
  resolve(reply: Reply): void;
  reject(error: Error): void;
}

/** Ids fit into 32 bits. They are never 0, so that a protocol can use it for messages that answer no call. */
const MAX_ID = 2 ** 32 - 1;

/**
 * The calls that await a reply, by id. `Details` is what the caller keeps with each call, such as its
 * deadline.
 */
export class PendingCalls<Reply, Details = void> {
  readonly #calls = new Map<number, PendingCall<Reply, Details>>();
  #lastId: number;

  /** The first call gets the id after `lastId`. */
  constructor(lastId = 0) {
    this.#lastId = lastId;
  }

  get size(): number {
    return this.#calls.size;
  }

  /**
   * Registers a call under an unused id, and calls `send` with that id. The result settles when the call is
   * resolved or rejected. It also rejects if `send` throws.
   */
  start(send: (id: number) => void, details: Details): Promise<Reply> {
    do this.#lastId = (this.#lastId % MAX_ID) + 1;
    while (this.#calls.has(this.#lastId));
    const id = this.#lastId;
    return new Promise((resolve, reject) => {
      this.#calls.set(id, { details, resolve, reject });
      try {
        send(id);
      } catch (error) {
        this.#calls.delete(id);
        reject(error);
      }
    });
  }

  /** Returns the details of a call, or undefined if it is not pending. */
  detailsOf(id: number): Details | undefined {
    return this.#calls.get(id)?.details;
  }

  /**
   * Removes a call, which the caller MUST then settle. Returns undefined for a reply that is late or unknown.
   */
  take(id: number): PendingCall<Reply, Details> | undefined {
    const call = this.#calls.get(id);
    this.#calls.delete(id);
    return call;
  }

  /** Rejects all pending calls, or those that `matches` selects. */
  rejectAll(errorOf: () => Error, matches: (details: Details) => boolean = () => true): void {
    for (const [id, { details }] of this.#calls) if (matches(details)) this.take(id)?.reject(errorOf());
  }
}
