/** When a server deletes from its bucket, and when it does not. The store is a map. */

import assert from 'node:assert/strict';
import { cpSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { DAY_MS } from '../../src/core/clock.ts';
import { Leadership } from '../../src/platform/database/leader.ts';
import { BodyThreads } from '../../src/services/s3/content/body-threads.ts';
import { bucketStore } from '../../src/services/s3/content/bucket/bucket-store.ts';
import type { ContentBucket } from '../../src/services/s3/content/bucket/content-bucket.ts';
import { encodeMarker, MARKER_KEY, newMarker } from '../../src/services/s3/content/bucket/marker.ts';
import { Ownership } from '../../src/services/s3/content/bucket/ownership.ts';
import { siteOf } from '../../src/services/s3/content/bucket/site.ts';
import { BucketUpkeep, type UpkeepParts } from '../../src/services/s3/model/storage/bucket-upkeep.ts';
import { startKms } from '../support/kms.ts';

/** Returns a server with one piece of content that was released a day ago. */
async function setUp(t: TestContext) {
  const { rows, clock, stop } = await startKms();
  t.after(stop);
  const marker = newMarker();
  const objects = new Map([
    [MARKER_KEY, encodeMarker(marker)],
    ['unused', Buffer.of()],
  ]);
  const client = {
    url: 's3://bucket',
    get: async (key: string) => objects.get(key),
    put: async (key: string, bytes: Buffer) => objects.set(key, bytes),
  };
  const settings = { url: client.url, endpoint: 'http://store' };
  const bucket = {
    client,
    settings,
    remove: async (key: string) => objects.delete(key),
  } as unknown as ContentBucket;
  const ownership = new Ownership(bucket, rows, () => 'original');
  const copy = new Ownership(bucket, rows, () => 'copy');
  await ownership.record(marker, marker.lease, 0);
  const content = bucketStore(bucket, rows, { now: () => clock.now() - DAY_MS }, new BodyThreads());
  await rows.commit(content.release(['unused']));
  function upkeepWith({
    isDrill = false,
    doubt = false,
    mayRemove = async () => true,
    as = ownership,
    leader = Leadership.sole(),
  } = {}) {
    const backup = { isDrill: () => isDrill, mayRemove };
    const guard = { check: async () => doubt || undefined };
    const upkeep = new BucketUpkeep(bucket, content, as, {
      rows,
      clock,
      guard,
      backup,
      log: { error: () => undefined },
    } as unknown as UpkeepParts);
    leader.whileLeading((term) => upkeep.lead(term));
    return upkeep;
  }
  /** Runs the rounds of a start, and returns whether the content is gone. */
  async function deletes(options?: Parameters<typeof upkeepWith>[0]) {
    const upkeep = upkeepWith(options);
    await upkeep.start();
    await upkeep.stop();
    return !objects.has('unused');
  }
  return { objects, marker, client, ownership, copy, upkeepWith, deletes };
}

test('nothing is deleted before a promotion, while the clock is in doubt, or while backups need it', async (t) => {
  const { deletes } = await setUp(t);
  assert.equal(await deletes({ isDrill: true }), false);
  assert.equal(await deletes({ doubt: true }), false);
  assert.equal(await deletes({ mayRemove: async () => false }), false);
  assert.equal(await deletes(), true);
});

test('a node that does not lead deletes nothing', async (t) => {
  const { deletes } = await setUp(t);
  assert.equal(await deletes({ leader: new Leadership() }), false);
});

test('a node does not mistake the renewal of the leader for a copy', async (t) => {
  const { client, ownership } = await setUp(t);
  const { get } = client;
  const racing = t.mock.method(client, 'get', async (...args: Parameters<typeof get>) => {
    racing.mock.restore();
    await ownership.verify({ renew: true });
    return get(...args);
  });
  assert.equal(await ownership.verify({ renew: false }), true);
});

test('nothing is deleted if the marker is missing or names another server', async (t) => {
  const { objects, marker, ownership, deletes } = await setUp(t);
  objects.delete(MARKER_KEY);
  assert.equal(await deletes(), false);
  objects.set(MARKER_KEY, encodeMarker({ ...marker, owner: 'another' }));
  assert.equal(await deletes(), false);
  await assert.rejects(ownership.takeOver(), /belongs to another server/);
});

test('a copy that takes the lease during a collection stops it, until the operator claims the prefix', async (t) => {
  const { objects, marker, ownership, deletes } = await setUp(t);
  const mayRemove = async () => Boolean(objects.set(MARKER_KEY, encodeMarker({ ...marker, lease: 'copy' })));
  assert.equal(await deletes({ mayRemove }), false);
  assert.match(String(objects.get(MARKER_KEY)), /"lease":"disputed"/);
  assert.equal(await deletes(), false);
  await ownership.takeOver();
  assert.equal(await deletes(), true);
});

test('a renewal that does not reach the store causes no dispute', async (t) => {
  const { client, ownership, deletes } = await setUp(t);
  const put = t.mock.method(client, 'put', () => Promise.reject(new Error('outage')));
  for (let i = 0; i < 2; i++) await assert.rejects(ownership.verify({ renew: true }), /outage/);
  put.mock.restore();
  assert.equal(await deletes(), true);
});

test('a copy that runs while the original is stopped deletes nothing until the operator claims the prefix', async (t) => {
  const { marker, copy, deletes } = await setUp(t);
  // A start with another endpoint records the claim again.
  await copy.record(marker, marker.lease, 0);
  for (let starts = 0; starts < 2; starts++) assert.equal(await deletes({ as: copy }), false);
  await copy.takeOver();
  assert.equal(await deletes({ as: copy }), true);
});

test('a folder keeps its site when it is written to, but not when it is copied or its disk boots elsewhere', async (t) => {
  const root = mkdtempSync(join(tmpdir(), 'lockholm-site-'));
  t.after(() => rmSync(root, { recursive: true }));
  const [folder, copy, boot] = [join(root, 'folder'), join(root, 'copy'), join(root, 'boot')];
  mkdirSync(folder);
  const site = await siteOf(folder);
  writeFileSync(join(folder, 'file'), '');
  assert.equal(await siteOf(folder), site);
  cpSync(folder, copy, { recursive: true, preserveTimestamps: true });
  assert.notEqual(await siteOf(copy), site);
  writeFileSync(boot, 'another boot');
  assert.notEqual(await siteOf(folder, boot), site);
});

test('an outage is noticed while the collection waits for a backup, which waits for the store', async (t) => {
  const { client, upkeepWith } = await setUp(t);
  function mayRemove(): Promise<boolean> {
    t.mock.method(client, 'get', () => Promise.reject(new Error('outage')));
    t.mock.timers.enable({ apis: ['setTimeout'] });
    setImmediate(() => {
      t.mock.timers.tick(10_000);
      t.mock.timers.reset();
    });
    return new Promise(() => undefined);
  }
  const upkeep = upkeepWith({ mayRemove });
  await upkeep.start();
  await upkeep.stop();
  assert.match(upkeep.failure ?? '', /outage/);
});
