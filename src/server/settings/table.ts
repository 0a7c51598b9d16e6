/**
 * Every setting of the server, as rows of one table. The flags of `lockholm serve`, the environment variables
 * and the keys of the YAML file come from it. `npm run generate` writes docs/reference/configuration.md from
 * it.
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
    description: 'the data folder, created by the first start; :memory: for one that is removed at the end',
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
      'where clients connect; [v6]:port for IPv6, [::]:port for all IPv4 and IPv6 addresses, port 0 for any free one',
    default: '127.0.0.1:4566',
    parse: listenAddress,
    needsApproval: false,
    isShared: false,
    ifOutdated: 'unsafe',
  }),
  row('publicUrl', {
    takes: '<url>',
    description:
      'the address at which clients reach the server, for join files and the certificate of --tls auto',
    default: '',
    defaultText: 'that of --listen',
    parse: httpsOrigin,
    // New tenants send their plaintext to this address.
    needsApproval: true,
    isShared: false,
    ifOutdated: 'unsafe',
  }),
  row('adminListen', {
    takes: '<host:port>',
    description: 'where /metrics, /livez and /readyz are served, without authentication',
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
      'a name for the --admin-listen of all nodes; one that alone loses the database turns unready',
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
    description: 'for tests: any access key and signature is accepted; permanently marks the data folder',
    default: 'off',
    parse: flag,
    needsApproval: false,
    isShared: false,
    ifOutdated: 'unsafe',
  }),
  row('devOpen', {
    takes: '',
    description: 'like --dev, but other machines may connect; needed in a container',
    default: 'off',
    parse: flag,
    needsApproval: false,
    isShared: false,
    ifOutdated: 'unsafe',
  }),
  row('init', {
    takes: '<file>',
    description: 'a YAML file, or a folder of them, with keys, users, buckets and more to create at startup',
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
      'names of the server whose subdomains are S3 buckets: keys.example.com for BUCKET.keys.example.com',
    default: '',
    defaultText: 'only localhost',
    parse: hostNames,
    needsApproval: false,
    isShared: false,
    ifOutdated: 'harmless',
  }),
  row('s3CustomerKeys', {
    takes: '<tls|http>',
    description: 'http: also accept customer-provided S3 keys (SSE-C) over plain HTTP',
    default: 'tls',
    parse: oneOf(['tls', 'http']),
    needsApproval: false,
    isShared: false,
    ifOutdated: unsafeIf((saved) => saved === 'http'),
  }),
  row('s3OldSignatures', {
    takes: '<on|off>',
    description: 'off: refuse S3 URLs and forms with Signature Version 2',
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
    description: 'off: let the processes that serve clients read the seal: docs/deployment/sandbox.md',
    default: 'on',
    parse: oneOf(['on', 'off']),
    // The sandbox is entered before the custodians' rules can be read.
    needsApproval: false,
    isShared: false,
    ifOutdated: unsafeIf((saved) => saved === 'off'),
  }),
  row('regions', {
    takes: '<names>',
    description: 'the Regions that are served, separated by commas; others are refused',
    default: '',
    defaultText: 'every Region',
    parse: regions,
    needsApproval: false,
    isShared: true,
    ifOutdated: 'unsafe',
  }),
  row('logLevel', {
    takes: '<level>',
    description: `${levels.join(', ')}; debug has a line for each request`,
    default: 'info',
    parse: oneOf(levels),
    reloads: true,
    needsApproval: false,
    isShared: false,
    ifOutdated: 'harmless',
  }),
  row('journalSegmentSize', {
    takes: '<size>',
    description: 'size at which a new segment of the audit log begins',
    default: '256MiB',
    parse: size('64KiB', '4GiB'),
    // Segments end daily anyway.
    isObsolete: true,
    needsApproval: false,
    isShared: false,
    ifOutdated: 'harmless',
  }),
  row('auditBudget', {
    takes: '<size>',
    description:
      'daily space in the audit log for the refused calls of an account, and for its unsigned ones',
    default: '1GiB',
    parse: size('1MiB', '65536GiB'),
    reloads: true,
    needsApproval: false,
    isShared: false,
    ifOutdated: 'harmless',
  }),
  row('auditRetentionDays', {
    takes: '<days>',
    description: 'age at which segments of the audit log are removed; 0 keeps them',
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
    description: 'age at which the key that wraps all stored keys is replaced; 0 for manual rotation only',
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
    description: 'age at which incomplete multipart uploads to S3 are removed; 0 keeps them',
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
    description: 'unsigned requests per second allowed to the public buckets of an account; 0 refuses them',
    default: '100',
    parse: integer(0, 100_000),
    reloads: true,
    needsApproval: false,
    isShared: true,
    ifOutdated: unsafeIf((saved, present) => saved > 0 && present === 0),
  }),
  row('jsonValues', {
    takes: '<number>',
    description: 'names and values allowed in one JSON request',
    default: '20000',
    parse: integer(20_000, 1_000_000),
    needsApproval: false,
    isShared: false,
    ifOutdated: 'harmless',
  }),
  row('drainTimeout', {
    takes: '<seconds>',
    description: 'how long a stop waits for pending requests',
    default: '10',
    parse: integer(0, 3_600),
    needsApproval: false,
    isShared: false,
    ifOutdated: 'harmless',
  }),
  row('maxConnections', {
    takes: '<number>',
    description: 'maximum open connections; at the limit, the oldest without a signed request is closed',
    default: '10000',
    parse: integer(1, 1_000_000),
    needsApproval: false,
    isShared: false,
    ifOutdated: 'harmless',
  }),
  row('maxConnectionsPerAddress', {
    takes: '<number>',
    description: 'maximum open connections from one address or one IPv6 /64 network',
    default: '1000',
    parse: integer(1, 1_000_000),
    needsApproval: false,
    isShared: false,
    ifOutdated: 'harmless',
  }),
  row('trustedProxies', {
    takes: '<networks>',
    description: 'addresses and networks of TLS-terminating proxies whose forwarding headers are trusted',
    default: '',
    defaultText: 'none',
    parse: networks,
    needsApproval: true,
    isShared: false,
    // If a proxy is missing, policies see its address for all of its clients.
    ifOutdated: 'unsafe',
  }),
  row('keyQuota', {
    takes: '<number>',
    description: 'customer managed KMS keys that an account may have in a Region',
    default: '100000',
    parse: integer(1, 10_000_000),
    reloads: true,
    needsApproval: false,
    isShared: true,
    ifOutdated: 'harmless',
  }),
  row('requestQuotas', {
    takes: '<off|aws>',
    description: 'aws: throttle the KMS requests of each account at the same rates as AWS',
    default: 'off',
    parse: oneOf(['off', 'aws']),
    reloads: true,
    needsApproval: false,
    isShared: false,
    ifOutdated: 'harmless',
  }),
  row('attestationRoots', {
    takes: '<file>',
    description: 'root certificates of the attestation documents in `Recipient`, PEM',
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
    description: 'the network of the addresses of HSMs: 127.0.0.0/16 to 127.255.0.0/16',
    default: '127.96.0.0/16',
    parse: loopbackNetwork,
    needsApproval: false,
    isShared: false,
    ifOutdated: 'harmless',
  }),
  row('hsmPort', {
    takes: '<port>',
    description:
      'the port of every HSM; on another machine the port of the first one, and the next ports for others',
    default: '2223',
    parse: integer(1, 65_535),
    needsApproval: false,
    isShared: false,
    ifOutdated: 'harmless',
  }),
  ...hsmHostRows,
  row('devices', {
    takes: '<file>',
    description: 'the PKCS#11 devices that HSM clusters may keep their keys in: docs/kms/hardware-hsms.md',
    default: '',
    defaultText: 'none',
    parse: devices,
    needsApproval: true,
    isShared: false,
    ifOutdated: 'unsafe',
  }),
  row('facts', {
    description: 'declared facts for the custody report: docs/reference/declared-facts.md',
    default: '[]',
    defaultText: 'none',
    parse: declaredFacts,
    reloads: true,
    needsApproval: false,
    isShared: true,
    ifOutdated: 'unsafe',
  }),
];

/** Returns the name that users know for the `storedKey` of a setting. */
export const keyOfStored = (stored: string): string =>
  settingRows.find(({ storedKey }) => storedKey === stored)?.key ?? stored;

/** Every setting that a flag, a variable or the file may give. */
export const writtenRows: readonly WrittenRow[] = [
  ...settingRows.flatMap((each) => (each === asRow ? [each, machinesRow] : [each])),
  ...settingRows.flatMap((each) => formerRowOf(each) ?? []),
];
