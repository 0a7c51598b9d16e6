/**
 * Each kind of machine that works for a server is declared here, as plain data. `init --as`, `doctor`, the
 * unit and the `machine` commands follow the declaration, so all kinds have one life cycle. No member is
 * optional: a kind has each ability, or says why not.
 *
 * Code that differs by kind is in tables keyed by `KindName`, so a new name in names.ts does not compile
 * until each table has its entry: docs/internals/decisions/machines.md.
 */
import { type HostKind, HSM_HOST, KEY_HOST } from '../../../keys/hosts/preshared-key.ts';
import { VOLUME_HOST } from '../../../keys/volume-host/layout.ts';
import type { KindName } from './names.ts';

/** An ability that a kind lacks. `not` has the reason and the alternative, which the command prints. */
export interface Not {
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
  /** Its command, key file, the mark of its data folder, and the versions of its protocol. */
  readonly link: HostKind;
  /** The default TCP port on which it listens for servers. */
  readonly port: number;
  /** An operator's commands use the server's socket, and a tenant's use a profile. */
  readonly owner: 'operator' | 'tenant';
  readonly unit: {
    /** With `system-for-root`, root gets a unit of the system, and any other user gets a user's unit. */
    readonly manager: 'system-for-root' | 'user';
    readonly reload: 'signal' | Not;
    /** The page that the unit and the settings file name. */
    readonly guide: string;
  };
  /** The keys of the settings that `init --as` takes, besides `commonSettings`. */
  readonly settings: readonly string[];
  /** Whether it has a seal, and whether its recovery folder has a copy of that. */
  readonly seal: 'with-copy' | 'without-copy' | 'none';
  /** A server admits it by a one-time code, or it adds itself with a tenant's profile. */
  readonly admission: 'code' | 'profile';
  readonly perServer: 'one' | 'several';
  readonly checks: readonly MachineCheck[];
  /** A sentence that names the secrets that it sees. */
  readonly secrets: string;
  /** A sentence that says what its loss costs. */
  readonly loss: string;
  /** A sentence that says what a thief of the machine gains. */
  readonly theft: string;
  /** Whether `machine mark-lost` can make the server refuse it for ever. */
  readonly giveUp: 'yes' | Not;
  /** Whether `machine remove` can take it out of use while it is intact. */
  readonly remove: 'yes' | Not;
  /** Whether `machine cut-off`, on the machine, can shut its servers out. */
  readonly cutOff: 'yes' | Not;
}

/** The keys of the settings that `init --as` takes for every kind. */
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
const NO_RELOAD: Not = { not: 'It reads its settings only at its start. Restart its service.' };
const STOP_HSMS: Not = {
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
    admission: 'code',
    perServer: 'one',
    checks: [...commonChecks, 'addresses', 'seal', 'seal-copy', 'use-record'],
    secrets: 'It sees the root key, and all key material that KMS stores.',
    loss: 'Its loss costs no key while you have its recovery folder.',
    theft: 'Anyone who steals it gains every key, unless the seal needs people or another machine.',
    giveUp: {
      not:
        'The server verifies its rows with the key host, so no row can refuse one. Replace it with ' +
        '`lockholm init --restore`, and rotate the seal if it was stolen.',
    },
    remove: { not: 'The server cannot run without its key host.' },
    cutOff: 'yes',
  },
  'hsm-host': {
    title: 'HSM host',
    link: HSM_HOST,
    port: 2220,
    owner: 'operator',
    unit: { manager: 'system-for-root', reload: NO_RELOAD, guide: GUIDE },
    settings: ['seal', 'devices'],
    seal: 'without-copy',
    admission: 'code',
    perServer: 'several',
    checks: [...commonChecks, 'addresses', 'hsm-backup'],
    secrets: 'It sees the keys of its unlocked HSMs, and its own seal.',
    loss: 'Its loss costs no KMS key of a key store whose tenant has the secrets to restore it.',
    theft: 'Anyone who steals it gains the keys of its HSMs that unlock automatically.',
    giveUp: 'yes',
    remove: 'yes',
    cutOff: STOP_HSMS,
  },
  'tenant-hsm-host': {
    title: 'tenant’s HSM host',
    link: HSM_HOST,
    port: 2220,
    owner: 'tenant',
    // Root gets a user's unit too, because the profile is in a home folder.
    unit: { manager: 'user', reload: NO_RELOAD, guide: GUIDE },
    settings: ['seal', 'devices'],
    seal: 'without-copy',
    admission: 'profile',
    perServer: 'several',
    checks: [...commonChecks, 'account', 'hsm-backup'],
    secrets: 'It sees the keys of its unlocked HSMs, its own seal, and the access key of its profile.',
    loss: 'Its loss costs no KMS key while you have the secrets of its key stores.',
    theft:
      'Anyone who steals it gains the keys of its HSMs that unlock automatically, the access key, and any secrets left on it.',
    giveUp: 'yes',
    remove: 'yes',
    cutOff: STOP_HSMS,
  },
  'volume-host': {
    title: 'volume host',
    link: VOLUME_HOST,
    port: 4570,
    owner: 'operator',
    unit: { manager: 'system-for-root', reload: NO_RELOAD, guide: GUIDE },
    settings: ['volume-listen'],
    seal: 'none',
    admission: 'code',
    perServer: 'one',
    checks: [...commonChecks, 'addresses'],
    secrets: 'It sees the data keys and the content of the volumes in use.',
    loss: 'Its loss costs what was written to volumes since the backup last captured them.',
    theft:
      'Anyone who steals it gains the unencrypted volumes, and the pre-shared key of its link to the server.',
    giveUp: 'yes',
    remove: { not: 'The server keeps volumes nowhere else. To replace a lost one, mark it as lost.' },
    cutOff: { not: 'Stop its service instead. That ends all connections, and it forgets its data keys.' },
  },
};
