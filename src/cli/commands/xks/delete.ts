import * as xks from '@lockholm/base/aws/shapes/xks';
import type { Command } from 'commander';
import { ApiClient } from '../../client/api-client.ts';
import { addTaskOptions } from '../../client/task.ts';
import { print } from '../../terminal/output.ts';

/** Registers `lockholm xks delete`, which deletes an external key store (XKS) proxy. */
export function registerDelete(group: Command): void {
  const command = group
    .command('delete')
    .argument('<name>', 'the name of the proxy')
    .summary('Delete a proxy and its credentials')
    .description('Delete a proxy and its credentials. The proxy must have no keys.');
  addTaskOptions(command).action(async (Name, options) => {
    await (await ApiClient.open(options)).call(xks, 'DeleteProxy', { Name });
    if (!options.json) print(`The proxy ${Name} was deleted.`);
  });
}
