/** Counts the rows that calls and jobs read, at two sizes of a bucket. */
import assert from 'node:assert/strict';
import { hash, randomBytes } from 'node:crypto';
import { existsSync, writeFileSync } from 'node:fs';
import { type TestContext, test } from 'node:test';
import { DAY_MS } from '../../src/base/clock.ts';
import { type AccountId, assertDefined, FIRST_ACCOUNT, parseAccountId } from '../../src/base/ids.ts';
import { contentsOf, countObjects, materialsIn } from '../../src/custody-report/collect/shared/objects.ts';
import { UnknownContentError } from '../../src/custody-report/collect/shared/tallied-rows.ts';
import {
  eraseAndRecord,
  lastStored,
  listErasures,
} from '../../src/custody-report/sources/records/erasures.ts';
import { kmsService } from '../../src/kms/index.ts';
import { findKeysAtRisk } from '../../src/lockholm-api/keys/at-risk.ts';
import { accountTable } from '../../src/platform/auth/accounts.ts';
import { accountOfKeyTallies, findKeyHolders } from '../../src/platform/database/key-tallies.ts';
import { recount } from '../../src/platform/database/recount.ts';
import { joinChanges } from '../../src/platform/database/table.ts';
import { talliesOf } from '../../src/platform/database/tallies.ts';
import { s3Service } from '../../src/s3/index.ts';
import { runLifecycles } from '../../src/s3/model/lifecycle/lifecycle-runner.ts';
import { dropUploadsOfDeletedBuckets } from '../../src/s3/model/multipart/deleted-buckets.ts';
import { partTable, uploadTable } from '../../src/s3/model/multipart/upload-rows.ts';
import { dropEndedParts } from '../../src/s3/model/multipart/uploads.ts';
import { bucketsByAccount, bucketTable, getBucket, getObject, objectTable } from '../../src/s3/model/rows.ts';
import { startCounting } from '../../src/server/api-process/recounts.ts';
import { element } from '../support/any-service.ts';
import { pauseAt } from '../support/faults.ts';
import { ACCOUNT, REGION } from '../support/kms.ts';
import { waitFor } from '../support/polling.ts';
import { damageRow, overwriteRow } from '../support/rows.ts';
import {
  clock,
  deletionGuard,
  files,
  keyArn,
  kms,
  LARGE,
  packs,
  rekey,
  rows,
  send,
  shared,
} from './in-process.ts';

const tables = { allTables: [...kmsService.tables, ...s3Service.tables] };
const UNDER_KEY = {
  'x-amz-server-side-encryption': 'aws:kms',
  'x-amz-server-side-encryption-aws-kms-key-id': keyArn,
};

/** Returns the number of rows that `work` scans, and of the tallies that it reads. */
async function rowsRead(t: TestContext, work: () => Promise<unknown>): Promise<number> {
  const spies = (['scan', 'scanPastDamage', 'tallies'] as const).map((name) => t.mock.method(rows, name));
  await work();
  const results = await Promise.all(spies.flatMap(({ mock }) => mock.calls.map(({ result }) => result)));
  for (const { mock } of spies) mock.restore();
  return results.reduce((sum, found) => sum + (found?.length ?? 0), 0);
}

/** Adds copies of the row of the object `first`. They share its content. */
async function addObjects(bucket: string, count: number): Promise<void> {
  const { value } = assertDefined(await getObject(rows, bucket, 'first'), 'object');
  const names = Array.from({ length: count }, () => `${bucket}/${randomBytes(8).toString('hex')}`);
  await rows.commit(joinChanges(names.map((id) => objectTable.insert(id, value))));
}

async function newBucket(name: string) {
  await send('PUT', `/${name}`);
  await send('PUT', `/${name}/first`, 'content', UNDER_KEY);
  return assertDefined(await getBucket(rows, name), 'bucket');
}

test('custody reads as many rows for a thousand objects as for two hundred, and counts them exactly', async (t) => {
  const bucket = await newBucket('counted');
  const ask = async () => {
    await contentsOf(rows, 'counted');
    await materialsIn(rows, bucket, '', false);
    await countObjects(rows);
    await eraseAndRecord(rows, async () => undefined, clock.now);
  };
  await addObjects('counted', 199);
  const few = await rowsRead(t, ask);
  await addObjects('counted', 800);
  assert.equal(await rowsRead(t, ask), few);
  const [under] = (await contentsOf(rows, 'counted'))?.under ?? [];
  assert.deepEqual([under?.objects, (await countObjects(rows))?.get(under?.material ?? '')], [1000, 1000]);
});

