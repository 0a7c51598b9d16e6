/** Tests what lifecycle rules end, and when, on real rows with a clock that the test sets. */

import assert from 'node:assert/strict';
import { after, before, beforeEach, test } from 'node:test';
import { DAY_MS } from '../../src/base/clock.ts';
import type { S3 } from '../../src/s3/dependencies.ts';
import type { LifecycleRule } from '../../src/s3/model/lifecycle/lifecycle.ts';
import {
  type LifecycleEvent,
  type LifecycleParts,
  runLifecycles,
} from '../../src/s3/model/lifecycle/lifecycle-runner.ts';
import { newUploadId } from '../../src/s3/model/multipart/upload-ids.ts';
import { partRowId, uploadRowId } from '../../src/s3/model/multipart/uploads.ts';
import { bucketTable, objectTable, type StoredBucket } from '../../src/s3/model/rows.ts';
import { StorageReclaimer } from '../../src/s3/model/storage/storage-reclaimer.ts';
import { commitVersions, VersionChange } from '../../src/s3/model/versions/version-change.ts';
import { versionTable } from '../../src/s3/model/versions/version-rows.ts';
import { openDeletionGuard } from '../support/deletion-guard.ts';
import { startKms, type TestKms } from '../support/kms.ts';
import { overwriteRow } from '../support/rows.ts';

const START = Date.parse('2026-03-01T12:00:00Z');
let kms: TestKms;
let s3: S3;
const removed: string[] = [];
before(async () => {
  kms = await startKms();
  const { rows, clock } = kms;
  const remove = (names: readonly string[]) => void removed.push(...names);
  const content = { remove, release: () => ({}) };
  const reclaimer = new StorageReclaimer({
    deletionGuard: await openDeletionGuard(kms),
    rows,
    files: { remove, finishRemovals: async () => undefined },
    packs: undefined,
    failed: assert.ifError,
  });
  s3 = {
    rows,
    content,
    reclaimer,
    trustedTime: async () => clock.now(),
  } as unknown as S3;
});
after(() => kms.stop());
beforeEach(() => {
  kms.clock.time = START;
  removed.length = 0;
});

let buckets = 0;
async function makeBucket(rules: readonly Partial<LifecycleRule>[], more: object = {}) {
  const id = `bucket-${buckets++}`;
  const all = rules.map((rule, i) => ({ id: `rule${i}`, isEnabled: true, filter: {}, ...rule }));
  const value = { key: id, lifecycle: { rules: all }, ...more };
  await overwriteRow(s3.rows, 'bucket', id, value);
  const bucket = (await s3.rows.get(bucketTable, id)) as StoredBucket;
  const commit = (change: Parameters<S3['rows']['commit']>[0]) => s3.rows.commit(change);
  const write = async (key: string, put: (change: VersionChange, name: object) => void) => {
    const change = await VersionChange.begin(bucket, key, s3.rows);
    put(change, await change.nextName());
    await commitVersions([change], {}, bucket, { commit }, s3);
  };
  let generations = 0;
  return {
    id,
    put: (key: string, fields: object = {}) =>
      write(key, (change, name) => {
        const generation = `${key}:${generations++}`;
        const modified = kms.clock.now();
        change.put({ generation, modified, size: 10, ...name, ...fields } as Parameters<
          typeof change.put
        >[0]);
      }),
    hide: (key: string) =>
      write(key, (change, name) => change.putMarker({ marker: true, modified: kms.clock.now(), ...name })),
    current: async () =>
      (await s3.rows.scan(objectTable, `${id}/`, { limit: 100 })).map((row) => row.id.slice(id.length + 1)),
    older: async () =>
      (await s3.rows.scan(versionTable, `${id}/`, { limit: 100 })).map(({ value }) =>
        'generation' in value ? value.generation : 'marker',
      ),
  };
}

