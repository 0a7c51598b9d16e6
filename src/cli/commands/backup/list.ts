/** `lockholm backup list`: prints the backups of which the server has a record. */

import type { BackupDescription } from '@lockholm/backup';
import type { Command } from 'commander';
import { callOperator } from '../../client/operator-client.ts';
import { addServerOptions } from '../../program/program.ts';
import { print, printJson, printTable, quoteForShell } from '../../terminal/output.ts';

export function registerList(backup: Command): void {
  const command = backup.command('list').description('List the server’s backups, oldest first');
  addServerOptions(command).action(async ({ data, json }) => {
    const listed = await callOperator(data, 'ListBackups', {});
    if (json) return printJson(listed);
    if (listed.Backups.length === 0)
      return print('No backup was made. To set one up, see docs/operations/backup-and-restore.md.');
    printTable(
      ['BACKUP', 'KIND', 'FROM', 'STATUS', 'DOMAIN KEYS', 'PATH'],
      listed.Backups.map((each) => [
        each.BackupId,
        each.Kind === 'snapshot' ? 'on-demand' : each.Kind,
        each.Created,
        isPlaceholder(each) ? 'May exist' : statusOf(each),
        each.DomainKeys.join(' '),
        each.Path,
      ]),
    );
    printIncomplete(listed.Backups);
    for (const { BackupId, Created } of listed.Backups.filter(isPlaceholder))
      print(
        `\nThis server was restored to ${Created}, and has no record of any on-demand backup or other repository that the old server wrote later.\n` +
          'If init --restore has changed the repository, the file "repositories" in the recovery folder lists them all.\n' +
          `If none is left: lockholm backup delete ${BackupId} --gone --data ${quoteForShell(data)}`,
      );
  });
}

/** Prints the content that is missing from the recovery points of each repository. */
export function printIncomplete(backups: readonly BackupDescription[]): void {
  for (const { Path, Losses } of backups.filter(({ Kind }) => Kind === 'repository'))
    for (const loss of Losses) print(`The backup in ${Path} is incomplete: ${loss}.`);
}

/**
 * Whether the record is a placeholder that a restore has added. It stands for any backups that the old server
 * made after the restored time.
 */
const isPlaceholder = ({ Kind, Status }: BackupDescription): boolean =>
  Kind === 'unknown' && Status === 'Complete';

function statusOf({ Kind, Status, Failure, FilesCopied, Losses }: BackupDescription): string {
  if (Failure !== undefined) return `Failed: ${Failure}`;
  if (Kind === 'repository' && Losses.length > 0) return 'Has incomplete recovery points';
  if (Status === 'Complete' && Losses.length > 0) return 'Complete, with losses';
  return FilesCopied === undefined ? Status : `${Status}, ${FilesCopied} files copied`;
}
