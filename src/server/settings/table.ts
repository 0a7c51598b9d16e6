/**
 * Every setting of the server, as rows of one table. The flags of `lockholm serve`, the environment variables
 * and the keys of the YAML file come from it. `npm run generate` writes docs/reference/configuration.md from
 * it.
 *
 * `needsApproval` marks a setting whose change needs multi-party approval, if the server has custodians.
 * `isShared` marks a setting that has one value for all nodes of a high-availability cluster. `ifOutdated`
 * says whether a restore with an old value fails, is unsafe, or is harmless. row.ts documents all fields.
 */

import { levels } from '../../base/log.ts';
import { backupRows } from './backup.ts';
import { consoleRows } from './console.ts';
import { declaredFacts } from './facts.ts';
import { hsmHostRows } from './hsm-hosts.ts';
import { issuerRows } from './issuer-files.ts';
import { keyHostRows } from './key-host.ts';
import { asRow, machinesRow } from './machines.ts';
import { objectRows } from './objects.ts';
import { isSooner, unsafeIf } from './outdated.ts';
import {
  devices,
  flag,
  hostNames,
  httpsOrigin,
  integer,
  listenAddress,
  loopbackNetwork,
  networks,
  oneOf,
  optionalPath,
  path,
  regions,
  size,
} from './parsers.ts';
import { proxyRows } from './proxy.ts';
import { formerRowOf } from './renamed.ts';
import { row, type SettingRow, type WrittenRow } from './row.ts';
import { sealRows } from './seal.ts';
import { signInRows } from './sign-in.ts';
import { storeRows } from './store.ts';
import { tlsRows } from './tls.ts';
import { volumeRows } from './volumes.ts';
import { witnessesRow } from './witnesses.ts';
import { xksAllowListRow, xksRows } from './xks.ts';

/** The value of `data` for a server whose data is removed when it stops. */
export const IN_MEMORY = ':memory:';

