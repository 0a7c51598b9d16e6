/**
 * `lockholm xks list`: lists the account's external key store (XKS) proxies, with their keys and credentials.
 */

import * as xks from '@lockholm/base/aws/shapes/xks';
import type { Command } from 'commander';
import { ApiClient } from '../../client/api-client.ts';
import { addTaskOptions } from '../../client/task.ts';
import { print, printFacts, printJson } from '../../terminal/output.ts';
import { usageText } from './keys.ts';

const credentialText = ({ AccessKeyId, LastUsedDate }: xks.ProxyCredential): string =>
  `${AccessKeyId}, ${LastUsedDate === undefined ? 'never used' : `last used ${new Date(LastUsedDate).toISOString()}`}`;

export function registerList(group: Command): void {
  const command = group.command('list').description('List your proxies with their keys and credentials');
  addTaskOptions(command).action(async (options) => {
    const api = await ApiClient.open(options);
    const { Proxies } = await api.call(xks, 'ListProxies', {});
    if (options.json) return printJson({ Proxies });
    if (Proxies.length === 0) return print(`There is no proxy in ${api.region}.`);
    for (const [index, { Name, UriEndpoint = '', UriPath, Keys, Credentials }] of Proxies.entries()) {
      if (index > 0) print('');
      printFacts([
        ['proxy', Name],
        ['address', UriEndpoint + UriPath],
        ...Keys.map((key) => ['key', `${key.KeyName}: ${key.KeyArn}, usage ${usageText(key)}`] as const),
        ...Credentials.map((credential) => ['credential', credentialText(credential)] as const),
      ]);
    }
  });
}
