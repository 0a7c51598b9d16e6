import type { Command } from 'commander';
import { callOperator } from '../../../client/operator-client.ts';
import { addServerOptions } from '../../../program/program.ts';
import { print, printJson } from '../../../terminal/output.ts';

/** Registers `lockholm account access-key rename`. */
export function registerRename(accessKey: Command): void {
  const command = accessKey
    .command('rename')
    .summary('Rename an access key')
    .description('Rename an access key. The name appears in lists and in the output of `lockholm audit who`.')
    .argument('<access-key>', 'the access key ID (AKIA...)')
    .argument('<name>', 'the new name, such as the application that uses the key');
  addServerOptions(command).action(async (AccessKeyId, Name, { data, json }) => {
    const updated = await callOperator(data, 'UpdateAccessKey', { AccessKeyId, Name });
    if (json) printJson(updated);
    else print(`${updated.AccessKeyId} of account ${updated.AccountId} is named ${updated.Name}.`);
  });
}
