/** The formats of docs/internals/formats/ that are files, each with the reader that decides on its version. */
import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { openArchive } from '../../src/backup/repository/archive.ts';
import { folderRepository } from '../../src/backup/repository/folder.ts';
import { IDENTITY_FILE, readIdentity } from '../../src/backup/repository/identity.ts';
import { findIdentityDamage } from '../../src/backup/repository/identity-check.ts';
import { findNewestRecoveryPoint } from '../../src/backup/repository/newest.ts';
import { readPendingRestore } from '../../src/backup/restore/pending-restore.ts';
import { systemClock } from '../../src/base/clock.ts';
import { databasePath } from '../../src/base/files/data-files.ts';
import { openDataFolder } from '../../src/base/files/data-folder.ts';
import { lockDataFolder } from '../../src/base/files/data-lock.ts';
import { readEvidence } from '../../src/cli/commands/audit/tenant/export-file.ts';
import { readLogin } from '../../src/cli/commands/login/state.ts';
import { SpareImages } from '../../src/cloudhsm/images/spare-images.ts';
import { readBackupTarget } from '../../src/keys/hsm-host/backup-target.ts';
import { hsmMarksPath } from '../../src/keys/hsm-host/files.ts';
import { RollbackMarks } from '../../src/keys/hsm-host/rollback-marks.ts';
import { encodeDocument } from '../../src/keys/seal/file/document.ts';
import { createSealFile, loadSeal } from '../../src/keys/seal/file/file.ts';
import { encodeFrame } from '../../src/platform/audit/journal/local/frames.ts';
import { openLocalStore } from '../../src/platform/audit/journal/local/store.ts';
import { JournalFiles } from '../../src/platform/audit/journal/read-files.ts';
import { OLDEST_SCHEMA } from '../../src/platform/database/schema-version.ts';
import { readUnverifiedTable } from '../../src/platform/database/sqlite/inspect.ts';
import { refuseUnknownDatabase } from '../../src/platform/database/sqlite/known-schema.ts';
import { newestSchema } from '../../src/platform/database/sqlite/migrate.ts';
import { openSqliteStore } from '../../src/platform/database/sqlite/store.ts';
import { UseRecord, useRecordPath } from '../../src/server/key-host/use-record.ts';
import { HostedHsm } from '../support/hsm-host.ts';
import { readVectors } from '../support/vectors.ts';

interface FileFormat {
  /** The newest version that a release wrote. */
  readonly version: number;
  /** The versions to refuse. By default, they are those just below and just above `version`. */
  readonly unknown?: readonly number[];
  /** By default, the refusal must name the version. */
  readonly refusal?: RegExp;
  write(folder: string, version: number): unknown;
  readonly readers: readonly ((folder: string) => unknown)[];
}

function put(path: string, content: string | Buffer): void {
  mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
  writeFileSync(path, content, { mode: 0o600 });
}

function setUserVersion(path: string, version: number): void {
  using database = new DatabaseSync(path);
  database.exec(`PRAGMA user_version = ${version}`);
}

const sealIn = (folder: string) => join(folder, 'seal');
const openStore = async (folder: string) => (await openSqliteStore(databasePath(folder))).close();
const openUseRecord = (folder: string) => new UseRecord(folder, () => undefined)[Symbol.asyncDispose]();

async function openJournalStore(folder: string): Promise<void> {
  const store = await openLocalStore(folder, { batchIds: async () => [] } as never);
  await store.close();
}

const ORIGIN = 'https://keys.example.com';
const { store: hsmStore } = readVectors<{
  store: { hsmId: string; clusterId: string; files: Record<string, string> };
}>('hsm');

/** Starts an HSM on its files, and rejects with the reason if it halts. */
async function startHsm(folder: string, records: number): Promise<void> {
  const { hsmId, clusterId } = hsmStore;
  const hsm = new HostedHsm({ hsmId, clusterId, folder, bootstrap: 'first' });
  hsm.mark = { ...hsm.mark, records };
  try {
    await hsm.start();
    const { state, reason } = await hsm.describe();
    // The mark is invented, so an HSM that reads its files may halt for that reason.
    assert.ok(state !== 'halted' || !reason.includes('version'), reason);
  } finally {
    await hsm.stop();
  }
}

