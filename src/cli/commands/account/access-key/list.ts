import type { Command } from 'commander';
import { callOperator } from '../../../client/operator-client.ts';
import { addServerOptions } from '../../../program/program.ts';
import { printJson, printTable } from '../../../terminal/output.ts';

/** Registers `lockholm account access-key list`. */
export function registerList(accessKey: Command): void {
  const command = accessKey
    .command('list')
    .description('List access keys, without their secrets')
    .option('--account <account>', 'list only the keys of this account');
  addServerOptions(command).action(async ({ data, json, account }) => {
    const listed = await callOperator(data, 'ListAccessKeys', { AccountId: account });
    if (json) {
      printJson(listed);
      return;
    }
    const rows = listed.AccessKeys.map((key) => [
      key.AccessKeyId,
      key.AccountId,
      key.Status,
      key.Created,
      key.Name ?? '-',
    ]);
    printTable(['ACCESS KEY', 'ACCOUNT', 'STATUS', 'CREATED', 'NAME'], rows);
  });
}
