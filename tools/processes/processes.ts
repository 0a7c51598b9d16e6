/**
 * Lockholm's processes, with the secrets that each can see. docs/internals/security-model.md shows this
 * table, and test/architecture/ checks it.
 */
import { parseFile } from './imports.ts';

/** The files in src/ without which a secret cannot be opened by Lockholm's own code. */
export const sensitiveCode = {
  tokens: 'keys/engine/tokens.ts',
  'the seal': 'keys/seal/file/document.ts',
  'HSM files': 'keys/hsm/files/store.ts',
  'PKCS#11 modules': 'keys/pkcs11/module.ts',
  'S3 objects': 's3/envelope/object-key.ts',
  volumes: 'keys/volume-host/store/cipher.ts',
  backups: 'backup/repository/cipher.ts',
} as const;

export interface Process {
  readonly name: string;
  /** The files in src/ that it starts from, including those of its threads. */
  readonly entries: readonly string[];
  /** What it has in plaintext while it works as designed. */
  readonly secrets: string;
  /** The sensitive code that it can load. Extending this list moves a trust boundary. */
  readonly opens: readonly (keyof typeof sensitiveCode)[];
}

const SERVE = [
  'main.ts',
  'cli/commands/serve.ts',
  'server/supervisor/serve.ts',
  'server/supervisor/temporary-data.ts',
];

export const supervisor: Process = {
  name: 'supervisor (`lockholm serve`)',
  entries: [...SERVE, 'server/supervisor/local-keys.ts'],
  secrets:
    'The root key and what is derived from it: the host secrets of HSMs and the backup key. The keys of slots, the shares of a quorum, ' +
    'the settings, and the pre-shared keys of hosts.',
  opens: ['the seal'],
};

export const keyHost: Process = {
  name: '`lockholm serve --as key-host`',
  entries: ['main.ts', 'cli/commands/machine/key-host.ts', 'server/key-host/serve.ts'],
  secrets:
    'The root key and what is derived from it, the keys of slots, the shares of a quorum, and the pre-shared key of ' +
    '[its servers](design.md#the-key-host). It starts their engines, and relays their calls without parsing them. It records which keys they use.',
  opens: ['the seal'],
};