test('the counts of a bucket say what its rows say, after each kind of change', async () => {
  await send('PUT', '/changed');
  await send(
    'PUT',
    '/changed?versioning',
    '<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>',
  );
  for (const change of [
    () => send('PUT', '/changed/a', 'one'),
    () => send('PUT', '/changed/a', 'two', UNDER_KEY),
    () => send('PUT', '/changed/a', '', { 'x-amz-copy-source': '/counted/first' }),
    () => send('DELETE', '/changed/a'),
    () => rekey('changed', {}),
  ]) {
    clock.time += 1000;
    await change();
    const [ofBucket, ofRows] = [await contentsOf(rows, 'changed'), await contentsOf(rows, 'changed', 'a')];
    for (const name of ['under', 'earlier', 'earlierBuckets'] as const)
      assert.deepEqual(new Set<object>(ofBucket?.[name]), new Set<object>(ofRows?.[name]));
    assert.equal(ofBucket?.written, ofRows?.written);
  }
  assert.deepEqual(await recount({ ...kms, tables }), []);
});

test('a deleted version keeps the time of a large bucket back within its period, and of a small one not at all', async () => {
  const writtenAfter = async (bucket: string, pause: number, more: number) => {
    await send('PUT', `/${bucket}`);
    await send('PUT', `/${bucket}/old`, 'content');
    clock.time += pause;
    await send('PUT', `/${bucket}/first`, 'content');
    await addObjects(bucket, more);
    await send('DELETE', `/${bucket}/old`);
    return clock.time - ((await contentsOf(rows, bucket))?.written ?? 0);
  };
  clock.time += 30 * DAY_MS - (clock.time % (30 * DAY_MS));
  assert.equal(await writtenAfter('small', 1000, 1), 0);
  assert.equal(await writtenAfter('large', 1000, 100), 1000);
  assert.equal(await writtenAfter('later', 30 * DAY_MS, 100), 0);
});

test('a damaged count is unknown and not zero, and is repaired without an operator', async () => {
  await newBucket('damaged');
  await using closing = new AsyncDisposableStack();
  const repair = pauseAt(kms.store, 'readSnapshot');
  await recount({ ...kms, tables });
  await startCounting({ rows, store: repair.paused, tables, closing, log: { warn: () => undefined } });
  const { name = '' } = (await rows.tallies('damaged'))?.[0] ?? {};
  await rows.commit({ tallies: [{ bucket: 'damaged', name, count: -1, peak: 0 }] });
  await assert.rejects(contentsOf(rows, 'damaged'), UnknownContentError);
  assert.equal(await countObjects(rows), undefined);
  await eraseAndRecord(rows, async () => undefined, clock.now);
  const key = { bucket: 'damaged', material: 'customer', time: 0, remains: true, isRewrapped: false };
  assert.equal(lastStored(key, (await listErasures(rows)).slice(-1)), undefined);
  await repair.reached;
  repair.resume();
  await waitFor('the tallies of the bucket', async () => (await rows.tallies('damaged')) !== undefined);
  assert.equal((await contentsOf(rows, 'damaged'))?.under[0]?.objects, 1);
});

test('a start does not wait for the count of many rows, which are unknown until it ends', async () => {
  const { value } = await newBucket('model');
  await overwriteRow(rows, 'bucket', 'older', value);
  await overwriteRow(rows, 'object', 'older/a', (await getObject(rows, 'model', 'first'))?.value ?? {});
  await overwriteRow(rows, 'ledger-count', 'last', { position: '1' });
  await using closing = new AsyncDisposableStack();
  const end = pauseAt(rows, 'commit');
  await startCounting({ ...kms, rows: end.paused, tables, closing, log: { warn: assert.fail } }, 100);
  await end.reached;
  await assert.rejects(contentsOf(rows, 'older'), UnknownContentError);
  end.resume();
  await waitFor('the tallies of the bucket', async () => (await rows.tallies('older')) !== undefined);
  assert.equal((await contentsOf(rows, 'older'))?.under[0]?.objects, 1);
});

