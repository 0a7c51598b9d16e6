/** A disk or a bucket returns other bytes of the right size. They must not reach the backup. */

import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { readFile, writeFile } from 'node:fs/promises';
import { after, test } from 'node:test';
import { databasePath } from '../../../../src/base/files/data-files.ts';
import { callOperator } from '../../../../src/cli/client/operator-client.ts';
import { bucketRepository } from '../../../../src/server/durability/backup/repository/bucket.ts';
import { RepositoryCipher } from '../../../../src/server/durability/backup/repository/cipher.ts';
import {
  type CopySource,
  readCopy,
  writeCopy,
} from '../../../../src/server/durability/backup/repository/copies.ts';
import { guardRemovals } from '../../../../src/server/durability/backup/repository/removals.ts';
import {
  copyName,
  listCopies,
  withoutAlias,
} from '../../../../src/server/durability/backup/repository/repository.ts';
import { restoreBackup } from '../../../../src/server/durability/backup/restore/restore.ts';
import { verifyBucket } from '../../../../src/server/durability/backup/verify/bucket.ts';
import { blockPath } from '../../../../src/server/durability/backup/volumes/capture.ts';
import { allTables } from '../../../../src/server/operator/subsystems.ts';
import { BucketClient } from '../../../../src/server/platform/bucket/client.ts';
import { openUnverifiedRows } from '../../../../src/server/platform/database/sqlite/inspect.ts';
import { objectTable } from '../../../../src/server/services/s3/model/rows.ts';
import { succeeded } from '../../../support/any-service.ts';
import { bucketFlags, startSeaweedFs } from '../../../support/buckets.ts';
import { requirePrograms } from '../../../support/programs.ts';
import { awaitRotation } from '../../rotation/commands.ts';
import { scrub } from '../scrub/estate.ts';
import { cipherOf, filesIn, startSite } from './site.ts';

await requirePrograms('weed');
const store = await startSeaweedFs();
after(() => store.stop());

const flip = (bytes: Buffer, at = 80) => bytes.with(at, ~bytes.readUInt8(at));
const BODIES = { small: 'small'.repeat(100), large: 'large'.repeat(500_000) };

for (const place of ['folder', 'bucket'])
  test(`objects that are damaged in a ${place} are named, and their good copies stay`, async () => {
    const repository = store.newPrefix();
    const objects = store.newPrefix();
    const inBucket = ['--objects', objects.url, ...bucketFlags('objects', objects)];
    await using site = await startSite(place === 'bucket' ? inBucket : [], repository);
    const { path, s3 } = site;
    const backup = new BucketClient(repository);
    const content = new BucketClient(objects);
    await site.putMultipart('/files/parts');
    for (const [key, body] of Object.entries(BODIES)) succeeded(await s3('PUT', `/files/${key}`, { body }));
    succeeded(await s3('PUT', '/files/intact', { body: BODIES.large }));
    await site.operator('PruneBackup');
    const at = await site.saved();
    await site.server().stop();

    const stored = new Map<string, { generation: string; place?: { pack: string; at: number } }>();
    {
      using rows = openUnverifiedRows(databasePath(path('data')));
      for (const { id, value } of await rows.scan(objectTable, 'files/', { limit: 9 })) stored.set(id, value);
    }
    const spared = ['files/intact', 'files/parts'].map((id) => stored.get(id)?.generation ?? assert.fail());
    const isChosen = (name: string) => !spared.some((each) => name.endsWith(each));
    for await (const { key } of content.list('content/'))
      if (isChosen(key)) await content.put(key, flip((await content.get(key, Infinity)) ?? assert.fail()));
    for (const name of (await filesIn(path('data/objects'))).keys()) {
      const file = path(`data/objects/${name}`);
      const start = name.startsWith('packs/') ? (stored.get('files/small')?.place?.at ?? assert.fail()) : 0;
      if (name.includes('/') && isChosen(name)) await writeFile(file, flip(await readFile(file), start + 80));
    }

    await site.use('data');
    if (place === 'folder') {
      await assert.rejects(site.operator('PruneBackup'), /object files\/small.*nothing is pruned/);
      assert.deepEqual((await site.restore('restored')).losses, []);
      assert.equal((await scrub(path('data'))).code, 0);
      for (const [key, body] of Object.entries(BODIES))
        assert.equal(succeeded(await s3('GET', `/files/${key}`)), body);
      await site.operator('PruneBackup');
      return;
    }
    // After a rotation, only the earlier seal opens the good copies, so the scrub cannot use them.
    await callOperator(path('data'), 'RotateSeal', {});
    await awaitRotation(path('data'), 2);
    await site.use('data');
    await assert.rejects(site.operator('PruneBackup'), /object files\/\w+.*nothing is pruned/);
    const { damage, losses } = await verifyBucket(backup, cipherOf(path('seal')));
    assert.deepEqual(
      [damage, losses.map((loss) => /object files\/(\w+)/.exec(loss)?.[1]).sort()],
      [[], ['large', 'parts', 'small']],
    );
    const earlier = await restoreBackup({
      backup: repository.url,
      repository: bucketRepository(backup, cipherOf(path('seal.generation-1'))),
      data: path('past'),
      tables: allTables,
      at,
    });
    assert.deepEqual(earlier.losses, []);

    for (const key of ['large', 'parts', 'small']) succeeded(await s3('DELETE', `/files/${key}`));
    await site.operator('PruneBackup');
  });

test('in a bucket too, a copy that a former leader removes late has an alias', async () => {
  const client = new BucketClient(store.newPrefix());
  const repository = bucketRepository(
    client,
    new RepositoryCipher({ generation: 1, key: randomBytes(32).toString('base64') }),
  );
  const copy = (name: string, source: CopySource) => writeCopy(repository, name, source, () => undefined);
  const name = copyName(blockPath('f'.repeat(64)));
  await copy(name, Buffer.from('block'));
  const frozen = Promise.withResolvers<void>();
  const remove = () => new Promise<void>(() => frozen.resolve());
  const requireSoleWriter = async () => undefined;
  void guardRemovals({ ...repository, copy, remove }).removeCopies([name], { requireSoleWriter });
  await frozen.promise;
  const successor = guardRemovals({ ...repository, copy });
  assert.ok(await successor.copy(name, Buffer.from('block')));
  await repository.remove(name);
  await readCopy(repository, name, (chunk) => assert.equal(chunk.toString(), 'block'));
  const aliases = await Array.fromAsync(listCopies(repository));
  assert.deepEqual([aliases.map(withoutAlias), aliases.includes(name)], [[name], false]);
  await successor.removeCopies(aliases, { requireSoleWriter });
  assert.deepEqual(await Array.fromAsync(client.list(), ({ key }) => key.split('/')[0]), ['retired']);
});
