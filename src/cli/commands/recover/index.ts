/**
 * `lockholm recover`: brings a server back into service after its data was rolled back, or when its database
 * contradicts its audit log. The command shows each finding with a proposed step, and applies the steps with
 * `--yes`. See docs/operations/rollback-recovery.md.
 */

import type { Command } from 'commander';
import { withRequestOptions } from '../../client/approval-request.ts';
import { withDataFolder } from '../../program/program.ts';
import { Failure } from '../../terminal/failure.ts';
import { print, printJson, printNotice } from '../../terminal/output.ts';
import { recordChange } from '../../terminal/partial-changes.ts';
import { addBucketOptions, addSealOptions, type BackupSettings } from '../backup/bucket.ts';
import { findRecoveryModeStep } from './recovery-mode.ts';
import type { Step } from './step.ts';
import { addDecisionOptions, findSteps } from './steps.ts';

export function registerRecover(program: Command, settings: BackupSettings): void {
  const command = program
    .command('recover')
    .summary('Bring a server out of recovery mode')
    .description(
      'Show what data a server has lost or refuses to use, and bring the server back into service. A server enters recovery mode if its data may have been rolled back. See docs/operations/rollback-recovery.md.',
    )
    .option('--yes', 'apply the proposed step; without this option, the step is only shown');
  const withOwn = withRequestOptions(addDecisionOptions(command))
    .option('--data <folder>', 'the server’s data folder (LOCKHOLM_DATA; default: ./data)')
    .option('--json', 'print JSON');
  addSealOptions(addBucketOptions(withDataFolder(withOwn), settings), settings).action(
    async (options, self) => {
      const { data, json, yes, keep = false } = options;
      const shown: Step[] = [];
      const show = (step: Step): void => {
        shown.push(step);
        (json || options.request ? printNotice : print)(`${step.finding}\n${step.remedy}\n`);
      };
      const stop = () => new Failure('Nothing has changed. To continue, repeat this command with --yes.');
      // The step that ends recovery mode, in which the server serves only the operator.
      const recoveryMode = await findRecoveryModeStep(data, keep, self, settings);
      if (recoveryMode !== undefined) {
        show(recoveryMode);
        if (!yes) throw stop();
        if (!(await recoveryMode.run(options))) return;
      }
      const steps = await findSteps(data, options);
      for (const step of steps) show(step);
      if (steps.length > 0 && !yes && options.request === undefined) throw stop();
      if (
        recoveryMode !== undefined &&
        options.request === undefined &&
        steps.some((step) => !step.isAnnounced)
      )
        throw new Failure(
          'Recovery mode has ended, but another step needs your decision. To continue, run lockholm recover again.',
        );
      // Stop at a step that has only written an approval request. Each request is approved and run
      // separately.
      for (const step of steps) {
        if (!(await step.run(options))) return;
        recordChange(`Step ${shown.indexOf(step) + 1} of those shown`, 'is done.');
      }
      if (json) printJson({ Recovered: shown.map(({ finding }) => finding) });
      else if (shown.length === 0) print('There is nothing to recover.');
    },
  );
}