test('a restart does not repeat a long lifecycle run on the same day', async (t) => {
  const rule = '<Rule><Status>Enabled</Status><Filter/><Expiration><Days>900</Days></Expiration></Rule>';
  const xml = `<LifecycleConfiguration>${rule}</LifecycleConfiguration>`;
  await send('PUT', '/counted?lifecycle', xml, { 'content-md5': hash('md5', xml, 'base64') });
  const parts = { s3: shared, clock, areDeletionsHeld: () => false, mayDestroy: async () => true };
  const start = () => rowsRead(t, () => runLifecycles({ ...parts, commit: () => assert.fail() }));
  assert.ok((await start()) > 1000);
  assert.ok((await start()) < 20);
  clock.time += DAY_MS;
  assert.ok((await start()) > 1000);
});

test('a compaction reads each row once, however many packs there are', async (t) => {
  const { mock } = t.mock.method(deletionGuard, 'read');
  const unused = Array.from({ length: 600 }, () => packs.path({ pack: files.newName() }));
  for (const path of unused) writeFileSync(path, 'garbage');
  shared.reclaimer.addGarbage(1);
  await shared.reclaimer.freeDiskSpace();
  assert.equal(mock.callCount(), 1);
  assert.deepEqual(unused.filter(existsSync), []);
});

async function beginUpload(path: string, parts: number) {
  const id = element((await send('POST', `${path}?uploads`)).xml, 'UploadId');
  for (let number = 1; number <= parts; number++)
    await send('PUT', `${path}?uploadId=${id}&partNumber=${number}`, 'part');
  return assertDefined((await rows.scan(uploadTable, path.slice(1), { limit: 1 }))[0], 'upload');
}

test('the parts of an ended upload are removed, and one part of each open upload is read', async (t) => {
  await send('PUT', '/parts');
  await beginUpload('/parts/open', 5);
  await rows.commit(uploadTable.delete(await beginUpload('/parts/ended', 2)));
  await dropEndedParts(shared, deletionGuard);
  assert.equal(await rows.count(partTable, 'parts/'), 5);
  assert.equal(await rowsRead(t, () => dropEndedParts(shared, deletionGuard)), 1);
});

/** Creates a bucket with more uploads than one commit deletes. One of the last has a part. */
async function newBucketWithUploads(name: string): Promise<void> {
  await send('PUT', `/${name}`);
  const { value } = await beginUpload(`/${name}/z`, 1);
  const ids = Array.from({ length: 600 }, (_, i) => `${name}/${i}`);
  await rows.commit(joinChanges(ids.map((id) => uploadTable.insert(id, value))));
}

const countUploadsAndParts = (bucket: string) =>
  Promise.all([uploadTable, partTable].map((table) => rows.count(table, `${bucket}/`)));

test('a bucket with many uploads is deleted in commits of bounded size', async (t) => {
  await newBucketWithUploads('uploads');
  const { mock } = t.mock.method(rows, 'commit');
  const background = t.mock.method(shared.reclaimer, 'runInBackground', () => undefined);
  await send('DELETE', '/uploads');
  for (const call of background.mock.calls) await call.arguments[0]?.(rows);
  const deleted = mock.calls.map(({ arguments: [change] }) => change?.delete ?? []);
  assert.equal(Math.max(...deleted.map((all) => all.filter(({ table }) => table === 'upload').length)), 500);
  assert.deepEqual(await countUploadsAndParts('uploads'), [0, 0]);
  assert.equal(await getBucket(rows, 'uploads'), undefined);
});

test('a DeleteBucket that fails loses no upload', async () => {
  await newBucketWithUploads('kept');
  const commit = () => send('PUT', '/kept/object', 'content');
  await assert.rejects(send('DELETE', '/kept', '', {}, { commit }), { code: 'conflict' });
  assert.deepEqual(await countUploadsAndParts('kept'), [601, 1]);
});

test('the uploads that a crash leaves of a deleted bucket reach no new one, and are removed', async (t) => {
  t.mock.method(shared.reclaimer, 'runInBackground', () => undefined);
  for (const name of ['left', 'reused']) {
    await newBucketWithUploads(name);
    await send('DELETE', `/${name}`);
  }
  await send('PUT', '/reused');
  assert.deepEqual(await countUploadsAndParts('reused'), [0, 0]);
  await beginUpload('/reused/new', 1);
  await dropUploadsOfDeletedBuckets(shared);
  assert.deepEqual(await countUploadsAndParts('left'), [0, 0]);
  assert.deepEqual(await countUploadsAndParts('reused'), [1, 1]);
});

test('a stop is clean unless the commit of a file has an unknown outcome', async () => {
  await send('PUT', '/swept');
  await send('PUT', '/swept/large', LARGE);
  await rekey('swept', {});
  await files.finishRemovals();
  assert.ok(files.isClean);
  const commit = () => Promise.reject(new Error('the disk failed'));
  await assert.rejects(send('PUT', '/swept/unknown', LARGE, {}, { commit }), /the disk failed/);
  assert.ok(!files.isClean);
});

