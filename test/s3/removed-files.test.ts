/** Files that no row names any more are kept for a while, and never in the way. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { stat } from 'node:fs/promises';
import { test } from 'node:test';
import { DAY_MS } from '../../src/core/clock.ts';
import { Packs } from '../../src/services/s3/content/packs.ts';
import { RemovedFiles } from '../../src/services/s3/content/removed-files.ts';
import { readSmallFile } from '../../src/services/s3/envelope/small-file.ts';
import { StorageReclaimer } from '../../src/services/s3/model/storage/storage-reclaimer.ts';
import { waitFor } from '../support/cloudhsm.ts';
import { temporaryFolder } from './object-file.ts';

const MIB = 1024 * 1024;
const NOW = Date.UTC(2026, 0, 1);

test('removed files are kept for some days, or less if disk space is low', async () => {
  await using folder = await temporaryFolder();
  let [now, free] = [NOW, 1000 * MIB];
  const open = () =>
    RemovedFiles.open({
      folder: folder.path('removed'),
      days: () => 7,
      trustedTime: async () => now,
      failed: assert.ifError,
      free: () => free,
    });
  const first = await open();
  const put = async (name: string) => {
    writeFileSync(folder.path(name), randomBytes(MIB));
    await first.add(folder.path(name), name);
    assert.ok(!existsSync(folder.path(name)));
  };
  await put('old');
  now += 5 * DAY_MS;
  await put('new');
  await first.add(folder.path('never'), 'never');
  await first.close();
  now += 3 * DAY_MS;
  const second = await open();
  const names = async () => [...(await second.names(''))];
  await waitFor('the oldest to go', async () => (await names()).length === 1);
  assert.ok(await second.restore('new', folder.path('new')));
  assert.equal(readFileSync(folder.path('new')).length, MIB);
  assert.equal(await second.restore('new', folder.path('new')), false);
  await second.add(folder.path('new'), 'new');
  free = 3 * MIB;
  await waitFor('room', async () => (await names()).length === 0);
  await second.close();
});

test('removed files are not purged for an upload that still would not fit', async () => {
  await using folder = await temporaryFolder();
  const failed = assert.ifError;
  const aside = await RemovedFiles.open({
    folder: folder.path('removed'),
    days: () => 7,
    trustedTime: async () => NOW,
    failed,
    free: () => 1000 * MIB,
  });
  const files = { finishRemovals: async () => undefined };
  const reclaimer = new StorageReclaimer({ files, aside, failed } as unknown as ConstructorParameters<
    typeof StorageReclaimer
  >[0]);
  writeFileSync(folder.path('old'), randomBytes(MIB));
  await aside.add(folder.path('old'), 'old');
  await reclaimer.freeDiskSpace(1000 * MIB);
  assert.equal((await aside.names('')).size, 1);
  await reclaimer.freeDiskSpace(MIB);
  assert.equal((await aside.names('')).size, 0);
  await aside.close();
});

test('a removed pack is restored if the index refers to its content', async () => {
  await using folder = await temporaryFolder();
  const aside = await RemovedFiles.open({
    folder: folder.path('removed'),
    days: () => 7,
    trustedTime: async () => NOW,
    failed: assert.ifError,
  });
  const first = await Packs.open(folder.path('packs'), aside);
  const bodies = Array.from({ length: 4 }, () => randomBytes(50_000).fill(1, 0, 1));
  const packed = bodies.map((body) => first.add(body));
  await Promise.all(packed.map(({ durable }) => durable));
  for (const { place } of packed) first.settle(place);
  await first.close();
  const [gone, kept] = packed.map(({ place }) => place);
  assert.ok(gone && kept);
  await first.keepOnly(gone.pack, [kept]);
  const second = await Packs.open(folder.path('packs'), aside);
  assert.deepEqual(await second.closed(), [], 'it stays as it is until every row was compared');
  assert.ok(await second.isThere(kept));
  assert.ok(await second.isThere(gone));
  assert.ok(readSmallFile(second.path(gone), gone.at, gone.size).equals(bodies[0] ?? Buffer.of()));
  second.finishSweep();
  assert.deepEqual(await second.closed(), [gone.pack]);
  // The pack is compacted and then emptied within one hour. The first copy has more objects, and must be kept.
  await second.keepOnly(gone.pack, [kept]);
  await second.keepOnly(gone.pack, []);
  assert.ok(await second.restore(gone));
  await second.close();
  await aside.close();
  assert.deepEqual(readdirSync(folder.path('packs')), [gone.pack]);
});

test('files can be listed and restored while their folders expire', async () => {
  await using folder = await temporaryFolder();
  const hours = Array.from({ length: 40 }, (_, hour) => `${hour}`);
  for (const hour of hours) {
    mkdirSync(folder.path(`removed/${hour}`), { recursive: true });
    for (const name of ['a', 'b', 'c']) writeFileSync(folder.path(`removed/${hour}/${name}`), 'x');
  }
  const failures: unknown[] = [];
  const failed = (error: unknown) => failures.push(error);
  const files = await RemovedFiles.open({
    folder: folder.path('removed'),
    days: () => 7,
    trustedTime: async () => NOW,
    failed,
  });
  const running: Promise<unknown>[] = [];
  while (failures.length === 0 && readdirSync(folder.path('removed')).length > 0) {
    running.push(files.names('').catch(failed), files.restore('c', folder.path('c')).catch(failed));
    await stat(folder.path('removed'));
  }
  await Promise.all([...running, files.close()]);
  assert.deepEqual(failures, []);
});