const ended: LifecycleEvent[] = [];
let areDeletionsHeld = false;
async function runAt(days: number, mayDestroy = true, afterCommit = async () => {}): Promise<void> {
  kms.clock.time = START + days * DAY_MS;
  ended.length = 0;
  const parts: LifecycleParts = {
    s3,
    clock: kms.clock,
    areDeletionsHeld: () => areDeletionsHeld,
    mayDestroy: async () => mayDestroy,
    commit: async (_, facts, change) => {
      await s3.rows.commit(change);
      ended.push(facts);
      await afterCommit();
    },
  };
  await runLifecycles(parts);
}

test('only objects that match a rule expire, at the midnight after their last day', async () => {
  const bucket = await makeBucket([
    { filter: { prefix: 'logs/', over: 5 }, expires: { days: 1 } },
    { filter: { prefix: 'off/' }, expires: { days: 1 }, isEnabled: false },
    { filter: { prefix: 'date/' }, expires: { date: START + 10 * DAY_MS } },
  ]);
  for (const key of ['logs/a', 'off/a', 'date/a', 'other']) await bucket.put(key);
  await bucket.put('logs/small', { size: 5 });
  await runAt(1.4);
  assert.equal((await bucket.current()).length, 5);
  areDeletionsHeld = true;
  await runAt(1.5);
  areDeletionsHeld = false;
  assert.equal((await bucket.current()).length, 5, 'the account is suspended');
  let checks = 0;
  const commit = async () => assert.fail('the account was suspended after the run began');
  await runLifecycles({
    s3,
    clock: kms.clock,
    areDeletionsHeld: () => checks++ > 0,
    mayDestroy: async () => true,
    commit,
  });
  await runAt(1.5, false);
  assert.equal((await bucket.current()).length, 5, 'the clock may be wrong');
  await runAt(1.5);
  assert.deepEqual(await bucket.current(), ['date/a', 'logs/small', 'off/a', 'other']);
  assert.deepEqual(removed, ['logs/a:0']);
  assert.deepEqual(ended, [
    { name: 'ExpireObjects', rules: ['rule0'], objects: [{ key: 'logs/a', id: 'null' }] },
  ]);
  await runAt(10);
  assert.deepEqual(await bucket.current(), ['logs/small', 'off/a', 'other']);
});

test('a run stops expiring objects when the owner removes the rules', async () => {
  const bucket = await makeBucket([{ expires: { days: 1 } }]);
  for (let i = 0; i < 120; i++) await bucket.put(`key-${i}`);
  await runAt(3, true, async () => {
    const stored = (await s3.rows.get(bucketTable, bucket.id)) as StoredBucket;
    const value = { ...stored.value, lifecycle: undefined };
    await overwriteRow(s3.rows, 'bucket', bucket.id, value);
  });
  assert.equal(ended.length, 1);
  assert.equal((await bucket.current()).length, 70);
});

test('a failure in one bucket is reported, and the rules of later buckets still run', async () => {
  const failing = await makeBucket([{ expires: { days: 1 } }]);
  const later = await makeBucket([{ expires: { days: 1 } }]);
  await failing.put('key');
  await later.put('key');
  const failFirst = async () => assert.notEqual(ended.length, 1, 'the disk failed');
  await assert.rejects(runAt(3, true, failFirst), new RegExp(failing.id));
  assert.deepEqual(await later.current(), []);
});

test('an object that changes after it was scanned, such as by new tags, is left to the next run', async () => {
  const bucket = await makeBucket([{ expires: { days: 1 } }]);
  for (let i = 10; i < 70; i++) await bucket.put(`key-${i}`);
  await runAt(3, true, async () => {
    const row = await s3.rows.get(objectTable, `${bucket.id}/key-69`);
    if (row) await s3.rows.commit(objectTable.update(row, row.value));
  });
  assert.deepEqual(await bucket.current(), ['key-69']);
  await runAt(3);
  assert.deepEqual(await bucket.current(), []);
});

