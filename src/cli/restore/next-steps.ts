/** Prints what the operator does after `lockholm init --restore`. */

import type { PendingRestore } from '@lockholm/backup/restore';
import { savedSettings } from '@lockholm/settings/saved';
import { selectCommands, startCommand } from '../setup/summary.ts';
import { print, quoteForShell } from '../terminal/output.ts';
import type { RestorePlan } from './plan.ts';
import { rollbackWarnings } from './promotion.ts';

/** Prints the steps under the heading "Next". */
export function showNextSteps(
  { layout, former, backup, recovery }: RestorePlan,
  pending: PendingRestore | undefined,
): void {
  const steps = [...selectCommands(layout), startCommand(layout), ...(pending ? ['lockholm recover'] : [])];
  print(`\nNext:\n  ${steps.join('\n  ')}`);
  if (pending === undefined) return;
  if (former !== undefined)
    print(
      `The server writes to ${backup}, and ${recovery} names that repository. Change any other node, copy of that folder or off-site backup to match. The old server must stay off.\n` +
        `${former} is unchanged, and is no longer pruned: docs/operations/backup-and-restore.md#erase-deleted-data-from-backups`,
    );
  for (const warning of rollbackWarnings(pending)) print(warning);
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
