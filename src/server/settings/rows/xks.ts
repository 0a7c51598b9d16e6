/**
 * Declares the settings for external key stores (XKS) in both directions: the listener on which AWS KMS calls
 * this server, and the external key stores that this server may call.
 */
import { hasMore } from '../outdated.ts';
import { httpsOrigin, listenAddress, optional, type Parser } from '../parsers.ts';
import { NotAllowed } from '../problems.ts';
import { file, setting, withPaths } from '../row.ts';
import { xksAllowList } from '../xks-allow-list.ts';
import { TLS_KEY } from './tls.ts';

const hostName: Parser<string | null> = (raw) => {
  if (typeof raw === 'string' && /^[\w.-]*$/.test(raw)) return raw || null;
  throw new NotAllowed('a name such as cks.kms.eu-central-1.amazonaws.com');
};

const none = { default: '', defaultText: 'none' };

export const xksAllowListRows = {
  xksAllowList: withPaths({
    takes: '<file>',
    description:
      'a file that lists the private addresses, ports and CAs that external key stores may use; see docs/kms/external-key-stores.md',
    default: '',
    defaultText: 'public addresses only',
    parse: xksAllowList,
    // Only the supervisor reads the file.
    access: 'none',
    monitored: 'none',
    secret: 'public',
    recoveryFiles: 'none',
    reloads: true,
    needsApproval: false,
    isShared: true,
    ifOutdated: { unsafeIf: hasMore },
  }),
};

export const xksRows = {
  xksListen: setting({
    ...none,
    takes: '<host:port>',
    description: 'the listen address for XKS proxy requests from AWS KMS; nothing else is served there',
    parse: optional(listenAddress),
    needsApproval: false,
    isShared: false,
    ifOutdated: 'unsafe',
  }),
  xksUrl: setting({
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
  xksTlsCert: file({
    description:
      'the TLS certificate and chain of the XKS listener (PEM); it is reloaded when the file changes',
    defaultText: 'the same as for the API',
    access: 'read',
    secret: 'public',
    isInRecoveryFolder: true,
    needsApproval: false,
    isShared: false,
    ifOutdated: 'unsafe',
  }),
  xksTlsKey: file({
    description: 'the private key of the XKS listener’s certificate (PEM)',
    access: 'read',
    secret: TLS_KEY,
    isInRecoveryFolder: true,
    needsApproval: false,
    isShared: false,
    ifOutdated: 'unsafe',
  }),
  xksClientCa: file({
    description: 'require XKS clients to present a certificate from one of these CAs (PEM)',
    access: 'read',
    secret: 'public',
    isInRecoveryFolder: true,
    needsApproval: false,
    isShared: false,
    ifOutdated: 'unsafe',
  }),
  xksClientName: setting({
    ...none,
    takes: '<name>',
    description: 'the name that the XKS client certificate must contain',
    parse: hostName,
    needsApproval: false,
    isShared: false,
    ifOutdated: 'unsafe',
  }),
};
