/** Runs asynchronous tasks one at a time, in the order in which they were added. */
export class TaskQueue {
  readonly #last = new Map<string, Promise<void>>();

  /**
   * Queues a task. Settles as the task does; a task that fails does not stop the next one. Tasks with
   * different keys do not wait for each other.
   */
  run<T>(task: () => T | Promise<T>, key = ''): Promise<T> {
    const result = this.idle(key).then(task);
    const forget = (): void => {
      if (this.#last.get(key) === ended) this.#last.delete(key);
    };
    const ended = result.then(forget, forget);
    this.#last.set(key, ended);
    return result;
  }

  /** Resolves when all tasks added so far under `key` have settled. */
  idle(key = ''): Promise<void> {
    return this.#last.get(key) ?? Promise.resolve();
  }
}
