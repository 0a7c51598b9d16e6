/** Two servers want the same prefix of a bucket. The bucket is a stand-in that holds only the marker. */
import assert from 'node:assert/strict';
import { tmpdir } from 'node:os';
import { type TestContext, test } from 'node:test';
import { NO_PROXIES } from '../../src/base/net/proxy.ts';
import { BucketError } from '../../src/platform/bucket/errors.ts';
import { StoreError } from '../../src/platform/database/contract.ts';
import { openRows } from '../../src/platform/database/rows.ts';
import { collectUnused, unusedContentTable } from '../../src/s3/content/bucket/bucket-store.ts';
import { ContentBucket } from '../../src/s3/content/bucket/content-bucket.ts';
import { encodeMarker } from '../../src/s3/content/bucket/marker.ts';
import { getClaim, Ownership } from '../../src/s3/content/bucket/ownership.ts';
import { BucketMaintenance } from '../../src/s3/model/storage/bucket-maintenance.ts';
import { claimBucket } from '../../src/s3/model/storage/claim-content.ts';
import { claimStorage } from '../../src/s3/operator/claim-storage.ts';
import { HmacAuthenticator } from '../platform/database/hmac-authenticator.ts';
import { temporaryStore } from '../platform/database/temporary.ts';
import { newCall } from '../support/calls.ts';
import { withFaults } from '../support/faults.ts';
import { overwriteRow } from '../support/rows.ts';

const OWN = { owner: 'own', lease: 'second' };
const FOREIGN = { owner: 'foreign', lease: 'other' };
const call = newCall({ commit: async () => undefined });

/** `previous` is null if the server has not written its marker yet. */
async function claiming(t: TestContext, marker: typeof OWN, previous: string | null = 'first') {
  const { store, destroy } = await temporaryStore();
  t.after(destroy);
  const rows = await openRows(store, new HmacAuthenticator());
  const settings = {
    url: 's3://bucket/prefix',
    endpoint: 'https://s3.example',
    region: 'us-east-1',
    proxies: NO_PROXIES,
    ca: null,
    credentials: null,
  };
  const real = new ContentBucket(settings, tmpdir());
  const client = { get: async () => encodeMarker(marker), put: t.mock.fn(async () => true) };
  const bucket = withFaults(real, { client: withFaults(real.client, client) });
  const ownership = new Ownership(bucket, rows);
  await ownership.record(OWN, previous, 0);
  const parts = { rows, clock: { now: () => 0 }, log: { error: () => undefined } };
  const bucketMaintenance = new BucketMaintenance(bucket, ownership, parts as never);
  t.after(() => bucketMaintenance.stop());
  return {
    rows,
    client,
    ownership,
    bucketMaintenance,
    start: () => claimBucket(bucket, ownership, rows, tmpdir(), 0),
  };
}

test('a server that loses the race for the first marker withdraws its claim', async (t) => {
  const { ownership, rows } = await claiming(t, FOREIGN, null);
  await assert.rejects(ownership.createMarker(), /is not empty/);
  assert.equal(await getClaim(rows), undefined);
  await assert.rejects(ownership.verify(), /the claim to the bucket is missing/);
});

test('a node that comes late to write the first marker does not start a dispute', async (t) => {
  const { ownership } = await claiming(t, { ...OWN, lease: 'first' });
  await ownership.createMarker();
  assert.equal(await ownership.verify(), true);
});

test('a prefix that now belongs to another server stops the start, and cannot be claimed', async (t) => {
  const { start, bucketMaintenance, client } = await claiming(t, FOREIGN);
  await assert.rejects(start(), /now belongs to another server/);
  await assert.rejects(async () => claimStorage(bucketMaintenance).run({}, call, null), {
    code: 'ConflictException',
    message: /belongs to another server/,
  });
  assert.equal(client.put.mock.callCount(), 0);
});

test('a server without a bucket has nothing to claim', () =>
  assert.rejects(async () => claimStorage(undefined).run({}, call, null), { code: 'NotFoundException' }));

test('a server starts without its marker only if the fault is the bucket’s', async (t) => {
  const { start, client } = await claiming(t, OWN);
  client.get = () => Promise.reject(new BucketError('refused', 'access is denied'));
  await start();
  client.get = () => Promise.reject(new RangeError('a fault of the server'));
  await assert.rejects(start(), RangeError);
});

test('an outage of the database is not reported as a failure of the bucket', async (t) => {
  const { bucketMaintenance, rows } = await claiming(t, OWN);
  for (const [error, failure] of [
    [new StoreError('unavailable', 'no answer'), undefined],
    [new Error('a fault'), 'its upkeep failed: a fault'],
  ]) {
    t.mock.method(rows, 'getTogether', () => Promise.reject(error), { times: 1 });
    await bucketMaintenance.start();
    assert.equal(bucketMaintenance.failure, failure);
  }
});

test('a collection ends at the first batch that it may not delete', async (t) => {
  const { rows } = await claiming(t, OWN);
  const generations = Array.from({ length: 250 }, (_, n) => String(n));
  for (const id of ['a', 'b'])
    await overwriteRow(rows, unusedContentTable.name, id, { since: 0, generations });
  const remove = t.mock.fn(async () => undefined);
  let asked = 0;
  const mayDelete = async () => ++asked > 1;
  await collectUnused({ bucket: { remove }, rows, now: 1, graceMs: 0, settled: 0, mayDelete });
  assert.deepEqual([asked, remove.mock.callCount()], [1, 0]);
});
