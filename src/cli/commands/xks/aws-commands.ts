/**
 * Builds the `aws kms` commands with which the user connects AWS KMS to an external key store (XKS) proxy on
 * this server. Each group of lines works in a new shell.
 */
import type { XksProxy } from '@lockholm/base/aws/shapes/xks';
import { quoteForShell } from '../../terminal/output.ts';

const fromFile = (file: string): string => `--cli-input-json ${quoteForShell(`file://${file}`)}`;

/**
 * Returns the command that looks up the ID of the key store on AWS. `createStoreCommands` names the store
 * after the proxy.
 */
const findStore = (name: string): string =>
  `  store=$(aws kms describe-custom-key-stores --custom-key-store-name ${quoteForShell(name)} --query 'CustomKeyStores[0].CustomKeyStoreId' --output text)`;

const createKeyInStore = (keyName: string): string =>
  `  aws kms create-key --origin EXTERNAL_KEY_STORE --custom-key-store-id "$store" --xks-key-id ${quoteForShell(keyName)}`;

export const createKeyCommands = (proxyName: string, keyName: string): readonly string[] => [
  findStore(proxyName),
  createKeyInStore(keyName),
];

export const updateStoreCommands = (proxyName: string, file: string): readonly string[] => [
  findStore(proxyName),
  `  aws kms update-custom-key-store --custom-key-store-id "$store" ${fromFile(file)}`,
];

export function createStoreCommands(
  { Name, UriEndpoint }: XksProxy,
  keyName: string,
  file: string,
): readonly string[] {
  const { endpoint, warning } = endpointForKms(UriEndpoint);
  return [
    ...(warning === undefined ? [] : [warning]),
    '',
    'Version 1 of aws would download the endpoint. With that version, first run:',
    '  aws configure set cli_follow_urlparam false',
    'Run these with your AWS credentials, then delete the file:',
    `  store=$(aws kms create-custom-key-store --custom-key-store-name ${quoteForShell(Name)} --custom-key-store-type EXTERNAL_KEY_STORE \\`,
    `    --xks-proxy-connectivity PUBLIC_ENDPOINT --xks-proxy-uri-endpoint ${endpoint} \\`,
    `    ${fromFile(file)} --query CustomKeyStoreId --output text)`,
    '  aws kms connect-custom-key-store --custom-key-store-id "$store"',
    'When aws kms describe-custom-key-stores shows CONNECTED:',
    createKeyInStore(keyName),
  ];
}

/** Converts the proxy's address to an XksProxyUriEndpoint, which may have only `https://` and a host name. */
function endpointForKms(address: string | undefined): { endpoint: string; warning?: string } {
  const placeholder = 'https://HOST';
  if (address === undefined) return { endpoint: placeholder };
  const [, endpoint, port = '443'] = /^(https:\/\/[a-z0-9.-]*[a-z])(?::(\d+))?$/i.exec(address) ?? [];
  if (endpoint === undefined)
    return {
      endpoint: placeholder,
      warning: `AWS cannot call ${address}: it needs HTTPS, a host name and port 443. The operator sets --xks-url.`,
    };
  if (port === '443') return { endpoint };
  return {
    endpoint,
    warning: `AWS calls only port 443, so forward that to port ${port}. A second Lockholm takes the port from its xks-allow-list.`,
  };
}
