/**
 * Declares each kind of machine that can work for a server: key host, HSM host and volume host.
 *
 * `init --as`, `doctor`, the service unit and the `machine` commands are driven by these declarations, so all
 * kinds have the same life cycle. No member is optional: a kind either has an ability or gives the reason why
 * it does not.
 *
 * Code that differs by kind is in lookup tables keyed by `KindName`, so a new name in names.ts does not
 * compile until every table has an entry for it (docs/internals/design.md#kinds-of-host).
 */
import { type HostKind, HSM_HOST, KEY_HOST } from '@lockholm/keys/hosts/preshared-key';
import { VOLUME_HOST } from '@lockholm/keys/volume-host/layout';
import type { KindName } from './names.ts';

/**
 * Marks an ability that a kind lacks. `not` is the message for the user, with the reason and an alternative.
 */
export interface Unsupported {
  readonly not: string;
}

/** The checks of `lockholm doctor` on a machine. */
export type MachineCheck =
  | 'running'
  | 'service'
  | 'clock'
  | 'disks'
  | 'folder'
  | 'recovery'
  | 'listen'
  | 'swap'
  | 'addresses'
  | 'seal'
  | 'seal-copy'
  | 'use-record'
  | 'hsm-backup'
  | 'account';

export interface MachineKind {
  /** The noun for messages and for the unit's description. */
  readonly title: string;
  /** The machine's command, key file, data folder marker and protocol versions. */
  readonly link: HostKind;
  /** The default TCP port on which it listens for servers. */
  readonly port: number;
  /**
   * Who manages the machine. An operator's commands use the server's socket, and a tenant's use an AWS
   * profile.
   */
  readonly owner: 'operator' | 'tenant';
  readonly unit: {
    /**
     * The scope of the service unit. `system-for-root` is a system unit for root, and a user unit for anyone
     * else.
     */
    readonly manager: 'system-for-root' | 'user';
    readonly reload: 'signal' | Unsupported;
    /** The documentation page that the unit and the configuration file refer to. */
    readonly guide: string;
  };
  /** The settings that `init --as` accepts for this kind, in addition to `commonSettings`. */
  readonly settings: readonly string[];
  /**
   * Whether the machine has a seal to protect its keys, and whether its recovery folder (the files needed to
   * rebuild the machine) has a copy of the seal.
   */
  readonly seal: 'with-copy' | 'without-copy' | 'none';
  /** How the machine is enrolled: with a one-time code from the server, or with a tenant's AWS profile. */
  readonly enrollment: 'code' | 'profile';
  readonly perServer: 'one' | 'several';
  readonly checks: readonly MachineCheck[];
  /** A sentence for the user that lists the secrets that the machine sees. */
  readonly secrets: string;
  /** A sentence for the user that describes the consequences of losing the machine. */
  readonly loss: string;
  /** A sentence for the user that describes what an attacker gains by stealing the machine. */
  readonly theft: string;
  /** Whether `machine mark-lost` can make the server refuse the machine permanently. */
  readonly markLost: 'yes' | Unsupported;
  /** Whether `machine remove` can take an intact machine out of use. */
  readonly remove: 'yes' | Unsupported;
  /** Whether `machine revoke-access`, run on the machine, can revoke its servers' access. */
  readonly revokeAccess: 'yes' | Unsupported;
}

/** The settings that `init --as` accepts for every kind. */
export const commonSettings: readonly string[] = ['folder', 'data', 'listen', 'recovery-folder'];

const commonChecks: readonly MachineCheck[] = [
  'running',
  'service',
  'clock',
  'disks',
  'folder',
  'recovery',
  'listen',
  'swap',
];

const GUIDE = 'docs/deployment/hosts.md';
const NO_RELOAD: Unsupported = { not: 'It reads its settings only at its start. Restart its service.' };
const STOP_HSMS: Unsupported = {
  not: 'Stop its service instead. That ends all connections, and also locks its HSMs that use manual unlock.',
};

export const machineKinds: Readonly<Record<KindName, MachineKind>> = {
  'key-host': {
    title: 'key host',
    link: KEY_HOST,
    port: 4571,
    owner: 'operator',
    unit: { manager: 'system-for-root', reload: 'signal', guide: GUIDE },
    settings: ['seal', 'seal-command', 'seal-pkcs11'],
    seal: 'with-copy',
    enrollment: 'code',
    perServer: 'one',
    checks: [...commonChecks, 'addresses', 'seal', 'seal-copy', 'use-record'],
    secrets: 'It sees the root key, and all key material that KMS stores.',
    loss: 'Its loss costs no key while you have its recovery folder.',
    theft: 'Anyone who steals it gains every key, unless the seal needs people or another machine.',
    markLost: {
      not:
        'The server verifies its rows with the key host, so no row can refuse one. Replace it with ' +
        '`lockholm init --restore`, and rotate the seal if it was stolen.',
    },
    remove: { not: 'The server cannot run without its key host.' },
    revokeAccess: 'yes',
  },
  'hsm-host': {
    title: 'HSM host',
    link: HSM_HOST,
    port: 2220,
    owner: 'operator',
    unit: { manager: 'system-for-root', reload: NO_RELOAD, guide: GUIDE },
    settings: ['seal', 'devices'],
    seal: 'without-copy',
    enrollment: 'code',
    perServer: 'several',
    checks: [...commonChecks, 'addresses', 'hsm-backup'],
    secrets: 'It sees the keys of its unlocked HSMs, and its own seal.',
    loss: 'Its loss costs no KMS key of a key store whose tenant has the secrets to restore it.',
    theft: 'Anyone who steals it gains the keys of its HSMs that unlock automatically.',
    markLost: 'yes',
    remove: 'yes',
    revokeAccess: STOP_HSMS,
  },
  'tenant-hsm-host': {
    title: 'tenant’s HSM host',
    link: HSM_HOST,
    port: 2220,
    owner: 'tenant',
    // Even root gets a user unit, because the AWS profile is in a home folder.
    unit: { manager: 'user', reload: NO_RELOAD, guide: GUIDE },
    settings: ['seal', 'devices', 'heartbeat-url-file'],
    seal: 'without-copy',
    enrollment: 'profile',
    perServer: 'several',
    checks: [...commonChecks, 'account', 'hsm-backup'],
    secrets:
      'It sees the keys of its unlocked HSMs, its own seal, and a credential that can only report its address.',
    loss: 'Its loss costs no KMS key while you have the secrets of its key stores.',
    theft:
      'Anyone who steals it gains the keys of its HSMs that unlock automatically, and any secrets left on it.',
    markLost: 'yes',
    remove: 'yes',
    revokeAccess: STOP_HSMS,
  },
  'volume-host': {
    title: 'volume host',
    link: VOLUME_HOST,
    port: 4570,
    owner: 'operator',
    unit: { manager: 'system-for-root', reload: NO_RELOAD, guide: GUIDE },
    settings: ['volume-listen'],
    seal: 'none',
    enrollment: 'code',
    perServer: 'one',
    checks: [...commonChecks, 'addresses'],
    secrets: 'It sees the data keys and the content of the volumes in use.',
    loss: 'Its loss costs what was written to volumes since the backup last captured them.',
    theft:
      'Anyone who steals it gains the unencrypted volumes, and the pre-shared key of its link to the server.',
    markLost: 'yes',
    remove: { not: 'The server keeps volumes nowhere else. To replace a lost one, mark it as lost.' },
    revokeAccess: {
      not: 'Stop its service instead. That ends all connections, and it forgets its data keys.',
    },
  },
};
