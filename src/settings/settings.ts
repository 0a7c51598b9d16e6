/**
 * Every setting of the server, as rows of one table. The flags of `lockholm serve`, the environment variables, the
 * keys of the YAML file and the table in docs/operate/operating.md come from it. A flag overrides a variable, which overrides
 * the file, which overrides the default. The result is one frozen value of plain data, because the front gets it as
 * JSON.
 */

import { levels } from '../core/log.ts';
import { isLoopback } from '../core/loopback.ts';
import { backupProblems, backupRows } from './backup.ts';
import { consoleProblems, consoleRows } from './console.ts';
import { declaredFacts } from './facts.ts';
import { hsmHostProblems, hsmHostRows } from './hsm-hosts.ts';
import { objectProblems, objectRows } from './objects.ts';
import {
  devices,
  flag,
  integer,
  issuers,
  listenAddress,
  loopbackNetwork,
  networks,
  oneOf,
  optionalDomain,
  optionalPath,
  path,
  regions,
  size,
} from './parsers.ts';
import { NotAllowed, SettingsError } from './problems.ts';
import { row, type SettingRow } from './row.ts';
import { sealRows } from './seal.ts';
import {
  byDefault,
  CONFIG_VARIABLE,
  givenOutside,
  readYaml,
  refuseUnknownVariables,
  type SettingInput,
  type SettingSources,
} from './sources.ts';
import { nodesProblems, storeProblems, storeRows } from './store.ts';
import type { Settings } from './values.ts';
import { volumeProblems, volumeRows } from './volumes.ts';
import { witnessesRow } from './witnesses.ts';
import { xksProblems, xksRows } from './xks.ts';
import { xksAllowList } from './xks-allow-list.ts';

export type { DeclaredFact } from './facts.ts';
export type { ListenAddress } from './parsers.ts';
export { SettingsError } from './problems.ts';
export type { SettingRow } from './row.ts';
export type { SettingSources } from './sources.ts';
export type { Settings } from './values.ts';

/** The value of `data` for a server whose data is removed when it stops. */
export const IN_MEMORY = ':memory:';

