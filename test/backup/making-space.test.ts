/** Pruning gives up the last complete recovery point only if a new one then fits. */
import assert from 'node:assert/strict';
import { mkdir, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { guardRemovals } from '../../src/backup/repository/removals.ts';
import { copyName } from '../../src/backup/repository/repository.ts';
import { openSession } from '../../src/backup/write/session.ts';
import { temporaryFolder } from '../platform/audit/sample.ts';
import { ignore, memoryServer, rowOf } from './in-memory.ts';

/** The repository has `kept` and `old`. Then `new` has replaced `old`, and has found no space. */
async function setUp(t: TestContext) {
  const { source, parts, commits, files, unguarded } = memoryServer();
  const disk = { capacity: 420_000, keepsVersions: false };
  const access = guardRemovals({
    ...unguarded,
    keepsVersions: async () => disk.keepsVersions,
    spaceForContent: async () =>
      [...files].reduce(
        (left, [name, { length }]) => left - (name.startsWith('files/') ? length : 0),
        disk.capacity,
      ),
  });
  const { tableNamed } = source;
  source.tableNamed = (name) => ({ ...tableNamed(name), charges: { of: () => ({ bucket: 'files' }) } });
  source.data = await temporaryFolder(t);
  await mkdir(join(source.data, 'objects'));
  const { writer, maintain } = await openSession(parts, access, ignore);
  const save = (withSnapshot = false) => writer.write(withSnapshot).then(() => writer.copied());
  const pathOf = (name: string) => join(source.data, 'objects', name);
  async function put(id: string, name: string, size: number) {
    await writeFile(pathOf(name), Buffer.alloc(size, 1));
    commits.push(rowOf('note', { path: `objects/${name}`, sizes: { min: size, max: size } }, id));
    await save();
  }
  await put('a', 'kept', 200_000);
  await put('b', 'old', 150_000);
  // A snapshot has every row of `commits`, so the overwritten one must go.
  commits[1] = rowOf('heartbeat', {});
  await put('b', 'new', 100_000);
  return {
    disk,
    loseNew: () => rm(pathOf('new')),
    prune: () => maintain(save, true, false),
    copies: () => ['kept', 'old', 'new'].filter((name) => files.has(copyName(`objects/${name}`))),
  };
}

test('content that the repository has already does not keep new content out', async (t) => {
  const { prune, copies } = await setUp(t);
  await prune();
  assert.deepEqual(copies(), ['kept', 'new']);
});

test('old content stays if the space that it frees would only refill the reserve', async (t) => {
  const { disk, prune, copies } = await setUp(t);
  disk.capacity = 280_000;
  await assert.rejects(prune(), /--allow-incomplete/);
  assert.deepEqual(copies(), ['kept', 'old']);
});

test('old content stays in a bucket with versioning, where its removal frees nothing', async (t) => {
  const { disk, prune, copies } = await setUp(t);
  disk.keepsVersions = true;
  await assert.rejects(prune(), /--allow-incomplete/);
  assert.deepEqual(copies(), ['kept', 'old']);
});

test('if the new snapshot fails after old content was removed, the error does not deny the removal', async (t) => {
  const { loseNew, prune } = await setUp(t);
  await loseNew();
  await assert.rejects(prune(), /was removed to make space/);
});
