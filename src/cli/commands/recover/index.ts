/**
 * `lockholm recover`: brings a server back into service after a restore, after its data was rolled back, or
 * when its database contradicts its audit log. The command observes the server, shows each finding with a
 * proposed step, and applies the steps that the operator confirms. It keeps no state, so it can be
 * interrupted and repeated. See docs/operations/recovery.md.
 */

import type { Command } from 'commander';
import { withRequestOptions } from '../../client/approval-request.ts';
import { configuredCommandLine } from '../../client/command-line.ts';
import { callOperator } from '../../client/operator-client.ts';
import { withDataFolder } from '../../program/program.ts';
import type { ManualStep, Step } from '../../restore/step.ts';
import { EXIT_INCOMPLETE, Failure } from '../../terminal/failure.ts';
import type { OptionsOf } from '../../terminal/options.ts';
import { print, printJson, printNotice } from '../../terminal/output.ts';
import { recordChange } from '../../terminal/partial-changes.ts';
import { terminal } from '../../terminal/prompt.ts';
import { addBucketOptions, addSealOptions, type BackupSettings, givenShares } from '../backup/bucket.ts';
import type { RunDrill } from '../backup/drill.ts';
import { SEARCH_MS } from '../backup/last-copy-search.ts';
import {
  awaitAutomaticUnlock,
  findLastCopySteps,
  findRemainingSteps,
  type RemainingStep,
} from '../backup/remaining-steps.ts';
import { findDrillStep } from './drill.ts';
import { findRecoveryModeStep } from './recovery-mode.ts';
import { addDecisionOptions, findSteps } from './steps.ts';

function defineCommand(program: Command, settings: BackupSettings) {
  const command = program
    .command('recover')
    .description(
      'Bring a server back into service after a restore or a rollback, or if it refuses to use its data. The command takes or names each remaining step, and can be repeated. See docs/operations/recovery.md.',
    )
    .option(
      '--yes',
      'apply the proposed steps; without this option, they are only shown, or asked about on a terminal, where the restore drill starts without a question',
    )
    .addHelpText('after', '\nExit code 3: a step is left for you to take.');
  const withOwn = withRequestOptions(addDecisionOptions(command))
    .option('--data <folder>', 'the server’s data folder (LOCKHOLM_DATA; default: ./data)')
    .option('--json', 'print JSON');
  return addSealOptions(addBucketOptions(withDataFolder(withOwn), settings), settings);
}

type Options = OptionsOf<typeof defineCommand>;

export function registerRecover(program: Command, settings: BackupSettings, runDrill: RunDrill): void {
  defineCommand(program, settings).action(async (options, self) => {
    const { data, keep = false } = options;
    const done: Step[] = [];
    /** Shows and applies the steps. Returns false, and sets the exit code, if one needs the operator. */
    async function apply(steps: readonly Step[], hasEndedRecoveryMode = false): Promise<boolean> {
      for (const step of steps) showStep(step, options);
      requireConfirmation(steps, hasEndedRecoveryMode, options);
      for (const step of steps) {
        if (!(await step.run(options))) {
          process.exitCode = EXIT_INCOMPLETE;
          return false;
        }
        recordChange(`Step ${done.push(step)} of those shown`, 'is done.');
      }
      return true;
    }

    // The step that ends recovery mode, in which the server serves only the operator. It needs no approval.
    const recoveryMode = await findRecoveryModeStep(data, keep, self, settings);
    if (recoveryMode !== undefined && !options.yes) {
      showStep(recoveryMode, options);
      throw notConfirmed();
    }
    if (recoveryMode !== undefined && !(await apply([recoveryMode]))) return;
    const steps = await findSteps(data, { ...options, findShares: givenShares(self) });
    if (!(await apply(steps, recoveryMode !== undefined))) return;

    const { Restore, Promotion } = await callOperator(data, 'DescribeRecovery', {});
    if (Promotion !== undefined) process.exitCode = EXIT_INCOMPLETE;
    if (Restore === undefined || Promotion !== undefined) return showResult(done, [], options);
    const drill = await findDrillStep(data, Restore, self, runDrill);
    // The drill can take hours, so first name what people can do meanwhile.
    await awaitAutomaticUnlock(data);
    const remaining = await findRemainingSteps(data);
    for (const step of remaining) showStep(step, options);
    if (drill !== undefined && options.request === undefined) await apply([drill]);
    // The server looks for last copies while it fills a new repository, so ask as late as possible.
    const lastCopies = await findLastCopySteps(data, SEARCH_MS);
    for (const step of lastCopies) showStep(step, options);
    showResult(done, [...remaining, ...lastCopies], options);
  });
}

function showResult(
  done: readonly Step[],
  remaining: readonly RemainingStep[],
  { data, json }: Options,
): void {
  if (remaining.some(({ isNotice }) => !isNotice)) process.exitCode = EXIT_INCOMPLETE;
  const findings = (steps: readonly ManualStep[]) => steps.map(({ finding }) => finding);
  if (json) printJson({ Recovered: findings(done), Remaining: findings(remaining) });
  else if (process.exitCode === EXIT_INCOMPLETE)
    print(
      `NOT FINISHED. See above for what is left or lost. Afterwards, run: ${configuredCommandLine(data, 'recover')}`,
    );
  else print(done.length === 0 ? 'There is nothing to recover.' : 'The recovery is complete.');
}

function showStep({ finding, remedy }: ManualStep, { json, request }: Options): void {
  (json || request ? printNotice : print)(`${finding}\n${remedy && `${remedy}\n`}`);
}

/**
 * Throws Failure unless the operator has confirmed the steps, or requests their approval. The `--yes` that
 * has ended recovery mode covers only the steps that were announced with it.
 */
function requireConfirmation(
  steps: readonly Step[],
  hasEndedRecoveryMode: boolean,
  { data, yes, request }: Options,
): void {
  if (steps.length === 0 || request !== undefined) return;
  const needsYes = (step: Step) => !step.needsChoice && !(step.isInteractive && terminal.input.isTTY);
  if (!yes && steps.some(needsYes)) throw notConfirmed();
  if (hasEndedRecoveryMode && steps.some((step) => !step.isAnnounced))
    throw new Failure(
      `Recovery mode has ended, but another step needs your decision. To continue, run: ${configuredCommandLine(data, 'recover')}`,
    );
}

const notConfirmed = (): Failure =>
  new Failure('Nothing has changed. To continue, repeat this command with --yes.');
