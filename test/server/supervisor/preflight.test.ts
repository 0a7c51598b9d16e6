/** The folders and files with which a server, a node or a key host refuses to start. */
import assert from 'node:assert/strict';
import fs, { chmodSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { after, test } from 'node:test';
import { lockPartialFolder } from '../../../src/backup/restore/partial-folder.ts';
import { openDataFolder } from '../../../src/base/files/data-folder.ts';
import { hsmsPath } from '../../../src/keys/hsm-host/files.ts';
import { requireSealFolder } from '../../../src/keys/seal/create.ts';
import { connectToStore } from '../../../src/platform/database/postgres/connect.ts';
import { machineKinds } from '../../../src/platform/machines/kinds.ts';
import { nodeName } from '../../../src/server/api-process/node-name.ts';
import { serveKeys } from '../../../src/server/key-host/serve.ts';
import { requireOwnFolder } from '../../../src/server/supervisor/claim-folder.ts';
import {
  checkEveryStart,
  checkFirstStart,
  checkSeal,
  requireTlsFiles,
  requireWholeFolder,
} from '../../../src/server/supervisor/preflight.ts';
import { loadSettings, type Settings } from '../../../src/settings/settings.ts';
import { failingWith, replaceBuiltin } from '../../support/replace-builtin.ts';

const parent = mkdtempSync(join(tmpdir(), 'lockholm-preflight-'));
after(() => rmSync(parent, { recursive: true }));

/** Returns the settings for a new folder that has these files. */
function settingsWith(files: readonly string[], flags: Record<string, string> = {}): Settings {
  const cwd = mkdtempSync(join(parent, 'site-'));
  for (const path of files.map((file) => join(cwd, file))) {
    mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
    writeFileSync(path, '');
  }
  return loadSettings({ flags: { data: 'data', listen: '127.0.0.1:0', ...flags }, env: {}, cwd });
}

const NODE = { store: 'postgres://db.example/lockholm' };
const KEY_HOST = { keyHost: { host: 'keys.example', port: 4571 } };

test('a node needs an empty folder, and either a lasting seal or a key host', async () => {
  for (const [settings, message] of [
    [settingsWith(['data/lockholm.db']), /has the data of another server/],
    [settingsWith([]), /Give every node a copy of the same seal/],
    [settingsWith(['next-seal'], { seal: 'next-seal' }), /is discarded at the next start/],
    [{ ...settingsWith(['seal'], { seal: 'seal' }), ...KEY_HOST }, /is still here/],
    [{ ...settingsWith([]), ...KEY_HOST }, /key-host-key/],
  ] as const)
    await assert.rejects(checkEveryStart({ ...settings, ...NODE }), message);
});

test('a first start needs the folder of its seal, its repository and its certificate', async () => {
  const unmounted = settingsWith([], { seal: 'unmounted/seal' });
  await assert.rejects(checkFirstStart(unmounted), /unmounted/);
  checkSeal({ ...unmounted, ...KEY_HOST });
  await assert.rejects(checkFirstStart(settingsWith([], { backup: 'nowhere' })), /backup \S+nowhere: /);
  assert.throws(
    () => requireTlsFiles({ ...unmounted, tlsCert: join(parent, 'none') }),
    /--tls-cert .* does not exist/,
  );
});

test('a data folder that has lost a part is refused, and the part is named', () => {
  const parts = { 'lockholm.db': 'data/lockholm.db', node: 'data/node', journal: 'data/journal/0.blocks' };
  requireWholeFolder(settingsWith(Object.values(parts)), undefined);
  for (const [name, lost] of Object.entries(parts)) {
    const { data } = settingsWith(Object.values(parts).filter((file) => file !== lost));
    assert.throws(
      () => requireWholeFolder({ data, backup: null }, undefined),
      ({ message }: Error) => message.startsWith(`${join(data, name)} is missing`),
    );
  }
});

test('a key host refuses the settings of a server', async () => {
  const settings = { ...settingsWith([]), ...KEY_HOST };
  await assert.rejects(
    serveKeys(settings, () => settings),
    /A key host needs its own/,
  );
});

test('one restore at a time fills a folder, whose parent must exist', () => {
  const data = join(parent, 'restored');
  using _first = lockPartialFolder(data);
  assert.throws(() => lockPartialFolder(data), /another restore/);
  assert.throws(() => lockPartialFolder(join(data, 'below')), /its parent must exist/);
});

test('a server and each kind of machine refuse the data folders of all others', () => {
  const links = new Set(Object.values(machineKinds).map(({ link }) => link));
  for (const owner of links) {
    const { data } = settingsWith([]);
    mkdirSync(dirname(join(data, owner.mark)), { recursive: true });
    writeFileSync(join(data, owner.mark), '');
    requireOwnFolder(data, owner);
    for (const other of ['server' as const, ...links].filter((each) => each !== owner))
      assert.throws(() => requireOwnFolder(data, other), { code: 'foreign' });
  }
});

test('a key host refuses the data folder of a server or of HSMs', async () => {
  for (const partOf of [(data: string) => join(data, 'journal'), hsmsPath]) {
    const settings = settingsWith([]);
    await openDataFolder(settings.data);
    mkdirSync(partOf(settings.data), { mode: 0o700 });
    await assert.rejects(
      serveKeys(settings, () => assert.fail('it has started')),
      { code: 'foreign', message: /is the data folder of a (server|host of HSMs)/ },
    );
  }
});

test('a data folder that cannot be entered does not count as an empty one', async () => {
  const settings = settingsWith([]);
  mkdirSync(settings.data);
  chmodSync(settings.data, 0o750);
  // Root can enter every folder, so the refusal is simulated.
  using _ = replaceBuiltin(fs, 'existsSync', (path: string) => path === settings.data);
  await assert.rejects(checkEveryStart(settings), { code: 'permissions' });
});

test('a damaged name of the node is refused', async () => {
  await assert.rejects(nodeName(settingsWith(['data/node']).data), {
    code: 'foreign',
    message: /does not contain the name of a node/,
  });
});

test('a folder in which no seal can be created is refused with the reason', () => {
  for (const [code, reason] of Object.entries({
    EROFS: /is on a read-only file system/,
    EACCES: /is not writable by user/,
  })) {
    using _ = replaceBuiltin(fs, 'accessSync', failingWith(code));
    assert.throws(() => requireSealFolder(join(parent, 'seal')), reason);
  }
});

test('a missing password file is reported before the database is asked', async () => {
  await assert.rejects(
    connectToStore('postgres://user@localhost/lockholm', join(parent, 'password'), () => assert.fail()),
    { code: 'unavailable', message: /a file for the database cannot be read: ENOENT/ },
  );
});
