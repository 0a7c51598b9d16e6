/**
 * `lockholm backup hand-over`: prepares a planned move to another server. The server stops accepting requests
 * and writes a final recovery point, so a restore from that recovery point loses no change.
 */
import { setTimeout as delay } from 'node:timers/promises';
import { printable } from '@lockholm/base/text/printable';
import { type Command, InvalidArgumentError } from 'commander';
import { callOperator } from '../../client/operator-client.ts';
import { addServerOptions } from '../../program/program.ts';
import { EXIT_INCOMPLETE, Failure } from '../../terminal/failure.ts';
import type { OptionsOf } from '../../terminal/options.ts';
import { print, printJson, printNotice, quoteForShell } from '../../terminal/output.ts';
import { recordChange } from '../../terminal/partial-changes.ts';
import { progressLine } from '../../terminal/progress.ts';

const POLL_MS = 250;
/** Extra time to wait beyond `--timeout`, so that the server can report the timeout itself. */
const EXTRA_MS = 10_000;

const defineCommand = (backup: Command) =>
  addServerOptions(
    backup
      .command('hand-over')
      .summary('Stop serving and write a final recovery point, before moving the server')
      .description(
        'Stop serving and write a final recovery point, before moving the server. All nodes refuse requests from then on, so the final recovery point contains every change.',
      )
      .option(
        '--timeout <seconds>',
        'fail and resume serving if the backup takes longer than this',
        parseSeconds,
        3600,
      )
      .option('--cancel', 'resume serving, unless a successor has been promoted')
      .addHelpText(
        'after',
        '\nExit code 3: the server was handed over, but the backup is incomplete (standard error lists what is missing).',
      ),
  );

type Options = OptionsOf<typeof defineCommand>;

export function registerHandOver(backup: Command): void {
  defineCommand(backup).action((options) => (options.cancel ? cancel(options) : handOver(options)));
}

async function handOver(options: Options): Promise<void> {
  const { data, timeout, json } = options;
  await callOperator(data, 'BeginHandOver', { Seconds: timeout });
  recordChange(
    'The hand-over',
    `has begun, so the server may refuse calls. To cancel it: lockholm backup hand-over --cancel --data ${quoteForShell(data)}`,
  );
  const { Stage, Detail, Losses, LastPoint } = await waitWhile(['draining', 'closing'], options);
  recordChange('The hand-over', 'has ended.');
  if (Stage !== 'done')
    throw new Failure(
      `The hand-over has failed: ${Stage === 'failed' ? Detail : 'it was cancelled'}. The server serves again.`,
    );
  for (const loss of Losses) printNotice(`NOT BACKED UP: ${printable(loss)}`);
  if (Losses.length > 0) process.exitCode = EXIT_INCOMPLETE;
  if (json) return printJson({ LastPoint, Final: Losses.length === 0, Losses });
  print(
    `The last recovery point is from ${LastPoint}, and ${Losses.length === 0 ? 'is complete' : 'is INCOMPLETE'}.`,
  );
  print('The server now refuses all calls, also after a restart. Stop it, and restore the repository.');
  print(`To use it again instead: lockholm backup hand-over --cancel --data ${quoteForShell(data)}`);
}

async function cancel(options: Options): Promise<void> {
  await callOperator(options.data, 'CancelHandOver', {});
  await waitWhile(['resuming'], options);
  if (options.json) printJson({});
  else print('The server serves again.');
}

/** Polls the hand-over until it is in none of `stages`, and returns its state. Rejects on a timeout. */
async function waitWhile(stages: readonly string[], { data, timeout }: Options) {
  const line = progressLine();
  const end = performance.now() + timeout * 1000 + EXTRA_MS;
  try {
    for (; ; await delay(POLL_MS)) {
      const state = await callOperator(data, 'DescribeHandOver', {});
      if (!stages.includes(state.Stage)) return state;
      if (performance.now() > end)
        throw new Failure(
          `The server still refuses calls, and keeps trying: ${state.Detail}. Run this command again.`,
        );
      line.show(printable(state.Detail));
    }
  } finally {
    line.end();
  }
}

function parseSeconds(given: string): number {
  if (/^[1-9]\d{0,4}$/.test(given)) return Number(given);
  throw new InvalidArgumentError('Give a number of seconds.');
}
