/** Fills a small file system, and shows how a server on it behaves. */
import { closeSync, openSync, writeSync } from 'node:fs';
import { waitFor } from '../../../support/polling.ts';

/** Until not a byte more fits. */
export function fill(ballast: string): void {
  const file = openSync(ballast, 'a');
  for (let size = 65_536; size > 0; ) {
    try {
      if (writeSync(file, Buffer.alloc(size, 1)) < size) size >>= 1;
    } catch {
      size >>= 1;
    }
  }
  closeSync(file);
}

/** Waits for a reaction to a change of the free space, which must not take until some periodic job runs. */
export const waitForReaction = (what: string, poll: () => Promise<boolean>): Promise<boolean> =>
  waitFor(what, poll, { timeoutMs: 20_000, pauseMs: 50 });

export const healthy = (endpoint: string): Promise<boolean> =>
  waitForReaction(
    'the server to be healthy',
    async () => (await fetch(`${endpoint}/healthz`)).status === 200,
  );
