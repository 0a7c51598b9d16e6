/** Polls until a value is available, and throws after a timeout. */
import { setTimeout as wait } from 'node:timers/promises';

const TIMEOUT_MS = 45_000;
const POLL_MS = 50;

export async function waitFor<T>(what: string, poll: () => Promise<T | undefined>): Promise<T> {
  const deadline = Date.now() + TIMEOUT_MS;
  for (;;) {
    const seen = await poll();
    if (seen !== undefined) return seen;
    if (Date.now() > deadline) throw new Error(`timed out waiting for ${what}`);
    await wait(POLL_MS);
  }
}
