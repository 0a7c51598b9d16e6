import type { Command } from 'commander';
import { callOperator } from '../../../client/operator-client.ts';
import { addServerOptions } from '../../../program/program.ts';
import { confirm } from '../../../terminal/confirm.ts';
import { print, printJson } from '../../../terminal/output.ts';

const EFFECTS = [
  'Listings with this access key may be incomplete, and it may get NoSuchKey for objects that exist.',
  'A client that mirrors a bucket with this key, such as `aws s3 sync --delete`, would delete its own intact copies.',
  'Use a key that no other client has, and copy into a new folder or bucket.',
];

/** Registers `lockholm admin storage allow-incomplete-listings`. */
export function registerAllowIncompleteListings(storage: Command): void {
  const command = storage
    .command('allow-incomplete-listings')
    .summary('Let one access key list the objects that a corrupt database still finds')
    .description(
      'Let one access key list the objects that a corrupt database still finds, so that you can copy them out. ' +
        'Its listings may omit objects without an error. The exception ends when you name another key, or when the server restarts.',
    )
    .argument('<access-key-id>', 'an access key that only the copying client uses')
    .option('--yes', 'do not ask for confirmation');
  addServerOptions(command).action(async (AccessKeyId, { data, json, yes }) => {
    await confirm(EFFECTS, 'Allow incomplete listings?', yes);
    await callOperator(data, 'AllowIncompleteListings', { AccessKeyId });
    if (json) printJson({ AccessKeyId });
    else print(`Only the access key ${AccessKeyId} gets incomplete listings, until the server restarts.`);
  });
}