test('a recount does not believe a damaged row, whose bucket is unknown until it is counted again', async () => {
  await send('PUT', '/flipped');
  await send('PUT', '/flipped/a', 'content');
  const intact = (await kms.store.get('object', 'flipped/a')) ?? assert.fail();
  await damageRow(kms, 'object', intact.id);
  await recount({ ...kms, tables });
  await assert.rejects(contentsOf(rows, 'flipped'), UnknownContentError);
  await kms.store.commit({
    repairs: [{ table: 'object', id: intact.id, foundMac: intact.mac, row: intact }],
  });
  await recount({ ...kms, tables });
  await contentsOf(rows, 'flipped');
});

const PARTNER = assertDefined(parseAccountId('111111111111'), 'account');
const withAccounts = { allTables: [...tables.allTables, accountTable] };
const keysAtRisk = async (account: AccountId) =>
  (await findKeysAtRisk({ ...kms, lastRefusedUse: async () => undefined }, account)).Keys;

/** Returns the change that gives an account a bucket with one object under a key. */
async function bucketOf(account: AccountId, name: string, arn: string) {
  const bucket = assertDefined(await getBucket(rows, 'counted'), 'bucket').value;
  const object = assertDefined(await getObject(rows, 'counted', 'first'), 'object').value;
  assert.equal(object.wrap.by, 'kms');
  return joinChanges(
    bucketTable.insert(name, { ...bucket, account, region: REGION }),
    bucketsByAccount.insert(`${account}/${name}`, { region: REGION, created: 0 }),
    objectTable.insert(`${name}/a`, { ...object, wrap: { ...object.wrap, keyArn: arn } }),
  );
}

async function keyToBeDeleted(): Promise<string> {
  const { Arn } = (await kms.call('CreateKey')).KeyMetadata;
  await kms.call('ScheduleKeyDeletion', { KeyId: Arn });
  return Arn;
}

test('the keys at risk of two accounts take as many reads beside 300 unrelated buckets as beside none', async (t) => {
  for (const id of [FIRST_ACCOUNT, ACCOUNT, PARTNER])
    await rows.commit(accountTable.insert(id, { id, name: id, created: 0 }));
  const arn = await keyToBeDeleted();
  await rows.commit(await bucketOf(PARTNER, 'of-partner', arn));
  const reads = async () => {
    const get = t.mock.method(rows, 'get');
    const scanned = await rowsRead(t, async () => {
      assert.equal((await keysAtRisk(ACCOUNT))[0]?.StoredData.InOtherAccounts, true);
      assert.equal((await keysAtRisk(PARTNER))[0]?.KeyArn, arn);
    });
    get.mock.restore();
    return scanned + get.mock.callCount();
  };
  const alone = await reads();
  const stranger = assertDefined(parseAccountId('222222222222'), 'account');
  for (let i = 0; i < 300; i += 1)
    await rows.commit(await bucketOf(stranger, `unrelated-${i}`, arn.replace(ACCOUNT, stranger)));
  assert.equal(await reads(), alone);
  t.diagnostic(`${alone} reads`);
});

test('key tallies that version 0.7.0 left missing or outdated hide no data, and a start repairs them', async () => {
  const start = async () => {
    await using closing = new AsyncDisposableStack();
    await startCounting({ ...kms, tables: withAccounts, closing, log: { warn: assert.fail } });
    rows.onUnknownTallies(() => undefined);
  };
  const needed = async () =>
    (await keysAtRisk(ACCOUNT)).filter((key) => key.StoredData.InOtherAccounts).length;
  // Without the table of accounts, a recount leaves the key tallies incomplete.
  await recount({ ...kms, tables });
  assert.deepEqual([await findKeyHolders(rows, ACCOUNT), await needed()], [undefined, 1]);
  await start();
  assert.notEqual(await findKeyHolders(rows, ACCOUNT), undefined);

  const change = await bucketOf(PARTNER, 'after-rollback', await keyToBeDeleted());
  const tallies = talliesOf(change).filter(({ bucket }) => accountOfKeyTallies(bucket) === undefined);
  await rows.commit({ ...change, tallies });
  assert.equal((await keysAtRisk(PARTNER)).length, 2);
  await start();
  assert.equal(await needed(), 2);
});