export const settingRows: readonly SettingRow[] = [
  row('data', {
    takes: '<folder>',
    description: 'the data folder, created by the first start; :memory: for one that is removed at the end',
    default: './data',
    parse: (raw, folder) => (raw === IN_MEMORY ? IN_MEMORY : path(raw, folder)),
  }),
  ...storeRows,
  row('listen', {
    takes: '<host:port>',
    description: 'where clients connect; [v6]:port for IPv6, port 0 for any free one',
    default: '127.0.0.1:4566',
    parse: listenAddress,
  }),
  row('adminListen', {
    takes: '<host:port>',
    description: 'where /metrics, /livez and /readyz are served, without authentication',
    default: '',
    defaultText: 'none',
    parse: (raw, folder) => (raw === '' ? null : listenAddress(raw, folder)),
  }),
  ...consoleRows,
  ...xksRows,
  ...volumeRows,
  row('dev', {
    takes: '',
    description: 'for tests: any access key and signature is accepted; permanently marks the data folder',
    default: 'off',
    parse: flag,
  }),
  row('devOpen', {
    takes: '',
    description: 'like --dev, but other machines may connect; needed in a container',
    default: 'off',
    parse: flag,
  }),
  row('init', {
    takes: '<file>',
    description: 'a YAML file, or a folder of them, with keys, users, buckets and more to create at startup',
    default: '',
    defaultText: 'none',
    parse: optionalPath,
  }),
  row('s3Domain', {
    takes: '<name>',
    description: 'the domain whose subdomains are S3 buckets: s3.example.com for bucket.s3.example.com',
    default: '',
    defaultText: 'none: buckets are in the path',
    parse: optionalDomain,
  }),
  row('s3CustomerKeys', {
    takes: '<tls|http>',
    description: 'http: also accept customer-provided S3 keys (SSE-C) over plain HTTP',
    default: 'tls',
    parse: oneOf(['tls', 'http']),
  }),
  row('s3OldSignatures', {
    takes: '<on|off>',
    description: 'off: refuse S3 URLs and forms with Signature Version 2',
    default: 'on',
    parse: oneOf(['on', 'off']),
    isShared: true,
  }),
  row('tls', {
    takes: '<off|auto>',
    description: 'auto: serve HTTPS with a CA kept in the data folder, for trials and private networks',
    default: 'off',
    parse: oneOf(['off', 'auto']),
  }),
  row('tlsCert', {
    takes: '<file>',
    description: 'HTTPS with this certificate and its chain, PEM; read again when it changes',
    default: '',
    defaultText: 'none',
    parse: optionalPath,
  }),
  row('tlsKey', {
    takes: '<file>',
    description: 'its private key, PEM',
    default: '',
    defaultText: 'none',
    parse: optionalPath,
  }),
  ...sealRows,
  row('regions', {
    takes: '<names>',
    description: 'the Regions that are served, separated by commas; others are refused',
    default: '',
    defaultText: 'every Region',
    parse: regions,
    isShared: true,
  }),
  row('logLevel', {
    takes: '<level>',
    description: `${levels.join(', ')}; debug has a line for each request`,
    default: 'info',
    parse: oneOf(levels),
    reloads: true,
  }),
  row('journalSegmentSize', {
    takes: '<size>',
    description: 'size at which a new segment of the journal begins',
    default: '256MiB',
    parse: size('64KiB', '4GiB'),
  }),
  row('journalBudget', {
    takes: '<size>',
    description: 'daily journal space for the refused calls of an account, and for its unsigned ones',
    default: '1GiB',
    parse: size('1MiB', '65536GiB'),
    reloads: true,
  }),
  row('journalRetentionDays', {
    takes: '<days>',
    description: 'age at which segments of the journal are removed; 0 keeps them',
    default: '0',
    parse: integer(0, 36_500),
    needsApproval: true,
    isShared: true,
  }),
  witnessesRow,
  row('domainKeyRotationDays', {
    takes: '<days>',
    description: 'age at which the key that wraps all stored keys is replaced; 0 for manual rotation only',
    default: '30',
    parse: integer(0, 3_650),
    reloads: true,
    isShared: true,
  }),
  ...objectRows,
  row('abandonedUploadDays', {
    takes: '<days>',
    description: 'age at which incomplete multipart uploads to S3 are removed; 0 keeps them',
    default: '7',
    parse: integer(0, 3_650),
    reloads: true,
    isShared: true,
  }),
  ...backupRows,
  row('anonymousRequests', {
    takes: '<number>',
    description: 'unsigned requests per second allowed to the public buckets of an account; 0 refuses them',
    default: '100',
    parse: integer(0, 100_000),
    reloads: true,
    isShared: true,
  }),
  row('jsonValues', {
    takes: '<number>',
    description: 'names and values allowed in one JSON request',
    default: '20000',
    parse: integer(20_000, 1_000_000),
  }),
  row('drainTimeout', {
    takes: '<seconds>',
    description: 'how long a stop waits for pending requests',
    default: '10',
    parse: integer(0, 3_600),
  }),
  row('maxConnections', {
    takes: '<number>',
    description: 'maximum open connections; at the limit, the oldest without a signed request is closed',
    default: '10000',
    parse: integer(1, 1_000_000),
  }),
  row('maxConnectionsPerAddress', {
    takes: '<number>',
    description: 'maximum open connections from one address or one IPv6 /64 network',
    default: '1000',
    parse: integer(1, 1_000_000),
  }),
  row('trustedProxies', {
    takes: '<networks>',
    description: 'addresses and networks of TLS-terminating proxies whose forwarding headers are trusted',
    default: '',
    defaultText: 'none',
    parse: networks,
    needsApproval: true,
  }),
  row('keyQuota', {
    takes: '<number>',
    description: 'customer managed KMS keys that an account may have in a Region',
    default: '100000',
    parse: integer(1, 10_000_000),
    reloads: true,
    isShared: true,
  }),
  row('requestQuotas', {
    takes: '<off|aws>',
    description: 'aws: throttle the KMS requests of each account at the same rates as AWS',
    default: 'off',
    parse: oneOf(['off', 'aws']),
    reloads: true,
  }),
  row('attestationRoots', {
    takes: '<file>',
    description: 'root certificates of the attestation documents in `Recipient`, PEM',
    default: '',
    defaultText: "AWS's root for Nitro Enclaves and NitroTPM",
    parse: optionalPath,
    needsApproval: true,
    isShared: true,
  }),
  row('webIdentityIssuers', {
    takes: '<urls>',
    description: 'OpenID Connect issuers whose tokens can be exchanged for a role, separated by commas',
    default: '',
    defaultText: 'none',
    parse: issuers,
    reloads: true,
    needsApproval: true,
    isShared: true,
  }),
  row('xksAllowList', {
    takes: '<file>',
    description:
      'the private addresses, ports and CAs that external key stores may use: docs/use/external-key-store.md',
    default: '',
    defaultText: 'public addresses only',
    parse: xksAllowList,
    reloads: true,
    isShared: true,
  }),
  row('hsmNetwork', {
    takes: '<network>',
    description: 'the network of the addresses of HSMs: 127.0.0.0/16 to 127.255.0.0/16',
    default: '127.96.0.0/16',
    parse: loopbackNetwork,
  }),
  row('hsmPort', {
    takes: '<port>',
    description:
      'the port of every HSM; on another machine the port of the first one, and the next ports for others',
    default: '2223',
    parse: integer(1, 65_535),
  }),
  ...hsmHostRows,
  row('devices', {
    takes: '<file>',
    description: 'the PKCS#11 devices that HSM clusters may keep their keys in: docs/operate/devices.md',
    default: '',
    defaultText: 'none',
    parse: devices,
    needsApproval: true,
  }),
  row('facts', {
    description: 'declared facts for the custody report: docs/operate/operating.md',
    default: '[]',
    defaultText: 'none',
    parse: declaredFacts,
    reloads: true,
    isShared: true,
  }),
];