test('in a versioned bucket, expiry adds a delete marker; old versions and lone markers are removed later', async () => {
  const rules = [{ expires: { days: 5 } }, { noncurrent: { days: 2, newer: 1 } }];
  const bucket = await makeBucket(rules, { versioning: 'Enabled' });
  for (let i = 0; i < 4; i++) await bucket.put('key');
  await runAt(2);
  assert.deepEqual(await bucket.older(), ['key:2', 'key:1', 'key:0']);
  await runAt(2.5);
  assert.deepEqual(await bucket.older(), ['key:2']);
  await runAt(5.5);
  assert.deepEqual([await bucket.current(), await bucket.older()], [[], ['marker', 'key:3']]);
  await runAt(20);
  assert.deepEqual(await bucket.older(), ['marker', 'key:3'], 'one older version stays');
});

test('delete markers with no versions behind them are removed, and others stay', async () => {
  const bucket = await makeBucket([{ expires: { markers: true } }], { versioning: 'Enabled' });
  await bucket.put('hidden');
  await bucket.hide('hidden');
  await bucket.hide('nothing');
  await runAt(0);
  assert.deepEqual(await bucket.older(), ['marker', 'hidden:0']);
});

test('a locked noncurrent version is kept until its lock expires', async () => {
  const bucket = await makeBucket([{ noncurrent: { days: 1 } }], { versioning: 'Enabled', lock: {} });
  await bucket.put('key', { lock: { retention: { mode: 'COMPLIANCE', until: START + 9 * DAY_MS } } });
  await bucket.put('key', { lock: { hold: true } });
  await bucket.put('key');
  await runAt(5);
  assert.deepEqual(await bucket.older(), ['key:1', 'key:0']);
  await runAt(9);
  assert.deepEqual(await bucket.older(), ['key:1']);
});

test('incomplete multipart uploads are aborted', async () => {
  const bucket = await makeBucket([{ filter: { prefix: 'a' }, abandoned: 1 }]);
  for (const key of ['a', 'b']) {
    const upload = uploadRowId(bucket.id, key, newUploadId(START));
    await overwriteRow(s3.rows, 'upload', upload, { created: START });
    await overwriteRow(s3.rows, 'upload-part', partRowId(upload, 1), { generation: `part of ${key}` });
  }
  await runAt(1.4);
  assert.deepEqual(removed, []);
  await runAt(1.5);
  assert.deepEqual(removed, ['part of a']);
  assert.deepEqual(
    ended.map(({ name }) => name),
    ['AbortMultipartUpload'],
  );
});

test('a lone delete marker stays until a rule without tags is due for it', async () => {
  const rules = [
    { noncurrent: { days: 1 } },
    { filter: { tags: { a: 'b' } }, expires: { days: 1 } },
    { expires: { days: 3 } },
  ];
  const bucket = await makeBucket(rules, { versioning: 'Enabled' });
  await bucket.hide('key');
  await runAt(3);
  assert.deepEqual(await bucket.older(), ['marker']);
  await runAt(4);
  assert.deepEqual(await bucket.older(), []);
});

test('a version without an id takes its place among the others by its age', async () => {
  const bucket = await makeBucket([{ noncurrent: { newer: 1 } }], { versioning: 'Enabled' });
  await bucket.put('key', { version: undefined });
  await bucket.put('key');
  await bucket.put('key');
  await runAt(1);
  assert.deepEqual(await bucket.older(), ['key:1']);
});

test('no commit can drop a locked version, whatever its caller has checked', async () => {
  const bucket = await makeBucket([]);
  await bucket.put('key', { lock: { hold: true } });
  await assert.rejects(bucket.put('key'), { code: 'AccessDenied' });
});

test('a migrated version expires by its stated date, and backdates its predecessor only with `since`', async () => {
  const stated = { version: 'v', date: START - 100 * DAY_MS };
  const plain = await makeBucket([{ expires: { days: 30 } }]);
  await plain.put('migrated', { stated });
  await plain.put('new');
  const versioned = await makeBucket([{ noncurrent: { days: 30 } }], { versioning: 'Enabled' });
  await versioned.put('before-rules');
  await versioned.put('before-rules', { stated: { ...stated, since: stated.date } });
  await versioned.put('under-rules');
  await versioned.put('under-rules', { stated });
  await runAt(1);
  assert.deepEqual(await plain.current(), ['new']);
  assert.deepEqual(await versioned.older(), ['under-rules:2']);
});
