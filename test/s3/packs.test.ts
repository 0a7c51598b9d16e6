import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { mkdir, readdir, readFile, rename, rm, rmdir, stat, truncate, writeFile } from 'node:fs/promises';
import { test } from 'node:test';
import { readSmallFile } from '../../src/s3/content/file-bytes.ts';
import { ObjectFiles } from '../../src/s3/content/files.ts';
import { type Packed, Packs } from '../../src/s3/content/packs.ts';
import { StorageReclaimer } from '../../src/s3/model/storage/storage-reclaimer.ts';
import { temporaryDatabase } from '../platform/database/temporary.ts';
import { openDeletionGuard } from '../support/deletion-guard.ts';
import { waitFor } from '../support/polling.ts';
import { overwriteRow } from '../support/rows.ts';
import { temporaryFolder } from './object-file.ts';

const MIB = 1024 * 1024;

async function openPacks() {
  const folder = await temporaryFolder();
  const path = folder.path('packs');
  const packs = await Packs.open(path);
  const read = ({ place }: Packed): Buffer => readSmallFile(packs.path(place), place.at, place.size);
  /** As a call does whose row then names the place. */
  const keep = async (bytes: Buffer): Promise<Packed> => {
    const packed = packs.add(bytes);
    await packed.durable;
    packs.settle(packed.place);
    return packed;
  };
  const dispose = async () => {
    await packs.close();
    await folder[Symbol.asyncDispose]();
  };
  return { path, packs, read, keep, [Symbol.asyncDispose]: dispose };
}

test('objects added concurrently or in sequence are stored at their reported locations', async () => {
  await using all = await openPacks();
  const bodies = Array.from({ length: 300 }, (_, i) => randomBytes(1 + i * 10));
  const together = await Promise.all(bodies.map(all.keep));
  for (const [i, packed] of together.entries()) assert.ok(all.read(packed).equals(bodies[i] ?? Buffer.of()));
  const later = await all.keep(bodies[5] ?? Buffer.of());
  assert.ok(all.read(later).equals(bodies[5] ?? Buffer.of()));
  assert.equal((await readdir(all.path)).length, 1);
});

test('a full pack is followed by a new one, and closed once its pending writes settle', async () => {
  await using all = await openPacks();
  const waiting = all.packs.add(randomBytes(MIB));
  await waiting.durable;
  for (let i = 0; i < 32; i++) await all.keep(randomBytes(MIB));
  assert.equal((await readdir(all.path)).length, 2);
  assert.deepEqual(await all.packs.closed(), []);
  all.packs.settle(waiting.place);
  assert.deepEqual(await all.packs.closed(), [waiting.place.pack]);
});

test('deleted objects leave holes, and live objects keep their offsets', async () => {
  await using all = await openPacks();
  const kept: [Packed, Buffer][] = [];
  for (let i = 0; i < 33; i++) {
    const body = randomBytes(MIB);
    const packed = await all.keep(body);
    if (i % 11 === 5) kept.push([packed, body]);
  }
  const [pack = ''] = await all.packs.closed();
  const places = kept.map(([{ place }]) => place);
  const reclaimer = async () => (await stat(all.packs.path({ pack }))).blocks * 512;
  await all.packs.keepOnly(pack, places);
  assert.ok((await reclaimer()) < 4 * MIB, `${await reclaimer()} bytes`);
  for (const [packed, body] of kept) assert.ok(all.read(packed).equals(body));
  await all.packs.keepOnly(pack, places);
  for (const [packed, body] of kept) assert.ok(all.read(packed).equals(body));
  await all.packs.keepOnly(pack, []);
  assert.deepEqual(await all.packs.closed(), []);
});

test('a mostly live pack is not rewritten', async () => {
  await using all = await openPacks();
  const packed = await Promise.all(Array.from({ length: 33 }, () => all.keep(randomBytes(MIB))));
  const [pack = ''] = await all.packs.closed();
  const before = await readFile(all.packs.path({ pack }));
  const most = packed.filter(({ place }, i) => place.pack === pack && i % 3 > 0).map(({ place }) => place);
  await all.packs.keepOnly(pack, most);
  assert.ok((await readFile(all.packs.path({ pack }))).equals(before));
});

test('a truncated pack is left alone, because an operator may be restoring it', async () => {
  await using all = await openPacks();
  const packed: Packed[] = [];
  for (let i = 0; i < 33; i++) packed.push(await all.keep(randomBytes(MIB)));
  const [pack = ''] = await all.packs.closed();
  const path = all.packs.path({ pack });
  await truncate(path, 31.5 * MIB);
  const before = await readFile(path);
  const used = [3, 31].flatMap((i) => packed[i]?.place ?? []);
  await assert.rejects(all.packs.keepOnly(pack, used), /ends before/);
  assert.ok((await readFile(path)).equals(before));
  assert.equal((await readdir(all.path)).length, 2);
});