export const settingRows: readonly SettingRow[] = [
  row('data', {
    takes: '<folder>',
    description:
      'the data folder, created at the first start; :memory: uses a temporary folder that is removed at shutdown',
    default: './data',
    parse: (raw, folder) => (raw === IN_MEMORY ? IN_MEMORY : path(raw, folder)),
    needsApproval: false,
    isShared: false,
    ifOutdated: 'unsafe',
  }),
  asRow,
  ...storeRows,
  row('listen', {
    takes: '<host:port>',
    description:
      'the listen address of the API; use [v6]:port for IPv6, [::]:port for all IPv4 and IPv6 addresses, and port 0 for any free port',
    default: '127.0.0.1:4566',
    parse: listenAddress,
    needsApproval: false,
    isShared: false,
    ifOutdated: 'unsafe',
  }),
  row('publicUrl', {
    takes: '<url>',
    description:
      'the URL at which clients reach the server; it is written into join files, and into the certificate that --tls auto creates',
    default: '',
    defaultText: 'derived from --listen',
    parse: httpsOrigin,
    // New tenants send their plaintext to this address.
    needsApproval: true,
    isShared: false,
    ifOutdated: 'unsafe',
  }),
  row('adminListen', {
    takes: '<host:port>',
    description: 'the listen address for /metrics, /livez and /readyz, which need no authentication',
    default: '',
    defaultText: 'none',
    parse: (raw, folder) => (raw === '' ? null : listenAddress(raw, folder)),
    needsApproval: false,
    isShared: false,
    ifOutdated: 'unsafe',
  }),
  row('adminPeers', {
    takes: '<host:port>',
    description:
      'a DNS name that resolves to the --admin-listen addresses of all nodes; a node that cannot reach the database then fails /readyz if another node still can',
    default: '',
    defaultText: 'none',
    parse: (raw, folder) => (raw === '' ? null : listenAddress(raw, folder)),
    needsApproval: false,
    isShared: false,
    ifOutdated: 'harmless',
  }),
  ...consoleRows,
  ...xksRows,
  ...volumeRows,
  row('dev', {
    takes: '',
    description:
      'development mode, for tests only: accept any access key and signature; the data folder is permanently marked as a development folder',
    default: 'off',
    parse: flag,
    needsApproval: false,
    isShared: false,
    ifOutdated: 'unsafe',
  }),
  row('devOpen', {
    takes: '',
    description: 'like --dev, but also accept connections from other machines; required in a container',
    default: 'off',
    parse: flag,
    needsApproval: false,
    isShared: false,
    ifOutdated: 'unsafe',
  }),
  row('init', {
    takes: '<file>',
    description:
      'a YAML file, or a folder of YAML files, that lists keys, users, buckets and other resources to create at startup',
    default: '',
    defaultText: 'none',
    parse: optionalPath,
    needsApproval: false,
    isShared: false,
    ifOutdated: 'unsafe',
  }),
  row('s3Domain', {
    takes: '<names>',
    description:
      'the domains for virtual-hosted-style S3 requests, such as keys.example.com for BUCKET.keys.example.com',
    default: '',
    defaultText: 'only localhost',
    parse: hostNames,
    needsApproval: false,
    isShared: false,
    ifOutdated: 'harmless',
  }),
  row('s3CustomerKeys', {
    takes: '<tls|http>',
    description: 'set to http to also accept customer-provided keys (SSE-C) over plain HTTP',
    default: 'tls',
    parse: oneOf(['tls', 'http']),
    needsApproval: false,
    isShared: false,
    ifOutdated: unsafeIf((saved) => saved === 'http'),
  }),
  row('s3OldSignatures', {
    takes: '<on|off>',
    description: 'set to off to refuse presigned S3 URLs and forms that use Signature Version 2',
    default: 'on',
    parse: oneOf(['on', 'off']),
    needsApproval: false,
    isShared: true,
    ifOutdated: unsafeIf((saved) => saved === 'on'),
  }),
  ...tlsRows,
  ...sealRows,
  ...keyHostRows,
  row('sandbox', {
    takes: '<on|off>',
    description:
      'set to off to disable the sandbox, which stops the API process from reading the seal; see docs/deployment/sandbox.md',
    default: 'on',
    parse: oneOf(['on', 'off']),
    // An approval could not be enforced, because the sandbox is entered before the approval rules can be
    // read.
    needsApproval: false,
    isShared: false,
    ifOutdated: unsafeIf((saved) => saved === 'off'),
  }),
  row('regions', {
    takes: '<names>',
    description: 'the Regions to serve, separated by commas; requests for other Regions are refused',
    default: '',
    defaultText: 'every Region',
    parse: regions,
    needsApproval: false,
    isShared: true,
    ifOutdated: 'unsafe',
  }),
  row('logLevel', {
    takes: '<level>',
    description: `the level of the server log: ${levels.join(', ')}; debug logs every request`,
    default: 'info',
    parse: oneOf(levels),
    reloads: true,
    needsApproval: false,
    isShared: false,
    ifOutdated: 'harmless',
  }),
  row('journalSegmentSize', {
    takes: '<size>',
    description: 'the size at which a new audit log segment starts',
    default: '256MiB',
    parse: size('64KiB', '4GiB'),
    // The help omits this setting, because a new segment starts every day anyway.
    isObsolete: true,
    needsApproval: false,
    isShared: false,
    ifOutdated: 'harmless',
  }),
  row('auditBudget', {
    takes: '<size>',
    description:
      'how much each account’s denied requests, and separately its unsigned requests, may add to the audit log per day before they are throttled',
    default: '1GiB',
    parse: size('1MiB', '65536GiB'),
    reloads: true,
    needsApproval: false,
    isShared: false,
    ifOutdated: 'harmless',
  }),
  row('auditRetentionDays', {
    takes: '<days>',
    description: 'the age at which audit log segments are deleted; 0 keeps them indefinitely',
    default: '0',
    parse: integer(0, 36_500),
    storedKey: 'journal-retention-days',
    needsApproval: true,
    isShared: true,
    ifOutdated: unsafeIf(isSooner),
  }),
  witnessesRow,
  row('domainKeyRotationDays', {
    takes: '<days>',
    description:
      'the age at which the domain key, which encrypts all stored keys, is rotated; 0 disables automatic rotation',
    default: '30',
    parse: integer(0, 3_650),
    reloads: true,
    needsApproval: false,
    isShared: true,
    ifOutdated: unsafeIf((saved, present) => isSooner(present, saved)),
  }),
  ...objectRows,
  row('abandonedUploadDays', {
    takes: '<days>',
    description: 'the age at which incomplete S3 multipart uploads are deleted; 0 keeps them indefinitely',
    default: '7',
    parse: integer(0, 3_650),
    reloads: true,
    needsApproval: false,
    isShared: true,
    ifOutdated: 'harmless',
  }),
  ...backupRows,
  row('anonymousRequests', {
    takes: '<number>',
    description:
      'the maximum rate of unsigned requests per second to an account’s public buckets; 0 refuses them all',
    default: '100',
    parse: integer(0, 100_000),
    reloads: true,
    needsApproval: false,
    isShared: true,
    ifOutdated: unsafeIf((saved, present) => saved > 0 && present === 0),
  }),
  row('jsonValues', {
    takes: '<number>',
    description: 'the maximum number of member names and values in the JSON body of one request',
    default: '20000',
    parse: integer(20_000, 1_000_000),
    needsApproval: false,
    isShared: false,
    ifOutdated: 'harmless',
  }),
  row('drainTimeout', {
    takes: '<seconds>',
    description: 'how long a shutdown waits for running requests',
    default: '10',
    parse: integer(0, 3_600),
    needsApproval: false,
    isShared: false,
    ifOutdated: 'harmless',
  }),
  row('maxConnections', {
    takes: '<number>',
    description:
      'the maximum number of open connections; at the limit, the oldest connection without a signed request is closed',
    default: '10000',
    parse: integer(1, 1_000_000),
    needsApproval: false,
    isShared: false,
    ifOutdated: 'harmless',
  }),
  row('maxConnectionsPerAddress', {
    takes: '<number>',
    description: 'the maximum number of open connections from one address or one IPv6 /64 network',
    default: '1000',
    parse: integer(1, 1_000_000),
    needsApproval: false,
    isShared: false,
    ifOutdated: 'harmless',
  }),
  row('trustedProxies', {
    takes: '<networks>',
    description: 'the addresses and networks of TLS-terminating proxies whose forwarding headers are trusted',
    default: '',
    defaultText: 'none',
    parse: networks,
    needsApproval: true,
    isShared: false,
    // If an outdated list lacks a proxy, policies see the proxy's address instead of its clients' addresses.
    ifOutdated: 'unsafe',
  }),
  row('keyQuota', {
    takes: '<number>',
    description: 'the maximum number of customer managed keys per account and Region',
    default: '100000',
    parse: integer(1, 10_000_000),
    reloads: true,
    needsApproval: false,
    isShared: true,
    ifOutdated: 'harmless',
  }),
  row('requestQuotas', {
    takes: '<off|aws>',
    description: 'set to aws to throttle each account’s KMS requests at the same rates as AWS',
    default: 'off',
    parse: oneOf(['off', 'aws']),
    reloads: true,
    needsApproval: false,
    isShared: false,
    ifOutdated: 'harmless',
  }),
  row('attestationRoots', {
    takes: '<file>',
    description: 'the root certificates to trust for attestation documents in `Recipient` (PEM)',
    default: '',
    defaultText: "AWS's root for Nitro Enclaves and NitroTPM",
    parse: optionalPath,
    needsApproval: true,
    isShared: true,
    ifOutdated: 'unsafe',
  }),
  ...issuerRows,
  ...signInRows,
  ...proxyRows,
  xksAllowListRow,
  row('hsmNetwork', {
    takes: '<network>',
    description:
      'the loopback network from which HSM addresses are assigned: any /16 network within 127.0.0.0/8',
    default: '127.96.0.0/16',
    parse: loopbackNetwork,
    needsApproval: false,
    isShared: false,
    ifOutdated: 'harmless',
  }),
  row('hsmPort', {
    takes: '<port>',
    description:
      'the port of every HSM; on an HSM host, the first HSM uses this port and the others use the following ports',
    default: '2223',
    parse: integer(1, 65_535),
    needsApproval: false,
    isShared: false,
    ifOutdated: 'harmless',
  }),
  ...hsmHostRows,
  row('devices', {
    takes: '<file>',
    description:
      'a file that lists the hardware HSMs (PKCS#11 tokens) in which clusters may store their keys; see docs/kms/hardware-hsms.md',
    default: '',
    defaultText: 'none',
    parse: devices,
    needsApproval: true,
    isShared: false,
    ifOutdated: 'unsafe',
  }),
  row('facts', {
    description: 'declared facts for the custody report; see docs/reference/declared-facts.md',
    default: '[]',
    defaultText: 'none',
    parse: declaredFacts,
    reloads: true,
    needsApproval: false,
    isShared: true,
    ifOutdated: 'unsafe',
  }),
];

/** Returns the name that users know for a setting, given the name under which the database stores it. */
export const keyOfStored = (stored: string): string =>
  settingRows.find(({ storedKey }) => storedKey === stored)?.key ?? stored;

/** Every setting that a flag, a variable or the file may give. */
export const writtenRows: readonly WrittenRow[] = [
  ...settingRows.flatMap((each) => (each === asRow ? [each, machinesRow] : [each])),
  ...settingRows.flatMap((each) => formerRowOf(each) ?? []),
];
