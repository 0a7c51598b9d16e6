/** Fills a small file system, and shows how a server on it behaves. */
import { closeSync, openSync, writeSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';

const TIMEOUT_MS = 20_000;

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

/** False when it is not within some seconds. */
export async function eventually(is: () => Promise<boolean>): Promise<boolean> {
  for (const deadline = performance.now() + TIMEOUT_MS; performance.now() < deadline; await sleep(50))
    if (await is()) return true;
  return false;
}

export const healthy = (endpoint: string): Promise<boolean> =>
  eventually(async () => (await fetch(`${endpoint}/healthz`)).status === 200);