export const fileFormats: Readonly<Record<string, FileFormat>> = {
  'a data folder': {
    version: 2,
    write: (folder, version) => put(join(folder, 'VERSION'), `lockholm data format ${version}\n`),
    readers: [openDataFolder, async (folder) => (await lockDataFolder(folder, 'lock'))()],
  },
  'a SQLite database': {
    version: newestSchema(),
    unknown: [0, OLDEST_SCHEMA - 1, newestSchema() + 1],
    async write(folder, version) {
      await openStore(folder);
      setUserVersion(databasePath(folder), version);
    },
    readers: [refuseUnknownDatabase, (folder) => readUnverifiedTable(databasePath(folder), 'key'), openStore],
  },
  'an audit log in files': {
    version: 1,
    write(folder, v) {
      const head = Buffer.from(JSON.stringify({ v, first: 0, size: 0, segment: 0 }));
      put(join(folder, 'head'), encodeFrame({ mac: '', spooled: '0' }, head));
      // Opening the store removes this file.
      put(join(folder, 'head.new'), 'interrupted');
    },
    readers: [JournalFiles.open, openJournalStore],
  },
  'a plain seal': {
    version: 3,
    write(folder, version) {
      createSealFile(sealIn(folder));
      put(sealIn(folder), readFileSync(sealIn(folder), 'utf8').replace('-v3', `-v${version}`));
    },
    readers: [(folder) => loadSeal(sealIn(folder))],
  },
  'a seal with slots': {
    version: 3,
    write(folder, version) {
      createSealFile(sealIn(folder));
      put(sealIn(folder), encodeDocument({ ...loadSeal(sealIn(folder)).seal, v: version as 3 }));
    },
    readers: [(folder) => loadSeal(sealIn(folder))],
  },
  'a key usage record': {
    version: 1,
    // 0 is the number of a new database.
    unknown: [-1, 2],
    async write(folder, version) {
      await openUseRecord(folder);
      setUserVersion(useRecordPath(folder), version);
    },
    readers: [openUseRecord],
  },
  'a repository': {
    version: 5,
    unknown: [3, 6],
    write: (folder, version) => put(join(folder, IDENTITY_FILE), `{"format":${version},"id":"a"}\n`),
    readers: [
      (folder) => readIdentity(folderRepository(folder)),
      (folder) => findNewestRecoveryPoint(folderRepository(folder)),
      (folder) => findIdentityDamage(folderRepository(folder), 'a'),
    ],
  },
  'a recovery point': {
    version: 5,
    unknown: [3, 6],
    write(folder, format) {
      // An archive without records has a summary, a MAC, a checksum and the summary's length.
      const summary = JSON.stringify({ format, records: { size: 0 } });
      const signed = Buffer.concat([Buffer.from(summary), Buffer.alloc(33)]);
      const checksum = hash('sha256', Buffer.concat([Buffer.from('points/1'), signed]), 'buffer');
      put(join(folder, 'points/1'), Buffer.concat([signed, checksum, Buffer.of(0, 0, 0, summary.length)]));
    },
    readers: [(folder) => openArchive(folderRepository(folder), 'points/1')],
  },
  'a restored folder': {
    version: 2,
    refusal: /from another version/,
    write: (folder, format) => put(join(folder, 'restore.json'), JSON.stringify({ format, proofs: [{}] })),
    readers: [readPendingRestore],
  },
  'an HSM’s files': {
    version: 2,
    write(folder, version) {
      for (const [name, base64] of Object.entries(hsmStore.files)) {
        const content = Buffer.from(base64, 'base64');
        if (name.startsWith('slot') && content.length > 0) {
          // A slot has a magic number of 8 bytes, a length, a body that begins with the version, and a hash.
          const end = 12 + content.readUInt32BE(8);
          content[12] = version;
          hash('sha256', content.subarray(0, end), 'buffer').copy(content, end);
        }
        put(join(folder, name), content);
      }
    },
    // Without a rollback mark, unreadable files count as empty. With one, they count as tampering.
    readers: [(folder) => startHsm(folder, 0), (folder) => startHsm(folder, 1)],
  },
  'an HSM’s rollback mark': {
    version: 1,
    refusal: /is not an HSM rollback mark/,
    write: (folder, version) =>
      put(join(hsmMarksPath(folder), 'hsm-a'), `lockholm-hsm-mark-v${version} 1 ${'0'.repeat(32)} 1 0\n`),
    readers: [(folder) => new RollbackMarks(folder).get('hsm-a')],
  },
  'an HSM host’s backup target': {
    version: 1,
    refusal: /backup-target is damaged/,
    write: (folder, version) =>
      put(join(folder, 'backup-target'), `lockholm-hsm-backup-target-v${version} server\n`),
    readers: [readBackupTarget],
  },
  'a spare image': {
    version: 1,
    refusal: /no spare/,
    write(folder, version) {
      const content = { sha256: hash('sha256', 'image'), changes: {} };
      const image = { clusterId: 'cluster-a', backupId: 'backup-a', created: 1, content };
      put(join(folder, 'cluster-a'), `lockholm-hsm-spare-image-v${version} ${JSON.stringify(image)}\nimage`);
    },
    readers: [
      async (folder) =>
        assert.ok(await new SpareImages(folder, systemClock).newerThan(undefined, 'cluster-a'), 'no spare'),
    ],
  },
  'a log export': {
    version: 2,
    write: (folder, version) => put(join(folder, 'export'), `{"Format":"lockholm-log-export/${version}"}\n`),
    readers: [(folder) => Array.fromAsync(readEvidence(join(folder, 'export')))],
  },
  'a login file': {
    version: 2,
    write(folder, version) {
      process.env.XDG_STATE_HOME = folder;
      const name = `${hash('sha256', ORIGIN).slice(0, 32)}.json`;
      put(join(folder, 'lockholm/logins', name), JSON.stringify({ version }));
    },
    readers: [() => readLogin(ORIGIN)],
  },
};
