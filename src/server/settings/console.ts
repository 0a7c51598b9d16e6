/**
 * Defines the settings of the web console, one `row` each. In a row, `ifOutdated` rates the effect of
 * restoring the server with an old value, and `isShared` is set if all nodes must use the same value.
 */

import { isIP } from 'node:net';
import { isLoopback } from '../../base/net/loopback.ts';
import { listenAddress, type Parser } from './parsers.ts';
import { NotAllowed } from './problems.ts';
import { row, type SettingRow } from './row.ts';
import type { Settings } from './values.ts';

export const CONSOLE_ADDRESS = { host: '127.0.0.1', port: 4567 } as const;

/**
 * Parses the console's URL. Browsers offer the cryptography that signs requests only on HTTPS and on
 * loopback.
 */
const secureOrigin: Parser<string | null> = (raw) => {
  if (raw === '') return null;
  const url = URL.parse(String(raw));
  const isLocal = url?.protocol === 'http:' && isLoopback(url.hostname.replace(/^\[|\]$/g, ''));
  if (url !== null && url.href === `${url.origin}/` && (url.protocol === 'https:' || isLocal))
    return url.origin;
  throw new NotAllowed(
    'an address without a path, such as https://console.example.com or http://localhost:4567',
  );
};

export const consoleRows: readonly SettingRow[] = [
  row('consoleListen', {
    takes: '<host:port|off>',
    description: 'the listen address of the web console; any address other than loopback requires TLS',
    default: '',
    defaultText: '127.0.0.1:4567; off if --listen has port 0',
    parse: (raw, folder) => (raw === '' ? null : raw === 'off' ? raw : listenAddress(raw, folder)),
    needsApproval: false,
    isShared: false,
    ifOutdated: 'unsafe',
  }),
  row('consoleUrl', {
    takes: '<url>',
    description: 'the URL at which browsers reach the console, used in sign-in links',
    default: '',
    defaultText: 'derived from --console-listen',
    parse: secureOrigin,
    // The page at this address receives the sign-in links of all tenants.
    needsApproval: true,
    isShared: false,
    ifOutdated: 'unsafe',
  }),
];

/**
 * Returns the host of the API's listener or the console's, preferring a host that is not loopback. Both
 * listeners carry objects and secrets.
 */
export const widestHost = ({ listen, consoleListen }: Pick<Settings, 'listen' | 'consoleListen'>): string =>
  isLoopback(listen.host) && consoleListen !== null && consoleListen !== 'off'
    ? consoleListen.host
    : listen.host;

/** Returns what is wrong with the combination of the console's settings. */
export function consoleProblems(settings: Settings): readonly string[] {
  const { consoleListen: address } = settings;
  const isRemote = address !== null && address !== 'off' && !isLoopback(address.host);
  const hasTls = settings.tls === 'auto' || settings.tlsCert !== null;
  return [
    isRemote &&
      !hasTls &&
      settings.consoleUrl === null &&
      'console-listen: beyond loopback the console needs TLS: set tls-cert and tls-key, or tls auto. ' +
        'Behind a TLS proxy or a forwarded port, set console-url to the address that browsers use',
    // A host name also needs console-url. Sign-in links would otherwise use that name, which may resolve to
    // another machine, and only console-url is subject to multi-party approval.
    isRemote &&
      isIP(address.host) === 0 &&
      settings.consoleUrl === null &&
      'console-listen: with a host name, also set console-url to the address that browsers use',
  ].filter((problem) => problem !== false);
}
