/** The compiler closes the inventory over tokens, labels and tables. These tests close it over files. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { readdir, readFile } from 'node:fs/promises';
import { join, relative } from 'node:path';
import { test } from 'node:test';
import { ApiClient } from '../../src/cli/client/api-client.ts';
import { loadProfile } from '../../src/cli/client/api-profile.ts';
import {
  backupFiles,
  dataFolderFiles,
  derivedKeys,
} from '../../src/custody-report/sources/records/inventory.ts';
import { tokenKinds } from '../../src/keys/engine/protocol/binding.ts';
import { allTables } from '../../src/operator/subsystems.ts';
import { HsmUser } from '../support/cloudhsm.ts';
import { allowOnDemandBackups } from '../support/server.ts';
import { root } from '../system/clients/environment.ts';
import { startRunning } from './running.ts';

allowOnDemandBackups();

const filesIn = async (folder: string): Promise<readonly string[]> =>
  (await readdir(folder, { recursive: true, withFileTypes: true }))
    .filter((entry) => entry.isFile())
    .map(({ parentPath, name }) => relative(folder, join(parentPath, name)));

test('each table names its kind of token as its secret, and only external key stores and HSM machines reuse a kind', () => {
  const named = allTables
    .filter(({ token }) => token !== 'none')
    .map(({ secret }) => secret !== 'none' && secret.kind);
  // The proxy has access keys of its own, and its client has credentials of stores. The key of a machine is
  // one too.
  assert.deepEqual(
    named.sort(),
    [...tokenKinds, 'access-key-secret', 'store-credential', 'store-credential'].sort(),
  );
});

test('no label reaches HKDF without an entry', async () => {
  for (const file of await filesIn(join(root, 'src'))) {
    const text = await readFile(join(root, 'src', file), 'utf8');
    if (!/\bhkdf(?:Sync)?\(/.test(text)) continue;
    const labels = [...text.matchAll(/'lockholm\/([a-z-]+)\/1'/g)];
    assert.ok(labels.length > 0 && labels.every(([, purpose = '']) => purpose in derivedKeys), file);
  }
});

test('every file of a data folder and of a backup has an entry', async (t) => {
  const server = await startRunning();
  const user = new HsmUser(server);
  t.after(async () => {
    user.close();
    await server.stop();
  });
  await user.active();
  const api = new ApiClient(await loadProfile(server, {}));
  await api.s3({ method: 'PUT', bucket: 'files' });
  for (const size of [10, 2 ** 21])
    await api.s3({ method: 'PUT', bucket: 'files', key: String(size), body: randomBytes(size) });
  const backup = join(server.folder, 'backup');
  assert.equal((await server.command('backup', 'create', backup)).code, 0);
  const unlisted = async (folder: string, entries: typeof backupFiles) =>
    (await filesIn(folder)).filter((file) => !entries.some(([path]) => path.test(file)));
  assert.deepEqual(
    [await unlisted(server.data, dataFolderFiles), await unlisted(backup, backupFiles)],
    [[], []],
  );
});
