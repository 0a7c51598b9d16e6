/** `lockholm backup create`: has the running server write an on-demand backup, and waits for the result. */
import { resolve } from 'node:path';
import { setTimeout as wait } from 'node:timers/promises';
import type { BackupDescription } from '@lockholm/backup';
import type { Command } from 'commander';
import { callOperator } from '../../client/operator-client.ts';
import { addServerOptions } from '../../program/program.ts';
import { EXIT_INCOMPLETE, Failure } from '../../terminal/failure.ts';
import { print, printJson, printNotice, quoteForShell } from '../../terminal/output.ts';
import { parsePath } from '../../terminal/path-argument.ts';
import { progressLine } from '../../terminal/progress.ts';

const POLL_MS = 250;
const POLL_MOST_MS = 5_000;

export function registerCreate(backup: Command): void {
  const command = backup
    .command('create')
    .argument(
      '<folder>',
      'the folder to create, or an existing folder to create it in; it must be inside the folder set by on-demand-backups',
      parsePath,
    )
    .summary('Create an on-demand backup of a running server')
    .description(
      'Create an on-demand backup of a running server. The backup contains everything except the seal and the credentials file.',
    )
    .option('--no-wait', 'return immediately; `lockholm backup list` shows the progress')
    .addHelpText(
      'after',
      '\nExit codes: 0 the backup is complete; 1 no backup was created; 2 invalid arguments; 3 the backup\n' +
        'can be restored, but may be incomplete (standard error lists what is missing).',
    );
  addServerOptions(command).action(async (folder, { data, json, wait: waits }) => {
    const begun = await callOperator(data, 'CreateBackup', { Path: resolve(folder) });
    if (!waits) return show(begun, json, `Backup ${begun.BackupId} is being written to ${begun.Path}.`);
    const done = await waitForBackup(data, begun.BackupId);
    if (done.Status === 'Failed')
      throw new Failure(`Backup ${done.BackupId} failed: ${done.Failure ?? 'the server log says why'}`);
    const lines = [
      `Backup ${done.BackupId} is in ${done.Path}.`,
      'The seal is not in it, and without the seal the backup is useless: keep a copy of the seal elsewhere.',
      `To check it: lockholm backup verify ${quoteForShell(done.Path)}`,
    ];
    show(done, json, lines.join('\n'));
    for (const line of done.Losses) printNotice(line);
    if (done.Losses.length > 0) process.exitCode = EXIT_INCOMPLETE;
    await nameRemoteClusters(data);
  });
}

/**
 * Warns that the backup lacks the keys of HSMs on other machines. The backup already exists, so the command
 * does not fail if the server is unreachable.
 */
async function nameRemoteClusters(data: string): Promise<void> {
  const status = await callOperator(data, 'GetStatus', {}).catch(() => undefined);
  const remote = status?.HsmClusters.filter(({ Elsewhere }) => Elsewhere).map(({ ClusterId }) => ClusterId);
  if (remote?.length === 0) return;
  printNotice(
    `An on-demand backup has no keys of HSMs on other machines${remote ? `: ${remote.join(', ')}` : ''}.`,
  );
}

async function waitForBackup(data: string, id: string): Promise<BackupDescription> {
  const line = progressLine();
  try {
    for (let pause = POLL_MS; ; pause = Math.min(pause * 1.5, POLL_MOST_MS)) {
      const found = await callOperator(data, 'DescribeBackup', { BackupId: id });
      if (found.Status !== 'Running') return found;
      line.show(`${found.FilesCopied ?? 0} files copied`);
      await wait(pause);
    }
  } finally {
    line.end();
  }
}

function show(value: object, json: boolean | undefined, text: string): void {
  if (json) printJson(value);
  else print(text);
}
