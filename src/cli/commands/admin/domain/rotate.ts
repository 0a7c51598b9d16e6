/**
 * `lockholm admin domain rotate`: starts a rotation of the domain key, which encrypts all stored key
 * material, and optionally waits for it to finish.
 */

import { setTimeout as wait } from 'node:timers/promises';
import type { DomainDescription } from '@lockholm/seal-rotation/operations/describe-domain';
import type { Command } from 'commander';
import { callOperator, OperatorFailure } from '../../../client/operator-client.ts';
import { addServerOptions } from '../../../program/program.ts';
import { Failure } from '../../../terminal/failure.ts';
import { print, printJson, printNotice } from '../../../terminal/output.ts';
import { recordChange } from '../../../terminal/partial-changes.ts';
import { progressLine } from '../../../terminal/progress.ts';
import { rotationLine } from './progress.ts';

const POLL_MS = 500;

export function registerRotate(domain: Command): void {
  const command = domain
    .command('rotate')
    .description('Rotate the domain key, and re-encrypt all stored keys in the background')
    .option(
      '--wait',
      'wait until the old key is removed; if a rotation is already running, wait for that rotation',
    );
  addServerOptions(command).action(async ({ data, json, wait: waits }) => {
    if (!waits) {
      const { FromKey } = await begin(data);
      if (json) printJson({ FromKey });
      else print(`Domain key ${FromKey} is being replaced. To see the progress: lockholm status`);
      return;
    }
    const begun = await begin(data).catch(ignoreRotationInProgress);
    if (begun !== undefined)
      recordChange('A rotation of the domain key', 'has started, and continues in the server.');
    const after = await untilInterrupted((interrupt) => {
      if (begun === undefined) printNotice('A rotation is already running; waiting for it to finish.');
      return waitForRotation(data, interrupt);
    });
    if (json) printJson(after);
    else
      print(
        `${begun === undefined ? 'The old domain key' : `Domain key ${begun.FromKey}`} is gone; everything is under ` +
          `domain key ${after.CurrentKey}.`,
      );
  });
}

const begin = (data: string) => callOperator(data, 'RotateDomainKey', {});

function ignoreRotationInProgress(error: unknown): undefined {
  if (!(error instanceof OperatorFailure && error.code === 'RotationInProgressException')) throw error;
}

const STILL_RUNNING = 'The rotation continues in the server. To see its progress: lockholm status';
/** The exit code that shells use for a program that was ended by SIGINT. */
const INTERRUPTED = 130;

/**
 * Runs `work` with a signal that SIGINT aborts. This ends only the wait; the rotation continues in the
 * server.
 */
async function untilInterrupted<T>(work: (interrupt: AbortSignal) => Promise<T>): Promise<T> {
  const interrupt = new AbortController();
  const abort = (): void => interrupt.abort(new Failure(STILL_RUNNING, INTERRUPTED));
  process.once('SIGINT', abort);
  try {
    return await work(interrupt.signal);
  } finally {
    process.off('SIGINT', abort);
  }
}

async function waitForRotation(data: string, interrupt: AbortSignal): Promise<DomainDescription> {
  const line = progressLine();
  try {
    for (;;) {
      const found = await callOperator(data, 'DescribeDomain', {});
      if (found.Rotation === undefined) return found;
      if (found.Rotation.FailedRuns > 0)
        throw new Failure(
          'The rotation failed, and will be tried again; both domain keys stay until then. The server log ' +
            'says why. To look again: lockholm status',
        );
      line.show(rotationLine(found.Rotation));
      await wait(POLL_MS, undefined, { signal: interrupt }).catch(() => interrupt.throwIfAborted());
    }
  } finally {
    line.end();
  }
}
