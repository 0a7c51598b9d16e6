import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises';

/**
 * Limits background work to about half of the event loop. One waiter continues per turn, and the next one only after a
 * pause as long as that turn.
 */
export class Pacer {
  #free: Promise<void> = Promise.resolve();

  readonly wait = (): Promise<void> => {
    const turn = this.#free;
    this.#free = turn.then(async () => {
      const began = performance.now();
      await nextTurn();
      const spent = performance.now() - began;
      if (spent >= 1) await sleep(spent);
    });
    return turn;
  };
}
