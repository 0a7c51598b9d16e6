/** When a server deletes from its bucket, and when it does not. The store is a map. */

import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { DAY_MS } from '../../../src/base/clock.ts';
import { Leadership } from '../../../src/platform/database/leader.ts';
import type { TrustedTime } from '../../../src/platform/jobs/clock-guard.ts';
import { BodyThreads } from '../../../src/s3/content/body-threads.ts';
import { bucketStore } from '../../../src/s3/content/bucket/bucket-store.ts';
import type { ContentBucket } from '../../../src/s3/content/bucket/content-bucket.ts';
import { encodeMarker, MARKER_KEY, newMarker } from '../../../src/s3/content/bucket/marker.ts';
import { claimTable, getClaim, Ownership } from '../../../src/s3/content/bucket/ownership.ts';
import {
  BucketMaintenance,
  type BucketMaintenanceParts,
} from '../../../src/s3/model/storage/bucket-maintenance.ts';
import { startKms } from '../../support/kms.ts';

const HOUR_MS = 3_600_000;

/** Returns a server with one piece of content that it has uploaded, and released 30 days ago. */
async function setUp(t: TestContext) {
  const { rows, clock, stop } = await startKms();
  t.after(stop);
  const marker = newMarker();
  const objects = new Map([[MARKER_KEY, encodeMarker(marker)]]);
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
  const ownership = new Ownership(bucket, rows);
  await ownership.record(marker, marker.lease, 0);
  const content = bucketStore(bucket, rows, { now: () => clock.now() - 30 * DAY_MS }, new BodyThreads());
  const unused = content.newName();
  objects.set(unused, Buffer.of());
  await rows.commit(content.release([unused]));
  /** Returns a function that puts the claim back as it is now, as a failover or a copy would have it. */
  async function keepClaim() {
    const { value } = (await getClaim(rows)) ?? assert.fail();
    return async () => rows.commit(claimTable.upsert('claim', await getClaim(rows), value));
  }
  function upkeepWith({
    isDrill = false,
    trustedTime = clock.now(),
    mayRemove = async () => true,
    leader = Leadership.sole(),
  } = {}) {
    const backup = { isDrill: () => isDrill, mayRemove };
    const guard = { trustedTime: async () => trustedTime as TrustedTime };
    const bucketMaintenance = new BucketMaintenance(bucket, ownership, {
      rows,
      clock,
      guard,
      backup,
      live: { current: { objectsGraceDays: 30 } },
      log: { error: () => undefined },
    } as unknown as BucketMaintenanceParts);
    leader.whileLeading((term) => bucketMaintenance.lead(term));
    return bucketMaintenance;
  }
  /** Runs the rounds of a start, and returns whether the content is gone. */
  async function deletes(options?: Parameters<typeof upkeepWith>[0]) {
    const bucketMaintenance = upkeepWith(options);
    await bucketMaintenance.start();
    await bucketMaintenance.stop();
    return !objects.has(unused);
  }
  const restart = () => new Ownership(bucket, rows);
  return { objects, marker, client, clock, ownership, restart, keepClaim, upkeepWith, deletes };
}

test('nothing is deleted before a promotion, while the clock is in doubt, or while backups need it', async (t) => {
  const { deletes } = await setUp(t);
  assert.equal(await deletes({ isDrill: true }), false);
  assert.equal(await deletes({ trustedTime: 0 }), false);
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
    for (const hour of [1, 2]) await ownership.renew(hour * HOUR_MS);
    return get(...args);
  });
  assert.equal(await ownership.verify(), true);
});

test('nothing is deleted if the marker is missing or names another server', async (t) => {
  const { objects, marker, ownership, deletes } = await setUp(t);
  objects.delete(MARKER_KEY);
  assert.equal(await deletes(), false);
  objects.set(MARKER_KEY, encodeMarker({ ...marker, owner: 'another' }));
  assert.equal(await deletes(), false);
  await assert.rejects(ownership.takeOver(0), /belongs to another server/);
});

test('a copy that takes the lease during a collection stops it, until the operator claims the prefix', async (t) => {
  const { objects, marker, ownership, deletes } = await setUp(t);
  const mayRemove = async () => Boolean(objects.set(MARKER_KEY, encodeMarker({ ...marker, lease: 'copy' })));
  assert.equal(await deletes({ mayRemove }), false);
  assert.match(String(objects.get(MARKER_KEY)), /"lease":"disputed"/);
  assert.equal(await deletes(), false);
  await ownership.takeOver(0);
  assert.equal(await deletes(), true);
});

test('a renewal that does not reach the store causes no dispute', async (t) => {
  const { client, ownership, deletes } = await setUp(t);
  const put = t.mock.method(client, 'put', () => Promise.reject(new Error('outage')));
  for (let i = 0; i < 2; i++) await assert.rejects(ownership.renew((i + 1) * HOUR_MS), /outage/);
  put.mock.restore();
  assert.equal(await deletes(), true);
});

test('even its own uploads stay for the grace period, because it may be a clone with memory whose original is off', async (t) => {
  const { clock, deletes } = await setUp(t);
  assert.equal(await deletes({ trustedTime: clock.now() - DAY_MS }), false);
  assert.equal(await deletes(), true);
});

test('a failover that loses the last renewal causes no dispute, even if leaders change meanwhile', async (t) => {
  const { ownership, restart, keepClaim } = await setUp(t);
  await ownership.renew(HOUR_MS);
  const loseCommits = await keepClaim();
  for (const leader of [ownership, restart(), restart()]) await leader.renew(2 * HOUR_MS);
  await loseCommits();
  assert.equal(await ownership.verify(), true);
});

test('an original that returns after its copy has run for hours stops the deletions of both', async (t) => {
  const { ownership, restart, keepClaim } = await setUp(t);
  await ownership.renew(HOUR_MS);
  const asOriginal = await keepClaim();
  const copy = restart();
  for (const hour of [2, 3]) await copy.renew(hour * HOUR_MS);
  const asCopy = await keepClaim();
  await asOriginal();
  assert.equal(await ownership.verify(), false);
  await asCopy();
  assert.equal(await copy.renew(4 * HOUR_MS), false);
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
  const bucketMaintenance = upkeepWith({ mayRemove });
  await bucketMaintenance.start();
  await bucketMaintenance.stop();
  assert.match(bucketMaintenance.failure ?? '', /outage/);
});
