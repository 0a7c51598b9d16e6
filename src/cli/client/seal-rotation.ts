/** Waits for the phases of a seal rotation on a running server. */

import { setTimeout as delay } from 'node:timers/promises';
import type { OperatorOutput } from '@lockholm/platform/service/operator/api';
import { Failure } from '../terminal/failure.ts';
import { progressLine } from '../terminal/progress.ts';
import { commandLine } from './command-line.ts';
import { callOperator, callOperatorIfRunning } from './operator-client.ts';

const POLL_MS = 200;
const RENEWAL_MS = 60_000;
/**
 * How long to wait for a rotation. The server's operator socket is closed while it rotates, so a command
 * cannot distinguish a rotation from a crash.
 */
const ROTATION_MS = 15 * 60_000;

/**
 * Waits until the server has replaced its own secrets, such as its S3 keys, after a rotation of the seal.
 * Rejects with Failure if that takes more than a minute.
 */
export async function waitForRenewal(data: string): Promise<void> {
  const line = progressLine();
  try {
    for (const deadline = performance.now() + RENEWAL_MS; ; await delay(POLL_MS)) {
      const { PendingRenewal } = await callOperator(data, 'DescribeDomain', {});
      if (PendingRenewal === undefined) return;
      if (performance.now() > deadline)
        throw new Failure(
          'The seal is rotated. Do not rotate again.\n' +
            `But an old copy still opens some new data: ${PendingRenewal}\n` +
            `The server keeps trying. It is done when this shows no renewal: ${commandLine({ data }, 'status')}`,
        );
      line.show(`Waiting: ${PendingRenewal}`);
    }
  } finally {
    line.end();
  }
}

/** Returns the server's status once it serves requests and no rotation runs. Rejects with Failure. */
export async function waitUntilServing(data: string): Promise<OperatorOutput<'GetStatus'>> {
  for (const deadline = performance.now() + ROTATION_MS; performance.now() < deadline; await delay(POLL_MS)) {
    const status = await callOperatorIfRunning(data, 'GetStatus', {}).catch(() => undefined);
    if (status?.SealState.Rotating === false && status.Endpoint !== '') return status;
  }
  throw new Failure(
    `The server has not answered yet. Read the server log, and check later with: ${commandLine({ data }, 'seal', 'show')}`,
  );
}
