import { setTimeout as wait } from 'node:timers/promises';
import type { Command } from 'commander';
import type { StorageCheckDescription } from '../../server/services/s3/operator/storage-check.ts';
import { EXIT_FAILURE, Failure } from '../failure.ts';
import { callOperator, OperatorFailure } from '../operator-client.ts';
import { print, printJson, printLines, printNotice } from '../output.ts';
import { addServerOptions } from '../program.ts';
import { percent, progressLine, readableSize } from '../progress.ts';

const POLL_MS = 500;

export function registerCheck(storage: Command): void {
  const command = storage.command('check').description('check the objects that are stored in S3 for damage');
  addServerOptions(command).action(async ({ data, json }) => {
    await callOperator(data, 'StartStorageCheck', {}).catch((error: unknown) => {
      if (!(error instanceof OperatorFailure && error.code === 'CheckInProgressException')) throw error;
      printNotice('A check is already running; showing its progress.');
    });
    const found = await waitForCheck(data);
    if (json) printJson(found);
    else show(found);
    if (found.Failure !== undefined)
      throw new Failure(`The check ended early: ${found.Failure}. See the server’s output for details.`);
    if (found.Damaged > 0) process.exitCode = EXIT_FAILURE;
  });
}

async function waitForCheck(data: string): Promise<StorageCheckDescription> {
  const line = progressLine();
  try {
    for (;;) {
      const found = await callOperator(data, 'DescribeStorageCheck', {});
      if (found.Ended !== undefined) return found;
      const { Done, Total } = found;
      line.show(
        `${percent(Done.Bytes, Total.Bytes)}: ${Done.Objects} of ${Total.Objects} objects, ${readableSize(Done.Bytes)}`,
      );
      await wait(POLL_MS);
    }
  } finally {
    line.end();
  }
}

function show({ Done, Damaged, Problems, Failure: failure }: StorageCheckDescription): void {
  print(
    `${Done.Objects} objects were checked (${readableSize(Done.Bytes)}). Parts of incomplete uploads are not checked.`,
  );
  if (Damaged === 0) {
    if (failure === undefined) print('No damage was found.');
    return;
  }
  print(`${Damaged} are damaged. Copy them from a restored backup (docs/operate/backup.md), or delete them:`);
  printLines(Problems.map((problem) => `  ${problem.Object}: ${problem.What}`));
  if (Problems.length < Damaged) print(`  and ${Damaged - Problems.length} more`);
}
