/** What a new process knows about content that the backup could not read, and when it copies that content. */

import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { ArchiveWriter } from '../../src/backup/repository/archive.ts';
import { copyName, pointName } from '../../src/backup/repository/repository.ts';
import { verifyRepository } from '../../src/backup/verify/repository.ts';
import { blockPath, captureTable, encodeEntry, Manifest } from '../../src/backup/volumes/capture.ts';
import { KnownDamage } from '../../src/backup/write/damage.ts';
import { MAX_LISTED } from '../../src/backup/write/losses.ts';
import { openSession } from '../../src/backup/write/session.ts';
import { DAY_MS } from '../../src/base/clock.ts';
import { BLOCK_SIZE } from '../../src/keys/volume-host/layout.ts';
import { untypedTable } from '../../src/platform/database/table.ts';
import { temporaryFolder } from '../platform/audit/sample.ts';
import { deleteRow } from '../support/rows.ts';
import { authenticator, hang, ignore, memoryServer, rowOf } from './in-memory.ts';

async function setUp(t: TestContext) {
  const server = memoryServer();
  const { source, parts, repository, unguarded, commits } = server;
  source.data = await temporaryFolder(t);
  const { getTogether } = source.rows;
  t.mock.method(source.rows, 'getTogether', async (refs: Parameters<typeof getTogether>[0]) =>
    (await getTogether(refs)).filter(Boolean),
  );
  let damage = new KnownDamage(source);
  const open = () => openSession(parts, repository, ignore, damage);
  let session = await open();
  const save = (withSnapshot = false) =>
    session.writer.write(withSnapshot).then(() => session.writer.copied());
  await save();
  return {
    ...server,
    save,
    session: () => session,
    damage: () => damage,
    lacking: () => session.describe().lacking,
    losses: async () => (await verifyRepository(unguarded)).losses,
    maintain: () => session.maintain(save, false),
    retry: () => session.writer.retries.findReady(true).then(() => save()),
    snapshots: async () => (await repository.list('snapshots')).length,
    async restart() {
      damage = new KnownDamage(source);
      session = await open();
      await session.writer.copied();
    },
    async put(table: string, id: string, value: object = { path: id }) {
      commits.push(rowOf(table, value, id));
      await source.rows.commit(untypedTable(table).insert(id, { ...value }));
    },
    bringBack: (path: string) => writeFile(join(source.data, path), path),
  };
}

const ONE = '1 item that the server could not read';

test('a loss outlasts restarts until its content is copied or deleted, which needs no snapshot', async (t) => {
  const server = await setUp(t);
  const { put, save, restart, retry, lacking, losses, files } = server;
  for (const id of ['back', 'gone']) await put('note', id).then(() => save());
  await restart();
  assert.match(lacking() ?? '', /^2 items/);
  const before = [...files.keys()];
  await retry();
  assert.deepEqual([...files.keys()], before);

  await server.bringBack('back');
  await retry().then(restart);
  assert.deepEqual([lacking(), (await losses()).length, files.has(copyName('back'))], [ONE, 1, true]);
  await deleteRow(server.source.rows, 'note', 'gone');
  await retry().then(restart).then(server.maintain);
  assert.deepEqual([lacking(), await losses(), await server.snapshots()], [undefined, [], 1]);
});

test('a loss is found behind a recovery point that does not count losses', async (t) => {
  const { put, save, session, repository, restart, lacking } = await setUp(t);
  await put('note', 'a').then(() => save());
  const { summary, hash: previous } = session().writer.head ?? assert.fail();
  const { lacking: _, ...point } = { ...summary, number: 3, previous, content: null, pending: [] };
  await new ArchiveWriter(repository, pointName(3)).publish(point, authenticator);
  await restart();
  assert.equal(lacking(), ONE);
});

test('without losses, a new writer reads no content index of a recovery point', async (t) => {
  const { put, save, bringBack, restart, repository, session } = await setUp(t);
  await bringBack('a');
  await put('note', 'a').then(() => save());
  const content = session().writer.head?.summary.content;
  await save();
  const read = t.mock.method(repository, 'read');
  await restart();
  assert.ok(read.mock.callCount() > 0 && read.mock.calls.every(({ arguments: [name] }) => name !== content));
});

