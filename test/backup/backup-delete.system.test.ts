/** Backups that are deleted: their files go, their record stays. */
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { rename, symlink } from 'node:fs/promises';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { callOperator } from '../../src/cli/client/operator-client.ts';
import { lockholm } from '../support/command-line.ts';
import { allowOnDemandBackups, startServer, type TestServer } from '../support/server.ts';
import { temporaryFolder } from '../support/temporary-folder.ts';

allowOnDemandBackups();

let folder: Awaited<ReturnType<typeof temporaryFolder>>;
let server: TestServer;
before(async () => {
  folder = await temporaryFolder();
  server = await startServer({ data: join(folder.path, 'data') });
});
after(async () => {
  await server.stop();
  await folder.remove();
});

const backup = async (...args: readonly string[]) =>
  lockholm(['backup', ...args, '--data', server.data, '--json']);
async function made(name: string): Promise<{ readonly id: string; readonly path: string }> {
  const path = join(folder.path, name);
  const { stdout, stderr } = await backup('create', path);
  const { BackupId } = JSON.parse(stdout || '{}');
  assert.ok(BackupId, stderr);
  return { id: BackupId, path };
}

test('a backup is deleted once from its original location, and its record is kept', async () => {
  const { id, path } = await made('one');
  assert.equal((await backup('delete', id)).code, 2);
  assert.equal((await backup('delete', id, '--yes')).code, 0);
  assert.equal(existsSync(path), false);
  const again = await backup('delete', id, '--yes');
  assert.match(again.stderr, /only a complete one is deleted/);
  const { Backups } = JSON.parse((await backup('list')).stdout);
  const listed = Backups.find(({ BackupId }: { BackupId: string }) => BackupId === id);
  assert.deepEqual([listed.Status, listed.DeletedHow], ['Deleted', 'removed']);
});

test('a moved backup does not count as deleted until the operator confirms it', async () => {
  const { id, path } = await made('two');
  await rename(path, `${path}-moved`);
  const refused = await backup('delete', id, '--yes');
  assert.equal(refused.code, 1);
  assert.match(refused.stderr, /is not in .* any more.*--gone/s);
  const { stdout } = await backup('delete', id, '--gone');
  assert.deepEqual([JSON.parse(stdout).Status, JSON.parse(stdout).DeletedHow], ['Deleted', 'declared']);
  assert.equal(existsSync(`${path}-moved`), true);
  assert.match((await backup('delete', 'nosuch', '--yes')).stderr, /There is no backup nosuch/);
});

test('a symbolic link to a moved backup is not mistaken for the backup', async () => {
  const { id, path } = await made('three');
  await rename(path, `${path}-moved`);
  await symlink(`${path}-moved`, path);
  const refused = await backup('delete', id, '--yes');
  assert.equal(refused.code, 1);
  assert.match(refused.stderr, /is not in .* any more/);
  assert.equal(existsSync(join(path, 'repository.json')), true);
  const { Backups } = JSON.parse((await backup('list')).stdout);
  const listed = Backups.find(({ BackupId }: { BackupId: string }) => BackupId === id);
  assert.equal(listed.Status, 'Complete');
});

test('only one of several concurrent requests for a backup runs, and the others leave no record', async () => {
  const count = async () => (await callOperator(server.data, 'ListBackups', {})).Backups.length;
  const create = (name: string) =>
    callOperator(server.data, 'CreateBackup', { Path: join(folder.path, name) });
  const before = await count();
  await assert.rejects(create('no/where'), /make that folder first/);
  const outcomes = await Promise.all(['a', 'b', 'c'].map((name) => create(name).then(() => '', String)));
  assert.equal(outcomes.filter((text) => text.includes('A backup is being written')).length, 2);
  assert.equal(await count(), before + 1);
});