export const processes: readonly Process[] = [
  supervisor,
  {
    name: 'supervisor with a key host',
    entries: [...SERVE, 'server/key-host/client.ts'],
    secrets:
      'The pre-shared keys of hosts, the settings, the host secrets of HSMs and the backup key. It relays the calls to the ' +
      'engines, with their plaintext. It has no seal to open.',
    opens: ['the seal'],
  },
  keyHost,
  {
    name: '`lockholm serve --check`',
    entries: ['main.ts', 'cli/commands/serve.ts', 'server/supervisor/check.ts'],
    secrets:
      "The settings, and the files that they name: the seal's file, TLS keys and the pre-shared keys of hosts. It reads the database, and starts no server.",
    opens: ['the seal'],
  },
  {
    name: 'check of init files',
    entries: ['operator/init/check-main.ts'],
    secrets:
      'The secrets in init files. It loads the services to check those files, and ends before the seal is opened.',
    opens: ['S3 objects'],
  },
  {
    name: 'launcher',
    entries: ['base/processes/launcher.ts'],
    secrets:
      'None. It enters [the sandbox](design.md#the-sandbox), and becomes the API process, the volume host, the slow engine or an HSM.',
    opens: [],
  },
  {
    name: 'API process, with its threads, confined',
    entries: [
      'server/api-process/main.ts',
      'platform/database/sqlite/worker.ts',
      'platform/database/sqlite/erase-worker.ts',
      'platform/database/sqlite/checkpoint-worker.ts',
      'platform/database/sqlite/integrity-worker.ts',
      's3/content/body-worker.ts',
      'custody-report/thread/worker.ts',
    ],
    secrets:
      'Everything in requests and responses: plaintext, data keys, SSE-C keys, new access keys and session secrets. The keys of objects, buckets and ' +
      'volumes in use, the signing keys of the day, and the keys of writers of the audit log. ' +
      'The credentials of key stores, the database and buckets. TLS keys, the backup key, and the ' +
      'pre-shared keys of hosts and attachments. It has no stored key material, but can have an engine use any of it.',
    opens: ['S3 objects', 'volumes', 'backups'],
  },
  {
    name: 'two engines, sandboxed',
    entries: ['keys/engine/main.ts'],
    secrets:
      'The root key; the domain, row, session and log keys; and everything in a *token*: key material, access key secrets and the credentials of ' +
      'key stores. The plaintext and data keys of their calls.',
    opens: ['tokens'],
  },
  {
    name: 'HSM host',
    entries: ['keys/hsm-host/main.ts'],
    secrets:
      'The pre-shared keys for [connections between hosts](design.md#hsm-hosts). It has the encrypted files and backups of HSMs. It passes ' +
      'on the sockets of clients and of host secrets without reading them, though it could.',
    opens: [],
  },
  {
    name: 'each HSM, sandboxed',
    entries: ['keys/hsm/main.ts'],
    secrets:
      "One cluster's keys, the passwords of its users, its storage key and host secret, the PIN of its device, and the data of its calls.",
    opens: ['HSM files'],
  },
  {
    name: 'broker',
    entries: ['keys/hsm-host/broker/main.ts'],
    secrets:
      "The PIN of one cluster's [device](design.md#pkcs11), and the data of its calls. The vendor's native module runs in it.",
    opens: ['PKCS#11 modules'],
  },
  {
    name: 'program of a PKCS#11 seal slot',
    entries: ['keys/seal/device-main.ts'],
    secrets:
      "The PIN, the supervisor's environment, and the slot's key, which opens the seal. The vendor's native module runs in it.",
    opens: ['PKCS#11 modules'],
  },
  {
    name: 'volume host, confined',
    entries: ['keys/volume-host/main.ts'],
    secrets:
      'The data keys and plaintext of attached volumes, and of snapshots that it reads, writes or copies. The pre-shared keys of attachments.',
    opens: ['volumes'],
  },
  {
    name: 'process of a backup repository, confined',
    entries: ['backup/repository/main.ts'],
    secrets:
      "For a bucket, the backup key and the bucket's credentials. Rows, the audit log, objects and the blocks of encrypted volumes pass through it encrypted.",
    opens: ['backups'],
  },
  {
    name: '`lockholm serve --as hsm-host`, or `tenant-hsm-host`',
    entries: ['main.ts', 'cli/commands/machine/hsm-host.ts', 'server/supervisor/serve-hsms.ts'],
    secrets:
      "The seal of its own machine, the host secrets of that machine's HSMs, and the pre-shared key of its server. On a tenant's machine, the credential with which it reports its address. It starts an HSM host.",
    opens: ['the seal'],
  },
  {
    name: '`lockholm serve --as volume-host`',
    entries: ['main.ts', 'cli/commands/machine/volume-host.ts', 'server/supervisor/serve-volumes.ts'],
    secrets:
      'The pre-shared key of [its nodes](design.md#volumes). It starts a volume host and relays their calls to it, with data keys and blocks in plaintext.',
    opens: [],
  },
  {
    name: '`lockholm backup drill` and `retrieve`',
    entries: ['main.ts', 'cli/commands/backup/index.ts', 'server/drill/run.ts', 'server/drill/retrieval.ts'],
    secrets:
      "The root key, the backup key and the credentials of the backup's bucket. It is the supervisor of [a restored copy](design.md#restore-drills), whose API process sends a drill only counts. [A retrieval](design.md#retrieving-objects) also has the selected objects in plaintext, and a tenant's credentials.",
    opens: ['the seal', 'S3 objects', 'volumes', 'backups'],
  },
  {
    name: 'bridge (`lockholm hsm pkcs11`)',
    entries: ['main.ts', 'cli/commands/hsm/index.ts'],
    secrets: 'The passwords of HSM users, and everything that PKCS#11 applications send and receive.',
    opens: [],
  },
  {
    name: 'all other commands together',
    entries: [
      'main.ts',
      'server/key-host/commands.ts',
      ...parseFile('main.ts').onDemand.filter((path) => !path.startsWith('server/')),
    ],
    secrets:
      'What their user gives or receives: access keys, HSM passwords, unlock codes, shares, key material to import, files to encrypt and their data keys, and the blocks of a connected ' +
      'volume. `init`, `doctor`, `seal create`, `backup restore`, `recover`, and other `backup` commands that are given a seal, have the root key. `backup restore` and `upgrade` open the database.',
    opens: ['the seal', 'S3 objects', 'volumes', 'backups'],
  },
];
