/** A bucket with a quota: what stops first, and what pruning may remove. */
import assert from 'node:assert/strict';
import { randomBytes, randomUUID } from 'node:crypto';
import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { getBackup } from '../../src/backup/record.ts';
import { bucketRepository, initBucketRepository } from '../../src/backup/repository/bucket.ts';
import { RepositoryCipher } from '../../src/backup/repository/cipher.ts';
import { writeCopy } from '../../src/backup/repository/copies.ts';
import { guardRemovals } from '../../src/backup/repository/removals.ts';
import { planRestore } from '../../src/backup/restore/plan.ts';
import { verifyRepository } from '../../src/backup/verify/repository.ts';
import { freeFullRepository, openSession } from '../../src/backup/write/session.ts';
import { DAY_MS } from '../../src/base/clock.ts';
import { BucketError } from '../../src/platform/bucket/errors.ts';
import { temporaryFolder } from '../platform/audit/sample.ts';
import { ignore, memoryServer, rowOf } from './in-memory.ts';
import { useMemoryBucket } from './memory-bucket.ts';

/** A server whose one object was written three times. */
async function setUp(t: TestContext) {
  const { client, objects, faults } = useMemoryBucket(t);
  await initBucketRepository(client, 'repo');
  const bucket = bucketRepository(
    client,
    new RepositoryCipher({ generation: 1, key: randomBytes(32).toString('base64') }),
  );
  const hooks = { beforeRemoval(_name: string): void {}, hasSpace: () => true };
  const spaceForContent = async () => (hooks.hasSpace() ? bucket.spaceForContent() : 0);
  const remove = async (name: string) => {
    hooks.beforeRemoval(name);
    await bucket.remove(name);
  };
  const access = guardRemovals({
    ...bucket,
    remove,
    spaceForContent,
    copy: (name, from) => writeCopy(bucket, name, from, ignore),
  });
  const { source, parts, commits, state } = memoryServer();
  const { tableNamed } = source;
  source.tableNamed = (name) => ({ ...tableNamed(name), charges: { of: () => ({ bucket: 'dumps' }) } });
  source.data = await temporaryFolder(t);
  await mkdir(join(source.data, 'objects'));
  const { writer, maintain } = await openSession(parts, access, ignore);
  const save = (withSnapshot = false) => writer.write(withSnapshot).then(() => writer.copied());
  async function dump() {
    const path = `objects/${commits.length}`;
    await writeFile(join(source.data, path), path);
    commits.push(rowOf('note', { path, sizes: { min: 9, max: 9 } }));
    await save();
  }
  await save();
  for (let count = 0; count < 3; count++) await dump();
  return {
    bucket,
    parts,
    access,
    writer,
    objects,
    dump,
    save,
    state,
    hooks,
    faults,
    maintain: () => maintain(save, false),
    record: async () => (await getBackup(source.rows, 'repo'))?.value,
    prune: (allowsIncomplete: boolean) => maintain(save, true, allowsIncomplete),
    copies: () => [...objects.keys()].filter((key) => key.startsWith('files/')).length,
    refuse(prefix: string) {
      faults.before = (key) => {
        if (key.startsWith(prefix) && !objects.has(key)) throw new BucketError('refused', 'over quota');
      };
    },
  };
}

test('if a bucket refuses content, its reserve is freed, and the last complete recovery point needs a confirmation', async (t) => {
  const { bucket, writer, objects, dump, refuse, prune, copies } = await setUp(t);
  assert.ok(objects.has('probe/reserve'));
  refuse('files/');
  await dump();
  assert.deepEqual([objects.has('probe/reserve'), writer.shortfall.current?.bytes], [false, { unknown: 9 }]);
  assert.match((await verifyRepository(bucket)).losses.join(), /05 is incomplete/);
  await assert.rejects(prune(false), /--allow-incomplete/);
  assert.equal(copies(), 1);
  await prune(true);
  assert.equal(copies(), 0);
});

test('overwritten objects are removed from a bucket that refuses all writes', async (t) => {
  const { parts, access, refuse, copies } = await setUp(t);
  refuse('');
  await freeFullRepository(parts, access, true, false);
  assert.equal(copies(), 1);
});

test('recovery points that lack content stay recorded after a catch-up, until they are pruned', async (t) => {
  const { writer, dump, refuse, faults, state, maintain, prune, record } = await setUp(t);
  refuse('files/');
  state.time = 1000;
  await dump();
  faults.before = () => undefined;
  // The pause after the refusal ends.
  const later = performance.now() + 60_000;
  t.mock.method(performance, 'now', () => later);
  state.time = 60_000;
  await maintain();
  assert.equal(writer.shortfall.current, undefined);
  assert.deepEqual((await record())?.incomplete, { from: 1000, to: 60_000 });
  await prune(false);
  assert.equal((await record())?.incomplete, undefined);
});

test('content catches up automatically once what fills the repository is past the retention', async (t) => {
  const { writer, dump, hooks, state, maintain, copies } = await setUp(t);
  hooks.hasSpace = () => copies() < 3;
  await dump();
  state.time = 6 * DAY_MS;
  await maintain();
  assert.deepEqual([copies(), writer.shortfall.current?.bytes], [3, { unknown: 9 }]);
  state.time = 8 * DAY_MS;
  await maintain();
  assert.equal(copies(), 1);
  await maintain();
  assert.equal(writer.shortfall.current, undefined);
});

for (const refusal of ['no writes', 'writes until a file is removed', 'all writes'])
  test(`a kill at any removal leaves the newest recovery point whole, if the bucket refuses ${refusal}`, async (t) => {
    for (let step = 0, isKilled = true; isKilled; step++) {
      const { bucket, parts, access, writer, save, dump, refuse, faults, hooks, copies } = await setUp(t);
      await save(true);
      await dump();
      if (refusal !== 'no writes') refuse('');
      let removals = 0;
      isKilled = false;
      hooks.beforeRemoval = (name) => {
        if (name.startsWith('partial/')) return;
        isKilled ||= removals++ === step;
        if (isKilled) throw new Error('killed');
        if (refusal !== 'all writes') faults.before = () => undefined;
      };
      await freeFullRepository(parts, access, true, false).catch((error) => assert.ok(isKilled, error));
      faults.before = () => undefined;
      assert.equal((await planRestore(bucket)).target.name, writer.head?.name);
      assert.ok(isKilled ? copies() >= 1 : copies() === 1);
      // Without any write, nothing can record that the missing files were pruned.
      if (refusal !== 'all writes')
        assert.deepEqual((await verifyRepository(bucket)).damage, [], `step ${step}`);
    }
  });

test('the events in a recovery point are not mistaken for rows when overwritten objects are removed', async (t) => {
  const { parts, access, dump, copies } = await setUp(t);
  const { readSnapshot, tableNamed } = parts.source;
  const unnumbered = [{ id: randomUUID(), envelope: Buffer.from('{}'), body: Buffer.alloc(20) }];
  t.mock.method(parts.source, 'readSnapshot', async (...given: Parameters<typeof readSnapshot>) => ({
    ...(await readSnapshot(...given)),
    unnumbered,
  }));
  t.mock.method(parts.source, 'tableNamed', (name: string) =>
    name === 'note' ? tableNamed(name) : assert.fail(`there is no table ${name}`),
  );
  await dump();
  await freeFullRepository(parts, access, true, false);
  assert.equal(copies(), 1);
});
