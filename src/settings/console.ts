/** Checks and combines the settings of the web console, which rows/console.ts declares. */
import { isIP } from 'node:net';
import { isLoopback } from '@lockholm/base/net/loopback';
import type { Settings } from './table.ts';

export const CONSOLE_ADDRESS = { host: '127.0.0.1', port: 4567 } as const;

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
