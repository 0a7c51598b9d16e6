/**
 * `lockholm backup prune`: takes a new snapshot, and erases all earlier recovery points of the repository.
 */

import { repeat } from '@lockholm/base/scheduling/repeat';
import { isBucketUrl } from '@lockholm/platform/bucket/settings';
import type { Command } from 'commander';
import { withRequestOptions, writeRequest } from '../../client/approval-request.ts';
import { callOperator } from '../../client/operator-client.ts';
import { addServerOptions } from '../../program/program.ts';
import { confirm } from '../../terminal/confirm.ts';
import { Failure } from '../../terminal/failure.ts';
import { print, printJson } from '../../terminal/output.ts';
import { progressLine } from '../../terminal/progress.ts';

/**
 * Returns the lines that describe what pruning erases. Rejects with Failure if the server has no repository.
 */
async function effectsOf(data: string, allowsIncomplete: boolean): Promise<readonly string[]> {
  const { Repository, Drill, Abandoned } = (await callOperator(data, 'GetStatus', {})).Backup;
  if (Repository === undefined || Drill) throw new Failure('This server writes to no repository.');
  const { Backups } = await callOperator(data, 'ListBackups', {});
  const record = Backups.findLast(
    ({ Path, Status, Kind }) => Path === Repository && Status === 'Complete' && Kind === 'repository',
  );
  const isInBucket = isBucketUrl(Repository);
  // Show no period for a bucket, whose record keeps the time of its first recovery point even after pruning.
  const period = record === undefined || isInBucket ? '' : `, from ${record.Created} until now`;
  return [
    `This takes a new snapshot, and erases all earlier recovery points in ${Repository}${period}, for all accounts.`,
    'Keys and objects that were deleted or overwritten before now can then not be restored from it.',
    allowsIncomplete
      ? 'It does so even if the snapshot lacks content. The last good copy of a damaged key or object is then lost.'
      : 'If old and new content do not fit together, the old goes first, and no recovery point is complete until this ends.',
    ...Abandoned.map(
      ({ BackupId }) =>
        `An abandoned history stays. To erase that too: lockholm backup delete ${BackupId} --yes`,
    ),
    ...(isInBucket ? ['A bucket with versioning or a lock keeps the erased files as earlier versions.'] : []),
  ];
}

export function registerPrune(backup: Command): void {
  const command = backup
    .command('prune')
    .summary('Erase all earlier recovery points')
    .description(
      'Erase all earlier recovery points. This takes a new snapshot first. Keys and objects that exist only in the earlier recovery points are permanently erased.',
    )
    .requiredOption('--now', 'prune now, instead of waiting for backup-days to pass')
    .option('--yes', 'do not ask for confirmation')
    .option(
      '--allow-incomplete',
      'erase the last complete recovery point even if the new snapshot is incomplete',
    );
  addServerOptions(withRequestOptions(command)).action(async ({ data, json, ...options }) => {
    const input = options.allowIncomplete ? { AllowIncomplete: true } : {};
    // With `--request`, only write a request for multi-party approval.
    if (await writeRequest(data, 'PruneBackup', input, options)) return;
    await confirm(await effectsOf(data, options.allowIncomplete === true), 'Erase them?', options.yes);
    const line = progressLine();
    const began = Date.now();
    const show = () =>
      line.show(`taking a snapshot and pruning: ${Math.round((Date.now() - began) / 1000)} s`);
    const stopShowing = repeat(1000, show, { keepsAlive: true });
    const pruned = await callOperator(data, 'PruneBackup', input).finally(() => {
      stopShowing();
      line.end();
    });
    if (json) printJson(pruned);
    else print(`The repository now begins at ${pruned.OldestPoint}.`);
  });
}
