/**
 * Declares every setting of the server, here or in rows/. The type `Settings`, the flags of `lockholm serve`,
 * the environment variables and the keys of the YAML file all come from these declarations, and so do the
 * sandbox's rules and the monitored folders. `npm run generate` writes docs/reference/configuration.md from
 * them. row.ts documents the members of a declaration.
 */
import { dirname, join } from 'node:path';
import { journalPath, objectsPath, spareImagesPath, TILES_FOLDER } from '@lockholm/base/files/data-files';
import type { NamedFolder } from '@lockholm/base/files/disk-gauge';
import { levels } from '@lockholm/base/log';
import { hsmBackupsPath, hsmFolders } from '@lockholm/keys/hsm-host/files';
import { findHsmHome, hsmHomeProbes } from '@lockholm/keys/hsm-host/home';
import { volumeFolders } from '@lockholm/keys/volume-host/layout';
import { declaredFacts, writtenFact } from './facts.ts';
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
  optional,
  optionalPath,
  path,
  regions,
} from './parsers.ts';
import type { StorageSettings } from './path-facts.ts';
import {
  file,
  type Named,
  type Part,
  type Setting,
  setting,
  type ValueOf,
  withNames,
  withPaths,
} from './row.ts';
import { auditRows } from './rows/audit.ts';
import { backupRows } from './rows/backup.ts';
import { consoleRows } from './rows/console.ts';
import { heartbeatRows } from './rows/heartbeat.ts';
import { issuerRows } from './rows/issuers.ts';
import { machineRows, machinesList } from './rows/machines.ts';
import { objectRows } from './rows/objects.ts';
import { proxyRows } from './rows/proxy.ts';
import { requestRows } from './rows/requests.ts';
import { sealRows } from './rows/seal.ts';
import { signInRows } from './rows/sign-in.ts';
import { storeRows } from './rows/store.ts';
import { tlsRows } from './rows/tls.ts';
import { witnessRows } from './rows/witnesses.ts';
import { xksAllowListRows, xksRows } from './rows/xks.ts';

/** The value of `data` for a server whose data is removed when it stops. */
export const IN_MEMORY = ':memory:';

/**
 * Returns the data folder and its subfolders. Each subfolder can be a mount or a link. The data folder is
 * labelled `database` only with SQLite, because PostgreSQL's space is measured separately.
 */
const dataFolders = ({ data, store }: StorageSettings): readonly NamedFolder[] => [
  { id: store === null ? 'database' : 'data', folder: data },
  { id: 'journal', folder: journalPath(data) },
  { id: 'tiles', folder: join(data, TILES_FOLDER) },
  { id: 'objects', folder: objectsPath(data) },
  { id: 'orders', folder: join(data, 'orders') },
  { id: 'spare-images', folder: spareImagesPath(data) },
  ...volumeFolders(data),
  { id: 'hsm-backups', folder: hsmBackupsPath(data) },
];

