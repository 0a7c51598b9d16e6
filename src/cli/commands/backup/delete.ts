/** `lockholm backup delete`: deletes the files of a backup, or records that they no longer exist. */
import type { Command } from 'commander';
import { withRequestOptions, writeRequest } from '../../client/approval-request.ts';
import { callOperator } from '../../client/operator-client.ts';
import { addServerOptions } from '../../program/program.ts';
import { EXIT_USAGE, Failure } from '../../terminal/failure.ts';
import { print, printJson } from '../../terminal/output.ts';

export function registerDelete(backup: Command): void {
  const command = backup
    .command('delete')
    .argument('<backup>', 'the backup ID, as shown by `lockholm backup list`')
    .summary('Delete the files of a backup')
    .description('Delete the files of a backup. The server keeps a record of the backup.')
    .option('--yes', 'confirm the deletion')
    .option('--gone', 'delete nothing, but record that no copy of the backup exists anywhere');
  addServerOptions(withRequestOptions(command)).action(async (id, { data, json, yes, gone, ...options }) => {
    const input = { BackupId: id, ...(gone === true && { Gone: true }) };
    // With `--request`, only write a request for multi-party approval.
    if (await writeRequest(data, 'DeleteBackup', input, options)) return;
    if (yes !== true && gone !== true)
      throw new Failure(
        'Data that exists only in this backup will be lost. To remove its files: --yes. If it is gone already: --gone',
        EXIT_USAGE,
      );
    const deleted = await callOperator(data, 'DeleteBackup', input);
    if (json) printJson(deleted);
    else if (gone === true) print(`Backup ${id} is recorded as gone.`);
    else if (deleted.Kind === 'abandoned')
      print(
        `The repository no longer keeps ${id}. If its recovery points are within the retention period, they stay until they expire.\n` +
          'To erase them now, with all other earlier points: lockholm backup prune --now',
      );
    else print(`Backup ${id} was removed from ${deleted.Path}.`);
  });
}
