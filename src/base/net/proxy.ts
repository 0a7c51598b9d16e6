import type { ProxyEnv } from 'node:http';

/**
 * Returns the proxy variables in the form that Node's agents take. As in the `aws` command, lower-case names
 * win, and an address without a scheme means HTTP.
 */
export function proxySettings(env: NodeJS.ProcessEnv): ProxyEnv {
  const read = (name: string) => env[name.toLowerCase()] ?? env[name] ?? '';
  const withScheme = (address: string) =>
    !address || address.includes('://') ? address : `http://${address}`;
  return {
    HTTP_PROXY: withScheme(read('HTTP_PROXY')),
    HTTPS_PROXY: withScheme(read('HTTPS_PROXY')),
    NO_PROXY: read('NO_PROXY'),
  };
}
