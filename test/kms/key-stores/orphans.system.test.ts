/** Keys in HSMs whose KMS key was not created. */

import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { KEY_ID_TAG, KEY_SOURCE_TAG } from '../../../src/base/aws/migration.ts';
import { newKeyId } from '../../../src/base/ids.ts';
import { keyStoreTable } from '../../../src/kms/model/cloudhsm-key-store.ts';
import { jobTable } from '../../../src/platform/jobs/job-record.ts';
import { TestKeyStore } from '../../support/key-store.ts';
import { deleteRow } from '../../support/rows.ts';

const store = new TestKeyStore();
let id = '';
before(async () => {
  await store.start();
  id = await store.create();
  await store.connect(id);
});
after(() => store.stop());

const keys = async () => (await store.hsms[0]?.describe())?.keys;

test('a key of an interrupted CreateKey is deleted in the HSMs', async () => {
  const { kms } = store;
  const kept = await store.createKey(id);
  // The state after a kill between the reply of the HSMs and the commit.
  const { storeBackend, timers, rows } = kms.kms;
  const [found] = await kms.rows.scan(keyStoreTable, '', { limit: 1 });
  assert.ok(found);
  const orphan = newKeyId();
  await rows.commit(timers.dropOrphanAt(found.value, orphan, kms.clock.time + 600_000));
  const made = await storeBackend.create(found.value, orphan);
  assert.match(made.materialId, /^[0-9a-f]{64}$/);
  assert.equal(await keys(), 2);

  await kms.runJobs();
  assert.equal(await keys(), 2, 'not before its time');
  kms.clock.time += 600_001;
  await kms.runJobs();
  assert.equal(await keys(), 1);
  const { CiphertextBlob } = await kms.call('Encrypt', { KeyId: kept, Plaintext: Buffer.from('x') });
  assert.equal(Buffer.from((await kms.call('Decrypt', { CiphertextBlob })).Plaintext).toString(), 'x');
});

test('a key whose CreateKey succeeded is not deleted', async () => {
  const { kms } = store;
  const before = await keys();
  await store.createKey(id);
  kms.clock.time += 600_001;
  await kms.runJobs();
  assert.equal(await keys(), (before ?? 0) + 1);
  assert.deepEqual(await kms.rows.scan(jobTable, 'drop-orphan-key/', { limit: 1 }), []);
});

test('of several attempts with a chosen id, only the key of the one that succeeded stays', async () => {
  const { kms } = store;
  const before = (await keys()) ?? 0;
  const KeyId = newKeyId();
  const [found] = await kms.rows.scan(keyStoreTable, '', { limit: 1 });
  assert.ok(found);
  const { storeBackend, timers, rows } = kms.kms;
  await rows.commit(timers.dropOrphanAt(found.value, KeyId, kms.clock.time, true));
  await storeBackend.create(found.value, KeyId, { isIdChosen: true });
  const Tags = [
    { TagKey: KEY_ID_TAG, TagValue: KeyId },
    { TagKey: KEY_SOURCE_TAG, TagValue: 'aws' },
  ];
  await kms.call('CreateKey', { Origin: 'AWS_CLOUDHSM', CustomKeyStoreId: id, Tags });

  await kms.runJobs();
  assert.equal(await keys(), before + 2, 'the second attempt might still be running');
  kms.clock.time += 600_001;
  await kms.runJobs();
  assert.equal(await keys(), before + 1);
  await kms.call('Encrypt', { KeyId, Plaintext: Buffer.from('x') });
});

test('a key that the HSMs could not erase when its KMS key was destroyed is erased later', async (t) => {
  const { kms } = store;
  const KeyId = await store.createKey(id);
  const before = (await keys()) ?? 0;
  await kms.call('ScheduleKeyDeletion', { KeyId, PendingWindowInDays: 7 });
  t.mock.method(kms.kms.backend, 'destroy', async () => undefined, { times: 1 });
  kms.clock.time += 7 * 86_400_000 + 1;
  await kms.guard().acknowledgeClock(kms.clock.time);
  await kms.runJobs();
  assert.equal((await kms.error('DescribeKey', { KeyId })).code, 'NotFoundException');
  assert.equal(await keys(), before);
  kms.clock.time += 60_001;
  await kms.runJobs();
  assert.equal(await keys(), before - 1);
});

test('the deletion waits until the store is connected, and is dropped if the store is deleted', async () => {
  const { kms } = store;
  const [found] = await kms.rows.scan(keyStoreTable, '', { limit: 1 });
  assert.ok(found);
  const { timers, rows } = kms.kms;
  await store.disconnect(id);
  await rows.commit(timers.dropOrphanAt(found.value, newKeyId(), kms.clock.time));
  const left = async () => (await rows.scan(jobTable, 'drop-orphan-key/', { limit: 9 })).length;
  await kms.runJobs();
  assert.equal(await left(), 1);
  await deleteRow(rows, 'key-store', found.id);
  kms.clock.time += 3_600_001;
  await kms.runJobs();
  assert.equal(await left(), 0);
});
