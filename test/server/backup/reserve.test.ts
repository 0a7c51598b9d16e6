/** A bucket with a quota: what stops first, and what pruning may remove. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { bucketRepository, initBucketRepository } from '../../../src/server/backup/repository/bucket.ts';
import { RepositoryCipher } from '../../../src/server/backup/repository/cipher.ts';
import { writeCopy } from '../../../src/server/backup/repository/copies.ts';
import { guardRemovals } from '../../../src/server/backup/repository/removals.ts';
import { verifyRepository } from '../../../src/server/backup/verify.ts';
import { freeFullRepository, openSession } from '../../../src/server/backup/write/session.ts';
import { BucketError } from '../../../src/server/platform/bucket/errors.ts';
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
  const access = guardRemovals({ ...bucket, copy: (name, from) => writeCopy(bucket, name, from, ignore) });
  const { source, parts, commits } = memoryServer();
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
    prune: (allowsIncomplete: boolean) => maintain(save, true, allowsIncomplete),
    copies: () => [...objects.keys()].filter((key) => key.startsWith('files/')).length,
    refuse(prefix: string) {
      faults.before = (key) => {
        if (key.startsWith(prefix) && !objects.has(key)) throw new BucketError('refused', 'over quota');
      };
    },
  };
}

test('if a bucket refuses content, its reserve is freed, and the last complete point needs a confirmation', async (t) => {
  const { bucket, writer, objects, dump, refuse, prune, copies } = await setUp(t);
  assert.ok(objects.has('probe/reserve'));
  refuse('files/');
  await dump();
  assert.deepEqual([objects.has('probe/reserve'), writer.shortfall.current?.bytes], [false, { dumps: 9 }]);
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
