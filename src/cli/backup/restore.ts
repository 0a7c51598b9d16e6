import { resolve } from 'node:path';
import type { Command } from 'commander';
import { systemClock } from '../../core/clock.ts';
import { printable } from '../../core/printable.ts';
import { HSM_BACKUPS_FOLDER } from '../../hsm-host/files.ts';
import type { BucketWarning } from '../../operator/backup/bucket-plan.ts';
import type { Restored } from '../../operator/backup/restore.ts';
import { EXIT_INCOMPLETE } from '../failure.ts';
import { print, printJson, printNotice, quoteForShell } from '../output.ts';
import { parsePath } from '../path-argument.ts';
import { percent, progressLine } from '../progress.ts';
import { missingInBackup, unlockAdvice } from './clusters.ts';
import { objectsAtRiskWarning, restoreObjectsAdvice } from './objects.ts';
import { facts } from './verify.ts';

interface Options {
  readonly data: string;
  readonly journal?: string;
  readonly json?: boolean;
}

export function registerRestore(backup: Command): void {
  backup
    .command('restore')
    .argument('<folder>', 'the backup', parsePath)
    .requiredOption('--data <folder>', 'the data folder to restore into: new or empty')
    .option(
      '--journal <folder>',
      'what is left of the journal of the server that was lost, usually <its data folder>/journal: later changes ' +
        'of keys, grants, access keys and buckets are replayed from it, and other changes of access are listed',
      parsePath,
    )
    .option('--json', 'print JSON')
    .description('restore a backup into a new data folder')
    .addHelpText(
      'after',
      '\nExit code 3: restored, without backups of HSM clusters that are damaged: standard error names them.',
    )
    .action(async (folder: string, { data, journal, json }: Options) => {
      const line = progressLine();
      // This loads the services, which the other commands do not need.
      const { restoreBackup } = await import('../../operator/backup/restore.ts');
      const restored = await restoreBackup({
        backup: folder,
        data,
        clock: systemClock,
        progress: (done, total) => line.show(`checking: ${percent(done, total)}`),
        ...(journal === undefined ? {} : { journal: resolve(journal) }),
      }).finally(() => line.end());
      if (json)
        printJson({
          ...facts(restored.manifest),
          Data: restored.data,
          JournalEntries: restored.entries,
          DamagedHsmBackups: restored.damagedHsmBackups,
          NotReplayed: restored.unreplayed,
          ObjectsAtRisk: restored.objectsAtRisk,
          BucketWarnings: restored.bucketWarnings,
        });
      else show(restored, journal !== undefined);
      for (const path of restored.damagedHsmBackups)
        printNotice(`NOT restored, because it is damaged or missing in the backup: ${path}`);
      if (restored.damagedHsmBackups.length > 0) process.exitCode = EXIT_INCOMPLETE;
    });
}

function show(restored: Restored, survived: boolean): void {
  const { data, manifest, entries, damagedHsmBackups, unreplayed } = restored;
  const created = new Date(manifest.created).toISOString();
  const since = survived
    ? 'Later changes in that journal (keys deleted or disabled, key policies, grants, access keys, buckets) are repeated\nby the first start, before anything is served.'
    : 'What was deleted, disabled or revoked since then is in use again, because no later journal was given\n(--journal): repeat those changes when the server runs.';
  const { HsmClusters } = facts(manifest);
  const whole = HsmClusters.filter(
    ({ HsmBackupId: id }) => !damagedHsmBackups.includes(`${HSM_BACKUPS_FOLDER}/${id}`),
  );
  const hsms = [...missingInBackup(HsmClusters), ...unlockAdvice(whole)];
  print(
    `Restored backup ${manifest.id} of ${created} into ${data}, with ${entries} journal entries.\n${since}\n${hsms.map((line) => `${line}\n`).join('')}\n` +
      unreplayedWarning(unreplayed) +
      bucketsWarning(restored.bucketWarnings) +
      objectsAtRiskWarning(restored.objectsAtRisk) +
      'The old server must not run any more. Put its seal in place, which no backup holds, then start:\n' +
      `  install -m 600 /path/to/the/seal ${quoteForShell(`${data}/seal`)}\n` +
      restoreObjectsAdvice(manifest.objects)
        .map((line) => `\n${line}\n  cp -a /path/to/the/copy/. ${quoteForShell(`${data}/objects`)}\n\n`)
        .join('') +
      `  lockholm serve --data ${quoteForShell(data)}`,
  );
}

const bucketTexts: Readonly<Record<BucketWarning, string>> = {
  LifecycleDisabled:
    'its lifecycle rules will be disabled, because they could delete objects that were meant to stay',
  PublicAccessBlocked:
    'public access will be blocked, because objects that were deleted or overwritten are back',
  PolicyNotReplayed: 'it keeps an earlier policy, because the journal does not have the last one',
};

function bucketsWarning(warnings: Restored['bucketWarnings']): string {
  if (warnings.length === 0) return '';
  const lines = warnings.map(
    ({ Bucket, Account, Warning }) => `- ${Bucket} of account ${Account}: ${bucketTexts[Warning]}\n`,
  );
  return `These buckets changed after the backup. Ask their owners to review them and to set them up again:\n${lines.join('')}\n`;
}

function unreplayedWarning(changes: Restored['unreplayed']): string {
  if (changes.length === 0) return '';
  const lines = changes.map(
    ({ Account, Event, Resource, Calls }) =>
      `- ${Event} on ${printable(Resource)} by account ${Account}${Calls > 1 ? ` (${Calls} calls)` : ''}\n`,
  );
  return (
    'These later changes are NOT replayed, so any access that they took away is allowed again.\n' +
    `Repeat them before clients can reach the server (details: lockholm audit tail --json --event NAME):\n${lines.join('')}\n`
  );
}
