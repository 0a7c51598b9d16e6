/**
 * Defines the settings for external key stores (XKS) in both directions: the listener on which AWS KMS calls
 * this server, and the external key stores that this server may call.
 *
 * Each `row` is one setting. `ifOutdated` states the effect of restoring the server with an old value.
 */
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
    'a file that lists the private addresses, ports and CAs that external key stores may use; see docs/kms/external-key-stores.md',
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
    description: 'the listen address for XKS proxy requests from AWS KMS; nothing else is served there',
    parse: (raw, folder) => (raw === '' ? null : listenAddress(raw, folder)),
    needsApproval: false,
    isShared: false,
    ifOutdated: 'unsafe',
  }),
  row('xksUrl', {
    takes: '<url>',
    description: 'the URL at which AWS KMS reaches the XKS listener',
    default: '',
    defaultText: 'derived from --xks-listen',
    parse: httpsOrigin,
    // A change needs multi-party approval, because tenants point AWS KMS at this address.
    needsApproval: true,
    isShared: false,
    ifOutdated: 'unsafe',
  }),
  row('xksTlsCert', {
    ...file,
    description:
      'the TLS certificate and chain of the XKS listener (PEM); it is reloaded when the file changes',
    defaultText: 'the same as for the API',
    needsApproval: false,
    isShared: false,
    ifOutdated: 'unsafe',
  }),
  row('xksTlsKey', {
    ...file,
    description: 'the private key of the XKS listener’s certificate (PEM)',
    needsApproval: false,
    isShared: false,
    ifOutdated: 'unsafe',
  }),
  row('xksClientCa', {
    ...file,
    description: 'require XKS clients to present a certificate from one of these CAs (PEM)',
    needsApproval: false,
    isShared: false,
    ifOutdated: 'unsafe',
  }),
  row('xksClientName', {
    ...none,
    takes: '<name>',
    description: 'the name that the XKS client certificate must contain',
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
