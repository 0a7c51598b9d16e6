/**
 * `lockholm backup drill`: runs a restore drill, and prints its result. The drill, implemented in
 * server/drill/, restores the backup into a temporary copy and checks that the data can be
 * decrypted.
 */

import { statSync } from 'node:fs';
import { resolve } from 'node:path';
import { isoTime } from '@lockholm/base/aws/operator-shapes';
import { parseIsoDate } from '@lockholm/base/clock';
import type { AwaitedPoint, DrillOptions, DrillResult } from '@lockholm/server/drill/contract';
import { type DrillCounts, HSM_CLUSTERS } from '@lockholm/server/drill-record';
import { type Command, type CommandUnknownOpts, InvalidArgumentError } from 'commander';
import { callOperator, ServerNotRunning } from '../../client/operator-client.ts';
import type { Flags } from '../../program/program.ts';
import { prepareProof } from '../../setup/seal-holder.ts';
import { Failure } from '../../terminal/failure.ts';
import { announceOutage } from '../../terminal/outage.ts';
import { print, printFacts, printJson, quoteForShell } from '../../terminal/output.ts';
import { parsePath } from '../../terminal/path-argument.ts';
import { progressLine, readableSize } from '../../terminal/progress.ts';
import {
  addBucketOptions,
  addSealOptions,
  type BackupSettings,
  givenShares,
  settingFlags,
} from './bucket.ts';

export type RunDrill = (flags: Flags, options: DrillOptions) => Promise<DrillResult>;

export function registerDrill(backup: Command, settings: BackupSettings, run: RunDrill): void {
  const command = backup
    .command('drill')
    .summary('Run a restore drill to test the backup')
    .description(
      'Run a restore drill to test the backup. This waits for a new recovery point, restores it into a temporary copy, checks that its data can be decrypted, and removes the copy.',
    )
    .option('--data <folder>', 'the server’s data folder, where the result is recorded (LOCKHOLM_DATA)')
    .option(
      '--backup <repository>',
      'the backup repository: a folder or s3://BUCKET/PREFIX (LOCKHOLM_BACKUP)',
      parsePath,
    )
    .option(
      '--scratch <folder>',
      'the folder for the temporary copy (default: the data folder)',
      toScratchFolder,
    );
  addSealOptions(addBucketOptions(command, settings), settings)
    .option('--json', 'print JSON')
    .addHelpText(
      'after',
      '\nRun it as root or as the server’s user. To test the recovery copy of the seal, name it with --seal.',
    )
    .action(async ({ scratch, json }) => {
      const flags = settingFlags(command);
      const recordProof = flags.data && flags.seal ? prepareProof(flags.data, flags.seal) : undefined;
      const result = await runWithProgress(run, flags, command, scratch);
      (json ? showJson : showText)(result);
      if (!result.passed) throw drillFailure(result);
      recordProof?.();
    });
}

/** Runs a drill with the shares that `command` was given. A signal stops it, and removes its copy. */
export async function runWithProgress(
  run: RunDrill,
  flags: Flags,
  command: CommandUnknownOpts,
  scratch?: string,
): Promise<DrillResult> {
  const line = progressLine();
  const stopping = new AbortController();
  const stop = () => stopping.abort(new Failure('The drill was stopped, and its copy removed.'));
  for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, stop);
  try {
    return await run(flags, {
      scratch,
      findShares: givenShares(command),
      signal: stopping.signal,
      onOutage: announceOutage,
      awaitPoint: (data) => awaitPoint(data, stopping.signal),
      progress: (step, bytes) => line.show(`${readableSize(bytes)} ${step}`),
    });
  } finally {
    line.end();
    for (const signal of ['SIGINT', 'SIGTERM']) process.off(signal, stop);
  }
}

export const drillFailure = (result: DrillResult): Failure =>
  new Failure(`The drill failed. ${adviceFor(result)}`);

/** A drill also works without a server, so a failed call becomes the reason why there is no new point. */
async function awaitPoint(data: string, signal: AbortSignal): Promise<AwaitedPoint> {
  try {
    const { Repository, NewestPoint, Problem } = await callOperator(
      data,
      'AwaitRecoveryPoint',
      {},
      undefined,
      signal,
    );
    return {
      repository: Repository,
      time: NewestPoint ? parseIsoDate(NewestPoint) : undefined,
      problem: Problem,
    };
  } catch (error) {
    signal.throwIfAborted();
    if (!(error instanceof Failure)) throw error;
    return { problem: error instanceof ServerNotRunning ? `no server runs on ${data}` : error.message };
  }
}

const adviceFor = ({ losses, damaged, repository }: DrillResult): string =>
  losses > 0 || Object.keys(damaged).length > 0
    ? `To see what is missing or damaged: lockholm backup verify ${quoteForShell(repository)}`
    : 'The server has not backed up everything yet. Repeat the drill in a minute; lockholm status shows a lasting cause.';

/** Parses `--scratch` into an absolute path. Throws InvalidArgumentError unless the folder exists. */
export function toScratchFolder(given: string): string {
  if (statSync(given, { throwIfNoEntry: false })?.isDirectory()) return resolve(given);
  throw new InvalidArgumentError('Name a folder that exists.');
}

function showJson(result: DrillResult): void {
  const { passed, restoredTo, losses, notBackedUp, read, bytes, damaged, unproved, outdated } = result;
  printJson({
    Passed: passed,
    RestoredTo: isoTime(restoredTo),
    Outdated: outdated?.reason,
    Losses: losses,
    Read: read,
    Bytes: bytes,
    Damaged: damaged,
    NotBackedUp: notBackedUp,
    Unproved: unproved,
  });
}

function showText(result: DrillResult): void {
  const { passed, restoredTo, losses, notBackedUp, read, bytes, damaged, unproved, outdated } = result;
  const lines = (counts: DrillCounts['read']) => Object.entries(counts).map(([noun, n]) => `${noun}: ${n}`);
  const later = outdated
    ? [`changes after ${isoTime(restoredTo)}: the drill got no newer recovery point (${outdated.reason})`]
    : [];
  printFacts([
    ['restored', `the state of ${isoTime(restoredTo)}`],
    ['read', ...lines(read), `content: ${readableSize(bytes)}`],
    ['not proved', ...lines(unproved), ...(outdated?.isFault ? [] : later)],
    ['NOT BACKED UP', ...lines(notBackedUp), ...(outdated?.isFault ? later : [])],
    ['DAMAGED', ...lines({ ...damaged, ...(losses > 0 && { 'losses in the restore': losses }) })],
  ]);
  if (HSM_CLUSTERS in unproved)
    print(
      'This drill starts no HSM. To check a custom key store, its owner runs: lockholm key-store drill NAME',
    );
  if (passed) print('The drill passed, and its copy is removed.');
}
