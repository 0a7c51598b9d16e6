import type { Command } from 'commander';
import { type RequestOptions, withRequestOptions, writeRequest } from '../custodians/request.ts';
import { EXIT_USAGE, Failure } from '../failure.ts';
import { callOperator } from '../operator-client.ts';
import { print, printJson } from '../output.ts';
import { addServerOptions } from '../program.ts';

interface Options extends RequestOptions {
  readonly data: string;
  readonly json?: boolean;
  readonly yes?: boolean;
}

export function registerNewLog(audit: Command): void {
  const command = audit
    .command('new-log')
    .description('accept a journal that contradicts its checkpoints, and begin a new log from it')
    .option('--yes', 'you have found the cause, and kept a copy of the data as evidence');
  addServerOptions(withRequestOptions(command)).action(async ({ data, json, yes, ...options }: Options) => {
    if (await writeRequest(data, 'BeginNewLog', {}, options)) return;
    if (!yes)
      throw new Failure(
        'This ends the log. Tenants’ checks and custody reports will warn of it, open requests for approval become void, and ' +
          'witnesses need the new key.\nRun lockholm audit verify first. To continue: lockholm audit new-log --yes',
        EXIT_USAGE,
      );
    await callOperator(data, 'BeginNewLog', {});
    if (json) return printJson({});
    print('A new log has begun. Give its key to the witnesses: lockholm audit checkpoint');
    print('Tell the tenants why: their checks fail until they run them with --accept-loss.');
    print('If the data was put back, revoked access works again, so have them repeat their revocations.');
    print('If HSMs run on other machines, restart their hosts and all nodes, as after a restore.');
  });
}
