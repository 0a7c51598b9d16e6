/** Prints what the operator does after `lockholm init --restore`. */

import { join } from 'node:path';
import type { PendingRestore } from '@lockholm/backup/restore';
import { savedSettings } from '@lockholm/settings/saved';
import { selectCommands, startCommand } from '../setup/summary.ts';
import { print, quoteForShell } from '../terminal/output.ts';
import { terminal } from '../terminal/prompt.ts';
import type { RestorePlan } from './plan.ts';
import { MISSING_FACTS, PREDATES_THEFT, promotionCommands, upToDateAdvice } from './promotion.ts';

/**
 * Prints the steps under the heading "Next". They have `--up-to-date` only if the operator has confirmed on a
 * terminal that the old server's log allows it.
 */
export function showNextSteps(
  plan: RestorePlan,
  pending: PendingRestore | undefined,
  shareFiles: readonly string[],
): void {
  const { layout, copy, former, backup, recovery } = plan;
  const showNext = (...lines: readonly string[]) => print(`\nNext:\n  ${lines.join('\n  ')}`);
  const start = [...selectCommands(layout), startCommand(layout)];
  if (pending === undefined) {
    showNext(...start);
    return;
  }
  const request = quoteForShell(join(layout.folder, `promote-${pending.id.slice(0, 8)}.json`));
  const withNewBackup = repeatRestoreCommand(plan, shareFiles, '--new-backup');
  const isContinued = (copy ?? former) === undefined;
  const steps = (isUpToDate: boolean, resumes = false) => [
    ...start,
    ...promotionCommands(pending, isUpToDate, resumes ? ' --yes' : '', request),
  ];
  // Without a terminal, neither the restore nor the promotion can ask a question.
  const mayResume = pending.newestPoint !== null && !pending.custodians && !terminal.input.isTTY;
  if (!isContinued) showNext(...steps(false, mayResume && former !== undefined));
  // Only the restore can tell that even the newest recovery point is from before a theft.
  else if (pending.newestPoint === null) showNext(withNewBackup);
  else {
    print(`\n${upToDateAdvice(pending.time).join('\n')}`);
    if (terminal.input.isTTY) {
      print(`If the log rules out --up-to-date, run this in place of the steps below:\n  ${withNewBackup}`);
      showNext(...steps(true));
    } else {
      print(`Only if the log allows it, run this in place of the next steps:\n  ${steps(true).join('\n  ')}`);
      showNext(withNewBackup, ...steps(false, mayResume));
    }
  }
  if (former !== undefined)
    print(
      `The server writes to ${backup}, and ${recovery} names that repository. Change any other node, copy of that folder or off-site backup to match. The old server must stay off.\n` +
        `${former} is unchanged, and is no longer pruned: docs/operations/backup-and-restore.md#erase-deleted-data-from-backups`,
    );
  if (pending.newestPoint === null)
    print(
      'This went back in time: revoked access and destroyed keys are back, and later keys and locks are gone.',
    );
  if (pending.mayLackFacts) print(MISSING_FACTS);
  if (pending.predatesTheft) print(PREDATES_THEFT);
  else if (!isContinued)
    print('After an intrusion, resume no account before it is secured: docs/operations/incident-response.md');
}

/**
 * Returns the command that continues a restore with more flags. The settings are in the configuration file by
 * then, so it repeats only the flags for those that nodes share, whose saved values would override that file.
 */
export function repeatRestoreCommand(
  { recovery, layout, settings, changes }: RestorePlan,
  shareFiles: readonly string[],
  ...flags: readonly string[]
): string {
  const folder = layout.isSystem ? [] : ['--folder', layout.folder];
  const shares = shareFiles.flatMap((file) => ['--share', file]);
  const shared = savedSettings.flatMap(({ key, isShared }) => {
    const value = changes[key];
    return settings.store !== null && isShared && value !== undefined ? [`--${key}`, value] : [];
  });
  return ['lockholm', 'init', '--restore', recovery, ...flags, ...shared, ...folder, ...shares]
    .map(quoteForShell)
    .join(' ');
}
