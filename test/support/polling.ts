import { setTimeout as delay } from 'node:timers/promises';

const FIRST_PAUSE_MS = 50;
const LONGEST_PAUSE_MS = 400;
const GROWTH = 1.2;

/**
 * Returns a function that waits between two polls of a server, with exponential backoff. A poll takes several
 * milliseconds of CPU time, so frequent polls during a long wait would slow down all other tests.
 */
export function createBackoff(): () => Promise<void> {
  let polls = 0;
  return () => delay(Math.min(FIRST_PAUSE_MS * GROWTH ** polls++, LONGEST_PAUSE_MS));
}
