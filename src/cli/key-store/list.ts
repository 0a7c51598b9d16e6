import type { Command } from 'commander';
import { ApiClient } from '../api-client.ts';
import { print, printJson, printTable } from '../output.ts';
import { addTaskOptions, type TaskOptions } from '../task.ts';
import { listStores } from './store.ts';

export function registerList(keyStore: Command): void {
  const command = keyStore.command('list').description('list the key stores of your account and Region');
  addTaskOptions(command).action(async (options: TaskOptions) => {
    const api = await ApiClient.open(options);
    const stores = await listStores(api);
    if (options.json) return printJson({ CustomKeyStores: stores });
    if (stores.length === 0) return print(`There is no key store in ${api.region}.`);
    printTable(
      ['NAME', 'ID', 'CLUSTER OR PROXY', 'STATE', 'PROBLEM'],
      stores.map((store) =>
        [
          store.CustomKeyStoreName,
          store.CustomKeyStoreId,
          store.CloudHsmClusterId ?? store.XksProxyConfiguration?.UriEndpoint,
          store.ConnectionState,
          store.ConnectionErrorCode,
        ].map((cell) => cell ?? '-'),
      ),
    );
  });
}