const declarations = {
  data: withPaths({
    takes: '<folder>',
    description:
      'the data folder, created at the first start; :memory: uses a temporary folder that is removed at shutdown',
    default: './data',
    parse: (raw, base) => (raw === IN_MEMORY ? IN_MEMORY : path(raw, base)),
    access: { write: (_, settings) => dataFolders(settings).map((each) => each.folder) },
    monitored: (_, settings) => dataFolders(settings),
    secret: 'collected',
    recoveryFiles: 'none',
    needsApproval: false,
    isShared: false,
    restoredFrom: { folder: 'unsafe' },
  }),
  hsmFiles: withPaths({
    takes: '<folder>',
    description:
      'the folder for the files of the HSMs that run on the server, where the sandboxed API process cannot read them; the server moves existing files there at startup',
    default: '',
    defaultText: '<data>-hsm-files, or else the data folder',
    parse: optionalPath,
    // The custody report also looks for HSM files that a restore has replaced. The API process may list these
    // files, but not read them.
    access: { list: (_, settings) => hsmHomeProbes(settings).map((probe) => dirname(probe)) },
    monitored: (home, settings) => hsmFolders(home ?? findHsmHome(settings)),
    secret: 'collected',
    recoveryFiles: 'none',
    needsApproval: false,
    isShared: false,
    restoredFrom: { folder: 'unsafe' },
  }),
  ...machineRows,
  ...storeRows,
  listen: setting({
    takes: '<host:port>',
    description:
      'the listen address of the API; use [v6]:port for IPv6, [::]:port for all IPv4 and IPv6 addresses, and port 0 for any free port',
    default: '127.0.0.1:4566',
    parse: listenAddress,
    needsApproval: false,
    isShared: false,
    restoredFrom: { folder: 'unsafe' },
  }),
  publicUrl: setting({
    takes: '<url>',
    description:
      'the URL at which clients reach the server; it is written into join files, and into the certificate that --tls auto creates',
    default: '',
    defaultText: 'derived from --listen',
    parse: httpsOrigin,
    // New tenants send their plaintext to this address.
    needsApproval: true,
    isShared: false,
    restoredFrom: { folder: 'unsafe' },
  }),
  adminListen: setting({
    takes: '<host:port>',
    description: 'the listen address for /metrics, /livez and /readyz, which need no authentication',
    default: '',
    defaultText: 'none',
    parse: optional(listenAddress),
    needsApproval: false,
    isShared: false,
    restoredFrom: { folder: 'unsafe' },
  }),
  adminPeers: setting({
    takes: '<host:port>',
    description:
      'a DNS name that resolves to the --admin-listen addresses of all nodes; a node that cannot reach the database then fails /readyz if another node still can',
    default: '',
    defaultText: 'none',
    parse: optional(listenAddress),
    needsApproval: false,
    isShared: false,
    restoredFrom: { folder: 'harmless' },
  }),
  ...heartbeatRows,
  ...consoleRows,
  ...xksRows,
  volumeListen: setting({
    takes: '<host:port>',
    description: 'the listen address for NBD connections to attached volumes, which always use TLS',
    default: '',
    defaultText: 'port 10809 on the host of --listen',
    parse: optional(listenAddress),
    needsApproval: false,
    isShared: false,
    restoredFrom: { folder: 'unsafe' },
  }),
  dev: setting({
    takes: '',
    description:
      'development mode, for tests only: accept any access key and signature; the data folder is permanently marked as a development folder',
    default: 'off',
    parse: flag,
    needsApproval: false,
    isShared: false,
    restoredFrom: { folder: 'unsafe' },
  }),
  devOpen: setting({
    takes: '',
    description: 'like --dev, but also accept connections from other machines; required in a container',
    default: 'off',
    parse: flag,
    needsApproval: false,
    isShared: false,
    restoredFrom: { folder: 'unsafe' },
  }),
  init: file({
    description:
      'a YAML file, or a folder of YAML files, that lists keys, users, buckets and other resources to create at startup',
    access: 'read',
    secret: 'init-material',
    isInRecoveryFolder: false,
    needsApproval: false,
    isShared: false,
    restoredFrom: { folder: 'unsafe' },
  }),
  s3Domain: setting({
    takes: '<names>',
    description:
      'the domains for virtual-hosted-style S3 requests, such as keys.example.com for BUCKET.keys.example.com',
    default: '',
    defaultText: 'only localhost',
    parse: hostNames,
    needsApproval: false,
    isShared: false,
    restoredFrom: 'backup',
  }),
  s3CustomerKeys: setting({
    takes: '<tls|http>',
    description: 'set to http to also accept customer-provided keys (SSE-C) over plain HTTP',
    default: 'tls',
    parse: oneOf(['tls', 'http']),
    needsApproval: false,
    isShared: false,
    restoredFrom: 'backup',
  }),
  s3OldSignatures: setting({
    takes: '<on|off>',
    description: 'set to off to refuse presigned S3 URLs and forms that use Signature Version 2',
    default: 'on',
    parse: oneOf(['on', 'off']),
    needsApproval: false,
    isShared: true,
    restoredFrom: 'backup',
  }),
  ...tlsRows,
  ...sealRows,
  sandbox: setting({
    takes: '<on|off>',
    description:
      'set to off to disable the sandbox, which stops the API process from reading the seal; see docs/deployment/sandbox.md',
    default: 'on',
    parse: oneOf(['on', 'off']),
    // An approval could not be enforced, because the sandbox is entered before the approval rules can be
    // read.
    needsApproval: false,
    isShared: false,
    restoredFrom: { folder: 'unsafe' },
  }),
  regions: setting({
    takes: '<names>',
    description: 'the Regions to serve, separated by commas; requests for other Regions are refused',
    default: '',
    defaultText: 'every Region',
    parse: regions,
    needsApproval: false,
    isShared: true,
    restoredFrom: 'backup',
  }),
  logLevel: setting({
    takes: '<level>',
    description: `the level of the server log: ${levels.join(', ')}; debug logs every request`,
    default: 'info',
    parse: oneOf(levels),
    reloads: true,
    needsApproval: false,
    isShared: false,
    restoredFrom: 'backup',
  }),
  ...auditRows,
  ...witnessRows,
  domainKeyRotationDays: setting({
    takes: '<days>',
    description:
      'the age at which the domain key, which encrypts all stored keys, is rotated; 0 disables automatic rotation',
    default: '30',
    parse: integer(0, 3_650),
    reloads: true,
    needsApproval: false,
    isShared: true,
    restoredFrom: 'backup',
  }),
  ...objectRows,
  abandonedUploadDays: setting({
    takes: '<days>',
    description:
      'how long after its last part an incomplete S3 multipart upload is deleted; 0 keeps it indefinitely',
    default: '7',
    parse: integer(0, 3_650),
    reloads: true,
    needsApproval: false,
    isShared: true,
    restoredFrom: 'backup',
  }),
  ...backupRows,
  ...requestRows,
  attestationRoots: file({
    description: 'the root certificates to trust for attestation documents in `Recipient` (PEM)',
    defaultText: "AWS's root for Nitro Enclaves and NitroTPM",
    access: 'read',
    secret: 'public',
    isInRecoveryFolder: true,
    needsApproval: true,
    isShared: true,
    restoredFrom: { folder: 'unsafe' },
  }),
  ...issuerRows,
  ...signInRows,
  ...proxyRows,
  ...xksAllowListRows,
  /** The value is the first two octets of the network. */
  hsmNetwork: setting({
    takes: '<network>',
    description:
      'the loopback network from which HSM addresses are assigned: any /16 network within 127.0.0.0/8',
    default: '127.96.0.0/16',
    parse: loopbackNetwork,
    needsApproval: false,
    isShared: false,
    restoredFrom: { folder: 'harmless' },
  }),
  hsmPort: setting({
    takes: '<port>',
    description:
      'the port of every HSM; on an HSM host, the first HSM uses this port and the others use the following ports',
    default: '2223',
    parse: integer(1, 65_535),
    needsApproval: false,
    isShared: false,
    restoredFrom: { folder: 'harmless' },
  }),
  hsmAllowList: setting({
    takes: '<networks>',
    description:
      'the networks in which tenants may add their own HSM hosts; 0.0.0.0/0 means all public addresses',
    default: '',
    defaultText: 'none',
    parse: networks,
    reloads: true,
    needsApproval: false,
    isShared: true,
    restoredFrom: 'backup',
  }),
  devices: withPaths({
    takes: '<file>',
    description:
      'a file that lists the hardware HSMs (PKCS#11 tokens) in which clusters may store their keys; see docs/kms/hardware-hsms.md',
    default: '',
    defaultText: 'none',
    parse: devices,
    // Only the supervisor reads the file.
    access: 'none',
    monitored: 'none',
    secret: { harmless: 'It names modules and tokens, but has no PIN.' },
    recoveryFiles: 'none',
    needsApproval: true,
    isShared: false,
    restoredFrom: { folder: 'unsafe' },
  }),
  facts: setting({
    description: 'declared facts for the custody report; see docs/reference/declared-facts.md',
    default: '[]',
    defaultText: 'none',
    parse: declaredFacts,
    format: (facts) => facts.map(writtenFact),
    reloads: true,
    needsApproval: false,
    isShared: true,
    restoredFrom: 'backup',
  }),
};

/** The parsed settings. Paths are absolute, and a setting that is not set is null or an empty list. */
export type Settings = {
  readonly [Name in keyof typeof declarations]: ValueOf<(typeof declarations)[Name]>;
};

/** The declaration of a member of `Settings`, with its names. */
export type SettingRow = Named<keyof Settings> & (Setting<unknown> | Part<unknown>);
/** The declaration of a setting that users write, with its names. */
export type WrittenRow = Named<string> & Setting<unknown>;

/** Every member of `Settings`. `data` comes first, because the defaults of other members depend on it. */
export const settingRows: readonly SettingRow[] = (Object.keys(declarations) as (keyof Settings)[]).map(
  (name) => withNames(name, declarations[name]),
);

export const machinesRow: WrittenRow = withNames('machines', machinesList);

/** Every setting that a flag, a variable or the file may give. */
export const writtenRows: readonly WrittenRow[] = settingRows.flatMap((row) =>
  row.isPart ? [] : row.name === 'as' ? [row, machinesRow] : [row],
);
