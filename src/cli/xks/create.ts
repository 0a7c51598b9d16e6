import type { Command } from 'commander';
import * as xks from '../../core/shapes/xks.ts';
import { ApiClient } from '../api-client.ts';
import { commandLine } from '../command-line.ts';
import { quoteForShell } from '../output.ts';
import { addTaskOptions, finishTask, ignoreError, type TaskOptions } from '../task.ts';
import { addFileOption, type FileOptions, issueCredential } from './credentials.ts';
import { addKeyOptions, createKeyCommand, exposeKey, type KeyOptions } from './keys.ts';
import { parseName } from './names.ts';

export function registerCreate(group: Command): void {
  const command = group
    .command('create')
    .argument('<name>', 'the name of the proxy, and of its first key', parseName)
    .description(
      'create a proxy with a key and a credential, and print the commands for AWS; may be repeated',
    );
  addTaskOptions(addFileOption(addKeyOptions(command))).action(
    async (Name: string, options: TaskOptions & KeyOptions & FileOptions) => {
      const api = await ApiClient.open(options);
      const { Proxy: found } =
        (await api.call(xks, 'DescribeProxy', { Name }).catch(ignoreError('NotFoundException'))) ??
        (await api.call(xks, 'CreateProxy', { Name }));
      const key = found.Keys[0] ?? (await exposeKey(api, found, Name, options));
      const file = found.Credentials.length > 0 ? undefined : await issueCredential(api, Name, options);
      const { Proxy: proxy } = await api.call(xks, 'DescribeProxy', { Name });
      const lines = [
        `The proxy ${Name} exposes ${key.KeyArn} as ${key.KeyName}.`,
        ...(proxy.UriEndpoint === undefined
          ? ['The server does not serve proxies yet. Its operator must set --xks-listen.']
          : []),
        ...(file === undefined
          ? [`It has a credential. For a new one, run: ${commandLine(options, 'xks', 'rotate', Name)}`]
          : instructions(proxy, key.KeyName, file)),
      ];
      const data = { Proxy: proxy, CredentialFile: file };
      await finishTask(options, { data, text: lines.join('\n'), subject: key.KeyArn });
    },
  );
}

function instructions({ Name, UriEndpoint }: xks.XksProxy, keyName: string, file: string): readonly string[] {
  // The pattern of XksProxyUriEndpoint in the KMS API.
  const isForAws = /^https:\/\/[a-z0-9.-]*[a-z]$/i.test(UriEndpoint ?? '');
  return [
    `Its path and secret are in ${file}, which AWS's console accepts as a proxy configuration file.`,
    ...(isForAws || UriEndpoint === undefined
      ? []
      : [
          `AWS cannot call ${UriEndpoint}: it needs HTTPS, a host name and port 443. The operator sets --xks-url.`,
        ]),
    '',
    'Run these with your AWS credentials, then delete the file:',
    `  store=$(aws kms create-custom-key-store --custom-key-store-name ${Name} --custom-key-store-type EXTERNAL_KEY_STORE \\`,
    `    --xks-proxy-connectivity PUBLIC_ENDPOINT --xks-proxy-uri-endpoint ${quoteForShell(UriEndpoint ?? 'https://HOST')} \\`,
    `    --cli-input-json ${quoteForShell(`file://${file}`)} --query CustomKeyStoreId --output text)`,
    '  aws kms connect-custom-key-store --custom-key-store-id "$store"',
    'When aws kms describe-custom-key-stores shows CONNECTED:',
    `  ${createKeyCommand(keyName)}`,
  ];
}