test('a snapshot ends no loss before its own content is copied', async (t) => {
  const server = await setUp(t);
  await server.put('note', 'a').then(() => server.save());
  const copying = Promise.withResolvers<void>();
  await server.restart();
  t.mock.method(server.unguarded, 'copy', () => {
    copying.resolve();
    return hang();
  });
  await server.session().writer.write(true);
  await copying.promise;
  assert.equal(server.lacking(), ONE);
  assert.match((await server.losses()).join(), /lacks the content of note a/);
});

test('content that is gone causes few snapshots, and pruning resumes as soon as it is back', async (t) => {
  const server = await setUp(t);
  const { state, restart, retry, maintain, snapshots } = server;
  await server.put('note', 'a').then(() => server.save());
  for (let hour = 0; hour < 12; hour++) {
    state.time += DAY_MS / 24;
    await restart().then(retry);
    server.damage().mayBeRepaired = true;
    await maintain();
  }
  assert.deepEqual([server.lacking(), await snapshots()], [ONE, 3]);
  await server.bringBack('a');
  await retry().then(restart).then(maintain);
  assert.deepEqual([server.session().describe().pruningStopped, await snapshots()], [undefined, 4]);
});

test('one snapshot copies the losses that are too many to list', async (t) => {
  const server = await setUp(t);
  const ids = Array.from({ length: MAX_LISTED + 1 }, (_, i) => String(i));
  for (const id of ids) await server.put('note', id, { path: 'a' });
  await server.save().then(server.restart).then(server.maintain);
  assert.match(server.lacking() ?? '', /^more than 1000 items/);
  await server.bringBack('a');
  await server.retry().then(server.restart).then(server.maintain);
  assert.deepEqual([server.lacking(), await server.losses(), await server.snapshots()], [undefined, [], 2]);
});

test('a damaged row counts as lost after a restart, although the server can read it', async (t) => {
  const { put, commits, save, restart, retry, lacking } = await setUp(t);
  await put('key', 'a', {});
  commits[0] = { ...rowOf('key', {}), mac: Buffer.alloc(33) };
  await save().then(restart).then(retry);
  assert.equal(lacking(), ONE);
});

test('after a restart, a damaged copy does not pass for the content that the server has lost', async (t) => {
  const server = await setUp(t);
  const { files, source, lacking } = server;
  await server.bringBack('a');
  await server.put('note', 'a').then(() => server.save());
  await rm(join(source.data, 'a'));
  files.set(copyName('a'), Buffer.alloc(40));
  server.damage().add(copyName('a'));
  await server.maintain().then(server.restart).then(server.retry);
  assert.equal(lacking(), ONE);
});

test('a block of a volume is copied once its host can read it', async (t) => {
  const server = await setUp(t);
  const { source, lacking, files } = server;
  const block = Buffer.from('block');
  const sha256 = hash('sha256', block, 'hex');
  const manifest = new Manifest(encodeEntry([0, sha256]));
  const capture = {
    id: 'backup-a',
    disk: 'vol-a',
    time: 0,
    pool: 'pool',
    size: BLOCK_SIZE,
    encrypted: true,
    sha256: hash('sha256', manifest.bytes, 'hex'),
  };
  const { tableNamed } = source;
  source.tableNamed = (name) => (name === captureTable.name ? captureTable : tableNamed(name));
  source.captures.list = async () => [capture];
  source.captures.readManifest = async () => manifest;
  source.captures.readBlock = ignore;
  await server.put(captureTable.name, capture.id, capture);
  await server.save().then(server.restart).then(server.retry);
  assert.equal(lacking(), ONE);
  source.captures.readBlock = async () => block;
  await server.retry().then(server.restart);
  assert.deepEqual([lacking(), files.has(copyName(blockPath(sha256)))], [undefined, true]);
});
