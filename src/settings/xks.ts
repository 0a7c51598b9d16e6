/** Checks the settings of the listener for external key stores (XKS), which rows/xks.ts declares. */
import { isLoopback } from '@lockholm/base/net/loopback';
import type { Settings } from './table.ts';

/** Returns what is wrong with the combination of these settings. */
export function xksProblems(settings: Settings): readonly string[] {
  const { xksListen, xksTlsCert, xksTlsKey } = settings;
  const hasTls = xksTlsCert !== null || settings.tls === 'auto' || settings.tlsCert !== null;
  const needsTls = xksListen !== null && !isLoopback(xksListen.host);
  return [
    (xksTlsCert === null) !== (xksTlsKey === null) && 'xks-tls-cert and xks-tls-key must be set together',
    needsTls && !hasTls && 'xks-listen: beyond loopback, it needs TLS: set xks-tls-cert and xks-tls-key',
  ].filter((problem) => problem !== false);
}

/** Returns why the listener stays closed although `xks-listen` is set, or undefined if it does not. */
export function whyXksIsClosed({ xksListen, xksClientCa, xksClientName }: Settings): string | undefined {
  const names = [xksClientCa !== null && 'xks-client-ca', xksClientName !== null && 'xks-client-name'];
  const removed = names.filter((name) => name !== false).join(' and ');
  return xksListen === null || removed === '' ? undefined : `the configuration still has ${removed}`;
}

export const XKS_CLOSED_ADVICE =
  'Client certificates are no longer supported, and SigV4 authenticates every call of AWS KMS. ' +
  'Remove `xks-client-ca` and `xks-client-name` from the configuration file, the flags and the environment, and restart the server.';
