import { setTimeout as delay } from 'node:timers/promises';
import { callOperator } from './operator-client.ts';
import { Failure } from '../terminal/failure.ts';
import { progressLine } from '../terminal/progress.ts';

const POLL_MS = 200;
const WAIT_MS = 60_000;

/**
 * Waits until the server has replaced its own secrets, such as its S3 keys, after a rotation of the seal.
 * Rejects with Failure if that takes more than a minute.
 */
export async function waitForRenewal(data: string): Promise<void> {
  const line = progressLine();
  try {
    for (const deadline = performance.now() + WAIT_MS; ; await delay(POLL_MS)) {
      const { PendingRenewal } = await callOperator(data, 'DescribeDomain', {});
      if (PendingRenewal === undefined) return;
      if (performance.now() > deadline)
        throw new Failure(
          'The seal is rotated, so replace your copy of it. Do not rotate again.\n' +
            `But an old copy still opens some new data: ${PendingRenewal}\n` +
            'The server keeps trying. It is done when this shows no renewal: lockholm status',
        );
      line.show(`Waiting: ${PendingRenewal}`);
    }
  } finally {
    line.end();
  }
}
