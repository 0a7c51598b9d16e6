import type { Command } from 'commander';
import { type RequestOptions, withRequestOptions, writeRequest } from '../custodians/request.ts';
import { callOperator } from '../operator-client.ts';
import { print, printJson, quoteForShell } from '../output.ts';
import { addServerOptions } from '../program.ts';

interface Options extends RequestOptions {
  readonly data: string;
  readonly json?: boolean;
  readonly upToDate?: boolean;
}

export function registerPromote(backup: Command): void {
  const command = backup
    .command('promote')
    .description('make a restored server the real one: it starts its HSMs and writes to its repository')
    .option(
      '--up-to-date',
      'declare that the old server stopped within a minute of the restored time, and resume all accounts',
    );
  addServerOptions(withRequestOptions(command)).action(
    async ({ data, json, upToDate = false, ...options }: Options) => {
      if (await writeRequest(data, 'PromoteServer', { UpToDate: upToDate }, options)) return;
      const promoted = await callOperator(data, 'PromoteServer', { UpToDate: upToDate });
      if (json) return printJson(promoted);
      print(`This server continues from ${promoted.RestoredTo}.`);
      print(
        promoted.SuspendedAccounts.length === 0
          ? 'All accounts are resumed.'
          : 'Review and resume each account:',
      );
      for (const id of promoted.SuspendedAccounts)
        print(`  lockholm account resume ${id} --data ${quoteForShell(data)}`);
    },
  );
}