test('a pack that cannot be rewritten is retried, and does not block reclaiming others', async (t) => {
  await using all = await openPacks();
  const cut = 'aa'.repeat(16);
  const whole = 'bb'.repeat(16);
  const size = 65_536;
  for (const pack of [cut, whole]) await writeFile(all.packs.path({ pack }), randomBytes(size));
  const places = [
    { pack: cut, at: size - 10, size: 20 },
    { pack: whole, at: 0, size: 10 },
    { pack: whole, at: 10, size: 10 },
  ];
  const { store, rows } = await temporaryDatabase(t);
  for (const [i, place] of places.entries()) await overwriteRow(rows, 'object', `bucket/${i}`, { place });
  const failed = Promise.withResolvers<unknown>();
  const files = await ObjectFiles.open(all.path, failed.reject);
  const reclaimer = new StorageReclaimer({
    rows,
    deletionGuard: await openDeletionGuard({ store, rows }),
    files,
    packs: all.packs,
    failed: failed.resolve,
  });
  reclaimer.addGarbage(size);
  reclaimer.compactPacks();
  assert.match(String(await failed.promise), /ends before/);
  assert.ok(reclaimer.packGarbage.garbage >= size, 'the next start must know the garbage');
  const takes = async (pack: string) => (await stat(all.packs.path({ pack }))).blocks * 512;
  assert.ok((await takes(whole)) < size);
  // As on a full disk once there is some room: the next one that is refused for want of it tries again.
  await writeFile(all.packs.path({ pack: cut }), randomBytes(2 * size));
  reclaimer.compactPacks();
  await waitFor('the pack to shrink', async () => (await takes(cut)) < size);
  await reclaimer.close();
  await files.close();
});

test('compaction waits for backups, and keeps the packs if the server stops first', async (t) => {
  await using all = await openPacks();
  await writeFile(all.packs.path({ pack: 'aa'.repeat(16) }), 'garbage');
  const database = await temporaryDatabase(t);
  for (const isCopied of [false, true]) {
    const reclaimer = new StorageReclaimer({
      rows: database.rows,
      deletionGuard: await openDeletionGuard(database),
      files: { remove: () => undefined, finishRemovals: async () => undefined },
      packs: all.packs,
      mayRemove: async () => isCopied,
      failed: assert.ifError,
    });
    reclaimer.addGarbage(1);
    await reclaimer.freeDiskSpace();
    assert.equal((await readdir(all.path)).length, isCopied ? 0 : 1);
  }
});

test('a failed write is reported to all its waiters, and the next write uses another pack', async () => {
  await using all = await openPacks();
  await rmdir(all.path);
  const refused = await Promise.allSettled([all.keep(randomBytes(10)), all.keep(randomBytes(10))]);
  assert.deepEqual(
    refused.map((each) => each.status === 'rejected' && each.reason.code),
    ['ENOENT', 'ENOENT'],
  );
  await mkdir(all.path);
  const body = randomBytes(10);
  assert.ok(all.read(await all.keep(body)).equals(body));
});

for (const [name, replace] of [
  ['removed', (path: string) => rm(path)],
  ['moved away', (path: string) => rename(path, `${path}.away`)],
  ['replaced by an older copy', (path: string, copy: Buffer) => rm(path).then(() => writeFile(path, copy))],
] as const) {
  test(`after its pack was ${name}, no missing data is acknowledged`, async () => {
    await using all = await openPacks();
    const first = await all.keep(randomBytes(1000));
    const path = all.packs.path(first.place);
    const copy = await readFile(path);
    await all.keep(randomBytes(1000));
    await replace(path, copy);
    await assert.rejects(all.keep(randomBytes(1000)), /no longer there/);
    const body = randomBytes(1000);
    assert.ok(all.read(await all.keep(body)).equals(body));
    if (name.startsWith('replaced')) assert.ok((await readFile(path)).equals(copy));
  });
}

test('files left by a kill during the rewrite of a pack are removed', async () => {
  await using folder = await temporaryFolder();
  const path = folder.path('packs');
  await (await Packs.open(path)).close();
  const left = `${path}/${'ab'.repeat(16)}.new`;
  await writeFile(left, '');
  await truncate(left, 100);
  await (await Packs.open(path)).removeUnfinished();
  assert.deepEqual(await readdir(path), []);
});
