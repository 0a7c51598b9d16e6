/** A disk or a bucket returns other bytes of the right size, or none, when the backup wants an object. */

import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { readFile, rename, writeFile } from 'node:fs/promises';
import { after, test } from 'node:test';
import { bucketRepository } from '../../src/backup/repository/bucket.ts';
import { RepositoryCipher } from '../../src/backup/repository/cipher.ts';
import { type CopySource, readCopy, writeCopy } from '../../src/backup/repository/copies.ts';
import { guardRemovals } from '../../src/backup/repository/removals.ts';
import { copyName, listCopies, withoutAlias } from '../../src/backup/repository/repository.ts';
import { restoreBackup } from '../../src/backup/restore/restore.ts';
import { verifyBucket } from '../../src/backup/verify/bucket.ts';
import { verifyRepository } from '../../src/backup/verify/repository.ts';
import { blockPath } from '../../src/backup/volumes/capture.ts';
import { databasePath } from '../../src/base/files/data-files.ts';
import { callOperator } from '../../src/cli/client/operator-client.ts';
import { allTables } from '../../src/operator/subsystems.ts';
import { BucketClient } from '../../src/platform/bucket/client.ts';
import { openUnverifiedRows } from '../../src/platform/database/sqlite/inspect.ts';
import { objectTable } from '../../src/s3/model/rows.ts';
import { scrub } from '../scrub/estate.ts';
import { awaitRotation } from '../seal-rotation/commands.ts';
import { element, succeeded } from '../support/any-service.ts';
import { bucketFlags, startSeaweedFs } from '../support/buckets.ts';
import { lockholm } from '../support/command-line.ts';
import { waitFor } from '../support/polling.ts';
import { requirePrograms } from '../support/programs.ts';
import { cipherOf, filesIn, startSite, unsealedFolder } from './site.ts';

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

for (const place of ['folder', 'bucket'])
  test(`objects that were briefly missing from a ${place} are reported across restarts, and then copied`, async () => {
    const objects = store.newPrefix();
    const content = new BucketClient(objects);
    const inBucket = ['--objects', objects.url, ...bucketFlags('objects', objects)];
    await using site = await startSite(place === 'bucket' ? inBucket : []);
    const { path, s3 } = site;
    const problems = async () =>
      (await callOperator(site.server().data, 'GetStatus', {})).Problems.flatMap(({ Kind, Detail }) =>
        Kind === 'BackupLacksContent' || Kind === 'DataDamaged' ? `${Kind}: ${Detail}` : [],
      );
    const losses = async () => (await verifyRepository(unsealedFolder(path('repo'), path('seal')))).losses;

    /** Takes the content of all objects away, and returns a function that brings it back. */
    async function hideContent(): Promise<() => Promise<unknown>> {
      if (place === 'folder') {
        const names = [...(await filesIn(path('data/objects'))).keys()].filter((name) => name.includes('/'));
        const moves = names.map((name, i) => [path(`data/objects/${name}`), path(`away-${i}`)] as const);
        for (const [from, to] of moves) await rename(from, to);
        return () => Promise.all(moves.map(([to, from]) => rename(from, to)));
      }
      const hidden = new Map<string, Buffer>();
      for await (const { key } of content.list('content/'))
        hidden.set(key, (await content.get(key, Infinity)) ?? assert.fail());
      for (const key of hidden.keys()) await content.remove(key);
      return () => Promise.all([...hidden].map(([key, bytes]) => content.put(key, bytes)));
    }

    // The repository is away during the uploads, so that the backup wants them only when they are missing.
    succeeded(await s3('PUT', '/files/deleted', { body: 'creates the key for S3' }));
    await site.saved();
    await rename(path('repo'), path('repo-away'));
    for (const [key, body] of Object.entries({ ...BODIES, deleted: BODIES.large }))
      succeeded(await s3('PUT', `/files/${key}`, { body }));
    await site.putMultipart('/files/parts');
    const upload = element(succeeded(await s3('POST', '/files/unfinished?uploads')), 'UploadId');
    succeeded(await s3('PUT', `/files/unfinished?partNumber=1&uploadId=${upload}`, { body: BODIES.large }));
    const bringBack = await hideContent();
    await rename(path('repo-away'), path('repo'));
    await waitFor(
      'five losses',
      async () => new Set((await losses()).map((loss) => loss.split(' of ')[1])).size === 5,
    );
    await site.saved();

    await site.server().kill();
    await site.use('data');
    const lacking = (count: number) => `BackupLacksContent: ${count} items that the server could not read`;
    assert.equal((await problems())[0], lacking(5));
    const scrubbed = await scrub(path('data'));
    assert.deepEqual([scrubbed.code, /The backup lacks 5 items/.test(scrubbed.stderr)], [1, true]);
    assert.match(scrubbed.stderr, /First check that their disk or bucket is attached.*upload or delete/s);
    const verified = await lockholm(['backup', 'verify', path('repo')]);
    assert.deepEqual([verified.code, /^undamaged/m.test(verified.stdout)], [3, false]);
    assert.match(verified.stdout, /^complete +NO.*lockholm status/ms);
    succeeded(await s3('DELETE', '/files/deleted'));
    await waitFor('the problem that names four items', async () => (await problems())[0] === lacking(4));
    assert.equal(await site.server().stop(), 1);

    await site.use('data');
    await bringBack();
    await waitFor('the problems to end', async () => (await problems()).length === 0);
    assert.deepEqual(await losses(), []);
    assert.equal((await scrub(path('data'))).code, 0);
    assert.equal(await site.server().stop(), 0);
    assert.deepEqual((await site.restore('restored')).losses, []);
    if (place === 'bucket') return;
    await site.use('restored');
    await site.operator('PromoteServer', { UpToDate: true });
    for (const [key, body] of Object.entries({ ...BODIES, parts: 'part' }))
      assert.ok(succeeded(await s3('GET', `/files/${key}`)) === body, key);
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
