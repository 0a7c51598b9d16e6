/** The settings of the listener for XKS proxies, and of the external key stores that the server calls. */
import { isLoopback } from '../../base/net/loopback.ts';
import { hasMore, unsafeIf } from './outdated.ts';
import { httpsOrigin, listenAddress, optionalPath, type Parser } from './parsers.ts';
import { NotAllowed } from './problems.ts';
import { row, type SettingRow } from './row.ts';
import type { Settings } from './values.ts';
import { xksAllowList } from './xks-allow-list.ts';

const hostName: Parser<string | null> = (raw) => {
  if (typeof raw === 'string' && /^[\w.-]*$/.test(raw)) return raw || null;
  throw new NotAllowed('a name such as cks.kms.eu-central-1.amazonaws.com');
};

const none = { default: '', defaultText: 'none' };
const file = { ...none, takes: '<file>', parse: optionalPath };

export const xksAllowListRow = row('xksAllowList', {
  takes: '<file>',
  description:
    'the private addresses, ports and CAs that external key stores may use: docs/kms/external-key-stores.md',
  default: '',
  defaultText: 'public addresses only',
  parse: xksAllowList,
  reloads: true,
  needsApproval: false,
  isShared: true,
  ifOutdated: unsafeIf(hasMore),
});

export const xksRows: readonly SettingRow[] = [
  row('xksListen', {
    ...none,
    takes: '<host:port>',
    description: 'where AWS KMS calls the XKS proxies; nothing else is served there',
    parse: (raw, folder) => (raw === '' ? null : listenAddress(raw, folder)),
    needsApproval: false,
    isShared: false,
    ifOutdated: 'unsafe',
  }),
  row('xksUrl', {
    takes: '<url>',
    description: 'the address at which AWS KMS reaches that listener',
    default: '',
    defaultText: 'that of --xks-listen',
    parse: httpsOrigin,
    // Tenants send their provider to this address.
    needsApproval: true,
    isShared: false,
    ifOutdated: 'unsafe',
  }),
  row('xksTlsCert', {
    ...file,
    description: 'its certificate and chain, PEM; read again when it changes',
    defaultText: 'that of the API',
    needsApproval: false,
    isShared: false,
    ifOutdated: 'unsafe',
  }),
  row('xksTlsKey', {
    ...file,
    description: 'the private key of that certificate, PEM',
    needsApproval: false,
    isShared: false,
    ifOutdated: 'unsafe',
  }),
  row('xksClientCa', {
    ...file,
    description: 'require a client certificate from one of these authorities, PEM',
    needsApproval: false,
    isShared: false,
    ifOutdated: 'unsafe',
  }),
  row('xksClientName', {
    ...none,
    takes: '<name>',
    description: 'the name that the client certificate must have',
    parse: hostName,
    needsApproval: false,
    isShared: false,
    ifOutdated: 'unsafe',
  }),
];

/** Returns what is wrong with the combination of these settings. */
export function xksProblems(settings: Settings): readonly string[] {
  const { xksListen, xksTlsCert, xksTlsKey, xksClientCa, xksClientName } = settings;
  const hasTls = xksTlsCert !== null || settings.tls === 'auto' || settings.tlsCert !== null;
  const needsTls = xksListen !== null && (!isLoopback(xksListen.host) || xksClientCa !== null);
  return [
    (xksTlsCert === null) !== (xksTlsKey === null) && 'xks-tls-cert and xks-tls-key must be set together',
    (xksClientCa === null) !== (xksClientName === null) &&
      'xks-client-ca and xks-client-name must be set together',
    needsTls &&
      !hasTls &&
      'xks-listen: beyond loopback, and for client certificates, it needs TLS: set xks-tls-cert and xks-tls-key',
  ].filter((problem) => problem !== false);
}
