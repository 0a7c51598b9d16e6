import type { Command } from 'commander';
import { callOperator } from '../../../client/operator-client.ts';
import { addServerOptions } from '../../../program/program.ts';
import { print, printJson } from '../../../terminal/output.ts';

/** Registers `lockholm admin storage allow-incomplete-listings`. */
export function registerAllowIncompleteListings(storage: Command): void {
  const command = storage
    .command('allow-incomplete-listings')
    .summary('Let one access key list the objects that a corrupt database still finds')
    .description(
      'Let one access key list the objects that a corrupt database still finds, so that you can copy them out. ' +
        'Its listings may omit objects without an error. The exception ends when the server restarts.',
    )
    .argument('<access-key-id>', 'the access key of the client that copies the objects');
  addServerOptions(command).action(async (AccessKeyId, { data, json }) => {
    await callOperator(data, 'AllowIncompleteListings', { AccessKeyId });
    if (json) return printJson({ AccessKeyId });
    print(`Access key ${AccessKeyId} can list objects until the server restarts.`);
    print('Its listings may be incomplete, and it may get NoSuchKey for objects that exist.');
    print('Copy into a new folder or bucket, and do not use an option such as --delete.');
  });
}
