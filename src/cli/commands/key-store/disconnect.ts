/** `lockholm key-store disconnect`: disconnects a custom key store, so that KMS cannot use its keys. */

import type { Command } from 'commander';
import { ApiClient } from '../../client/api-client.ts';
import { commandLine } from '../../client/command-line.ts';
import { abandonTask, addTaskOptions } from '../../client/task.ts';
import { finishTask } from '../custody/task-result.ts';
import { disconnectExternal, findExternalStore, printStore } from './external.ts';
import { disconnectStore, requireStore, storeResult } from './store.ts';

const KEEPS_CREDENTIAL =
  'KMS refuses to use its keys, but keeps the credential. To lock out the operator too, disable the keys or the credential at the proxy.';

/**
 * Registers the command. The command takes no lock and needs no secret, so that nothing delays it in an
 * emergency.
 */
export function registerDisconnect(keyStore: Command): void {
  const command = keyStore
    .command('disconnect')
    .argument('<name>', 'the name of the key store')
    .summary('Disconnect a key store, so that KMS cannot use its keys')
    .description(
      'Disconnect a key store, so that KMS cannot use its keys. Data encrypted under those keys is unreadable until you connect the key store again.',
    );
  addTaskOptions(command).action(async (name, options) => {
    const api = await ApiClient.open(options);
    const external = await findExternalStore(api, name);
    if (external !== undefined)
      return printStore(options, await disconnectExternal(api, external), KEEPS_CREDENTIAL);
    // Cancel an interrupted `key-store create`, because rerunning that would connect the store. Ignore
    // errors, so that an unusable home folder cannot prevent the disconnection.
    await abandonTask(api, `the key store ${name}`).catch(() => undefined);
    const store = await disconnectStore(api, await requireStore(api, name));
    const next = `KMS cannot use its keys. To connect it again:\n  ${commandLine(options, 'key-store', 'connect', name)}`;
    await finishTask(options, storeResult(store, next));
  });
}
