/**
 * Classifies every secret that a server stores or derives, so that the custody report cannot overlook one
 * (docs/internals/custody-model.md#access-to-machines-and-files). Each secret is either tracked by the
 * report, covered by another secret, or harmless for a stated reason. The tables are exhaustive, so a new
 * kind of secret does not compile until it has an entry.
 *
 * A token is a secret in encrypted form, as the database stores it. Domain keys encrypt the tokens. The
 * domain state holds the domain keys and the server's other internal keys, and the seal protects it.
 */

import type { KdfPurpose } from '@lockholm/base/crypto/kdf';
import { API_PROCESS, ENGINE } from '@lockholm/custody-rules/names';
import type { DomainSecret } from '@lockholm/keys/engine/protocol/binding';
import type { RowSecret } from '@lockholm/platform/database/table';

interface Tracked {
  readonly openedBy: 'seal' | 'domain-key';
  /** The process that has the secret in plaintext. */
  readonly inMemoryOf: string;
  /** What a holder of the secret gains. */
  readonly gives: string;
  /** The action that makes a stolen copy useless. */
  readonly endedBy: string;
}

/** The secrets in the database and its backups. collect/secrets/secrets.ts generates their facts. */
export const trackedSecrets = {
  'domain-key': {
    openedBy: 'seal',
    inMemoryOf: ENGINE,
    gives: 'every token that is stored under it',
    endedBy: 'rotate the domain key',
  },
  'session-key': {
    openedBy: 'seal',
    inMemoryOf: ENGINE,
    gives: 'a session of any user or role of any account',
    endedBy: 'end all sessions',
  },
  'key-material': {
    openedBy: 'domain-key',
    inMemoryOf: ENGINE,
    gives: 'all data that is encrypted under it',
    endedBy: 'encrypt the data again under a new key',
  },
  'access-key-secret': {
    openedBy: 'domain-key',
    inMemoryOf: ENGINE,
    gives: 'the calls of its account',
    endedBy: 'replace the access keys',
  },
  'store-credential': {
    openedBy: 'domain-key',
    inMemoryOf: API_PROCESS,
    gives: 'the use of all keys of a custom key store',
    endedBy: 'disconnect the key store while the data is not needed',
  },
} as const satisfies Readonly<Record<string, Tracked>>;
export type TrackedKind = keyof typeof trackedSecrets;

/**
 * The classification of a secret. A string names the secret that covers it: only the holders of the covering
 * secret can obtain the classified secret, and they gain nothing more from it.
 *
 * collect/machines/machine.ts has the facts of the seal, collect/machines/key-hosts.ts those of a pre-shared
 * key, and collect/hsms/hsm.ts those of an HSM's storage key and unlock code.
 */
type Entry =
  | TrackedKind
  | 'seal'
  | 'key-host-key'
  | 'hsm-storage-key'
  | 'hsm-unlock-code'
  | { readonly harmless: string };

const noContent = { harmless: 'It opens headers, metadata and lists of parts, but no content.' };
const backupLayer = {
  harmless:
    'It opens a backup’s rows and audit log, which the data folder stores unencrypted. The server’s user counts as reading that anyway.',
};
const tlsAuthority = {
  harmless: 'It opens nothing stored. To impersonate the server, a client must call the thief.',
};
const noSecret = { harmless: 'It has no secret.' };

/**
 * The classification of every kind of token, and of the member `secret` of every database table.
 *
 * @public No code reads this table. It makes an unclassified secret a type error.
 */
export const rowSecrets: Readonly<Record<RowSecret, Entry>> = {
  'key-material': 'key-material',
  's3-root': 'key-material',
  'access-key-secret': 'access-key-secret',
  'store-credential': 'store-credential',
  'import-key': { harmless: 'It opens only wrapped material, which is never stored. No backup has it.' },
  'domain-state': 'seal',
  'bucket-key': noContent,
  'tls-authority': tlsAuthority,
  // collect/shared/earlier-keys.ts covers the materials that a data key was wrapped under before.
  'data-key': 'key-material',
};

/**
 * The classification of every secret in the domain state.
 *
 * @public No code reads this table. It makes an unclassified secret a type error.
 */
