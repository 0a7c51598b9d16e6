/** `lockholm account list`: lists the server's accounts. */
import type { Command } from 'commander';
import { callOperator } from '../../client/operator-client.ts';
import { addServerOptions } from '../../program/program.ts';
import { printJson, printTable } from '../../terminal/output.ts';

export function registerList(account: Command): void {
  const command = account.command('list').description('List all accounts');
  addServerOptions(command).action(async ({ data, json }) => {
    const listed = await callOperator(data, 'ListAccounts', {});
    const hasSuspended = listed.Accounts.some((a) => a.SuspendedSince !== undefined);
    if (json) printJson(listed);
    else
      printTable(
        ['ACCOUNT', 'CREATED', 'NAME', ...(hasSuspended ? ['SUSPENDED'] : [])],
        listed.Accounts.map((a) => [
          a.AccountId,
          a.Created,
          a.Name,
          ...(hasSuspended ? [a.SuspendedSince ?? '-'] : []),
        ]),
      );
  });
}