/** Merges flags, environment, file and defaults into frozen settings. Throws SettingsError listing the problems. */
export function loadSettings(sources: SettingSources): Settings {
  const { flags, env, cwd } = sources;
  const names = { env: settingRows.map((known) => known.env), keys: settingRows.map(({ key }) => key) };
  refuseUnknownVariables(env, names);
  const file = flags.config ?? env[CONFIG_VARIABLE];
  const inFile = file === undefined ? new Map<string, SettingInput>() : readYaml(file, cwd, names);
  const values: Record<string, unknown> = {};
  const problems: string[] = [];
  for (const setting of settingRows) {
    const inOne = inFile.get(setting.key);
    const all = [...givenOutside(setting, sources), ...(inOne === undefined ? [] : [inOne])];
    if (all.length === 0) all.push(byDefault(setting, values, cwd));
    // The last one wins. Overridden values must be valid too, because they apply once the overriding one is removed.
    for (const found of all.reverse()) {
      try {
        values[setting.name] = setting.parse(found.raw, found.folder);
      } catch (error) {
        if (!(error instanceof NotAllowed)) throw error;
        const value = setting.isSecret ? 'the value' : shown(found.raw);
        problems.push(`${found.place(error.path)}: ${value} is not allowed: ${error.message}`);
      }
    }
  }
  if ((values.tlsCert === null) !== (values.tlsKey === null))
    problems.push('tls-cert and tls-key must be set together');
  if (values.tls === 'auto' && values.tlsCert !== null)
    problems.push('tls auto creates its own certificate: do not combine it with tls-cert and tls-key');
  // `--store ''` overrides the database of the environment or the file, and so its password too.
  if (flags.store === '') values.storePasswordFile = null;
  problems.push(...storeProblems(values as unknown as Settings));
  problems.push(...nodesProblems(values as unknown as Settings));
  problems.push(...objectProblems(values as unknown as Settings));
  problems.push(...backupProblems(values as unknown as Settings));
  if (problems.length > 0) throw new SettingsError(problems);
  const dev = values.dev === true || values.devOpen === true;
  // SDKs that get the endpoint http://localhost:4566 send requests to http://BUCKET.localhost:4566.
  const s3Domain = values.s3Domain ?? (dev ? 'localhost' : null);
  const settings = { ...values, dev, s3Domain } as unknown as Settings;
  refuseOpenDev(settings);
  problems.push(...consoleProblems(settings), ...xksProblems(settings), ...hsmHostProblems(settings));
  problems.push(...volumeProblems(settings));
  if (problems.length > 0) throw new SettingsError(problems);
  return freezeSettings(settings);
}

/** Restricts `--dev` to loopback unless `--dev-open` is set, because any client can read and destroy the data. */
function refuseOpenDev({ dev, devOpen, listen, consoleListen }: Settings): void {
  const addresses = consoleListen === null || consoleListen === 'off' ? [listen] : [listen, consoleListen];
  const open = addresses.find(({ host }) => !isLoopback(host));
  if (!dev || devOpen || open === undefined) return;
  throw new SettingsError([
    `dev: with --dev everybody who can connect is the administrator, and other machines may reach ${open.host}: ` +
      'listen on 127.0.0.1, or allow it with --dev-open, as for a container',
  ]);
}

/** Deep-freezes the settings in place and returns them. */
export function freezeSettings(settings: Settings): Settings {
  const freeze = (value: unknown): void => {
    if (typeof value !== 'object' || value === null) return;
    Object.values(value).forEach(freeze);
    Object.freeze(value);
  };
  freeze(settings);
  return settings;
}

const SHOWN = 100;
function shown(raw: unknown): string {
  const text = JSON.stringify(raw) ?? 'nothing';
  return text.length > SHOWN ? `${text.slice(0, SHOWN)}...` : text;
}