export const domainSecrets: Readonly<Record<DomainSecret, Entry>> = {
  keys: 'domain-key',
  current: 'domain-key',
  sessionKeys: 'session-key',
  // Forging a row needs access to the database, and with that access the seal decrypts everything anyway. The
  // row key, which authenticates database rows, is replaced together with the seal.
  rowKey: 'seal',
  formerRowKey: 'seal',
  materialIdKey: {
    harmless: 'It confirms a guess of a whole key, and yields the log’s key, which only signs.',
  },
  fingerprintKey: { harmless: 'It only confirms a guess of a whole key.' },
};

/** The classification of every derived key, by the purpose for which it is derived. */
export const derivedKeys: Readonly<Record<KdfPurpose, Entry>> = {
  admission: { harmless: 'It works once, and its file is on a host that has the key that it fetches.' },
  'backup-file': backupLayer,
  'backup-key': backupLayer,
  'backup-name': backupLayer,
  'backup-name-iv': backupLayer,
  'domain-state': 'seal',
  'hsm-backup': 'hsm-storage-key',
  'hsm-code-proof': 'hsm-unlock-code',
  'hsm-host': 'seal',
  'hsm-host-secret': 'seal',
  'hsm-log': 'hsm-storage-key',
  'hsm-message': 'key-material',
  'hsm-peer': noContent,
  'hsm-superblock': 'hsm-storage-key',
  'hsm-unlock': 'hsm-unlock-code',
  'hsm-unlock-code': 'hsm-unlock-code',
  'log-key': { harmless: 'It signs checkpoints and reports, and opens nothing.' },
  'object-head': noContent,
  'object-key': 'key-material',
  'object-manifest': 'key-material',
  'object-part': 'key-material',
  'object-parts': noContent,
  'object-stream': 'key-material',
  'object-sums': 'key-material',
  's3-root': 'key-material',
  'seal-content': 'seal',
  'seal-slot': 'seal',
  'snapshot-checksum': 'key-material',
  'symmetric-default': 'key-material',
  'volume-attachment': 'key-material',
  'volume-key-ended': 'key-material',
};

/**
 * Maps file paths to the secret that they contain or that decrypts them. `rows` stands for all of
 * `rowSecrets`. A test compares these lists with real folders.
 */
type Files = readonly (readonly [path: RegExp, has: Entry | 'rows'])[];

export const dataFolderFiles: Files = [
  [/^seal(?:\.new|\.generation-[0-9]+(?:\.new)?)?$/, 'seal'],
  [/^(?:seal-pin-refused|\.seal\.saved(?:\.new)?)$/, noSecret],
  [/^key-host-key$/, 'key-host-key'],
  [/^credentials$/, 'access-key-secret'],
  [/^lockholm\.db(?:-wal|-shm|\.new)?$/, 'rows'],
  [/^objects\//, 'key-material'],
  [
    /^orders\//,
    {
      harmless:
        'Only the authority opens it, and collect/copies/disclosures.ts counts that it has the content.',
    },
  ],
  [/^volumes\/[^/]+\/slots-/, 'key-material'],
  [/^volumes\/(?:lock\.|[^/.]+\/(?:[^/.]+\.map|writers$))/, noSecret],
  [/^(?:hsm|hsm-backups|spare-images)\//, 'hsm-storage-key'],
  [/^tls\//, tlsAuthority],
  [/^(?:journal|tiles|volume-captures|hsm-marks)\//, noSecret],
  [/^(?:history|last-drill|recover|unsaved-keys)\.json(?:\.\d+\.new)?$/, noSecret],
  [/^(?:replaced|recovering|drill|lockholm-drill-[^/]+)\//, 'rows'],
  [/^spill-[0-9a-f-]{36}$/, noSecret],
  [/^trust-nothing\.pem$/, noSecret],
  [/^(?:api-|drill-)?lock\.(?:db|db-journal|pid)$/, noSecret],
  [
    /^(?:VERSION|node|ca-choice|recovery-mode|config|erasure-failed|start-reserve|restore\.json|later-calls\.jsonl)$/,
    noSecret,
  ],
];

export const backupFiles: Files = [
  [/^(?:points|snapshots|partial)\//, 'rows'],
  [/^(?:ranges\/|files\/\w\w\/(?:objects|volume-blocks|volume-changes)\+)/, 'key-material'],
  [/^(?:clusters\/|files\/\w\w\/hsm-backups\+)/, 'hsm-storage-key'],
  [/^(?:content\/|start\/|end\/|files\/\w\w\/(?:journal|volume-captures)\+|repository\.json$)/, noSecret],
];
