/** What `backup verify` finds in a folder and in a bucket, and which recovery points count as complete. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { bucketRepository, initBucketRepository } from '../../src/backup/repository/bucket.ts';
import { RepositoryCipher } from '../../src/backup/repository/cipher.ts';
import { copyName, numberedName, pointName, rangesName } from '../../src/backup/repository/repository.ts';
import { lastCompleteTime, planRestore, waitForContent } from '../../src/backup/restore/plan.ts';
import { verifyBucket, verifyCiphertext } from '../../src/backup/verify/bucket.ts';
import { verifyRepository } from '../../src/backup/verify/repository.ts';
import { BucketError } from '../../src/platform/bucket/errors.ts';
import { withFaults } from '../support/faults.ts';
import { byHand, folderByHand } from './made-by-hand.ts';
import { useMemoryBucket } from './memory-bucket.ts';

const SEGMENT = 'journal/000000000000.log';
const index = (number: number) => numberedName('content', number, 'a');

/** The snapshot and the second recovery point have content, and the other two points have none. */
async function fourPoints(t: TestContext) {
  const { repository, point, archive, copy } = await folderByHand(t);
  for (const path of [SEGMENT, 'hsm/image', 'notes/1', 'notes/2']) await copy(path);
  for (const number of [1, 2]) {
    await archive(index(number), [[['file', `notes/${number}`]]]);
    await archive(rangesName(index(number)));
  }
  const clusters = [{ copy: copyName('hsm/image') }] as never;
  await point(1, { content: index(1), segments: [SEGMENT], clusters });
  await point(2, { content: index(2), clusters });
  await point(3);
  const without = (lost: string) =>
    withFaults(repository, { size: async (name) => (name === lost ? undefined : repository.size(name)) });
  return { repository, without, newest: await point(4) };
}

test('verify names a missing file of any kind', async (t) => {
  const { repository, without } = await fourPoints(t);
  const indexes = [index(1), index(2)];
  const copies = [SEGMENT, 'hsm/image', 'notes/1', 'notes/2'].map(copyName);
  const names = [...copies, ...indexes, ...indexes.map(rangesName), ...(await repository.list('snapshots'))];
  for (const name of names)
    assert.deepEqual((await verifyRepository(without(name))).damage, [`${name} is missing`]);
});

test('verify reads a repository once, and also a copy that several recovery points share', async (t) => {
  const { repository } = await fourPoints(t);
  const opened = new Set<string>();
  const once = withFaults(repository, {
    size(name) {
      assert.ok(!name.startsWith('files/') || !opened.has(name), `${name} is read again`);
      opened.add(name);
      return repository.size(name);
    },
  });
  assert.deepEqual((await verifyRepository(once)).damage, []);
});

test('an outage is not reported as damage', async (t) => {
  const { repository } = await fourPoints(t);
  const away = withFaults(repository, {
    size: (name) => (name === index(2) ? Promise.reject(new Error('outage')) : repository.size(name)),
  });
  await assert.rejects(verifyRepository(away), /outage/);
});

test('the last complete recovery point has all its ranges, and an unbroken chain to a snapshot', async (t) => {
  const { repository, without, newest } = await fourPoints(t);
  assert.equal(await lastCompleteTime(repository, newest), 3);
  assert.equal(await lastCompleteTime(without(rangesName(index(2))), newest), 1);
  assert.equal(await lastCompleteTime(without(pointName(2)), newest), undefined);
});

test('a restore does not wait for content that has arrived, or that its server has abandoned', async (t) => {
  const { repository, point, archive } = await folderByHand(t);
  const pending = await point(2, { content: index(2), pending: [pointName(2)] });
  let polls = 0;
  const watched = withFaults(repository, {
    size(name) {
      assert.ok(name !== pointName(3) || ++polls === 1, 'it waits');
      return repository.size(name);
    },
  });
  await waitForContent(watched, pending);
  await archive(index(2));
  await waitForContent(watched, { ...pending, time: Date.now() });
});

const cipherOf = (generation: number) =>
  new RepositoryCipher({ generation, key: Buffer.alloc(32, generation).toString('base64') });

async function bucketWithPoint(t: TestContext) {
  const bucket = useMemoryBucket(t);
  await initBucketRepository(bucket.client, 'repo');
  await byHand(bucketRepository(bucket.client, cipherOf(1))).point(1);
  return bucket;
}

test('a prefix without a repository is refused', async (t) => {
  await assert.rejects(verifyCiphertext(useMemoryBucket(t).client), /is not a backup repository/);
});

test('without the seal, verify ignores foreign objects, and names at most 1000 damaged ones', async (t) => {
  const { client, objects } = await bucketWithPoint(t);
  objects.set('notes.txt', Buffer.from('foreign'));
  assert.deepEqual(await verifyCiphertext(client), { points: 1, damage: [] });
  for (let number = 1; number <= 1001; number++) objects.set(index(number), Buffer.from('damaged'));
  assert.equal((await verifyCiphertext(client)).damage.length, 1000);
});

test('neither an outage of the store nor an object that is pruned meanwhile counts as damage', async (t) => {
  const { client, objects, faults } = await bucketWithPoint(t);
  objects.set(index(1), Buffer.alloc(0));
  faults.before = () => objects.delete(index(1));
  assert.deepEqual((await verifyCiphertext(client)).damage, []);
  faults.before = () => assert.fail(new BucketError('unavailable', 'outage'));
  await assert.rejects(verifyCiphertext(client), { code: 'unavailable' });
});

test('after a rotation each seal opens only its own recovery points, and the right one is named', async (t) => {
  const { client } = await bucketWithPoint(t);
  assert.deepEqual((await verifyBucket(client, cipherOf(1))).notices, []);
  await byHand(bucketRepository(client, cipherOf(2))).point(2, { seal: 2, hasChanges: false });
  const { points, damage, notices } = await verifyBucket(client, cipherOf(2));
  assert.deepEqual([points, damage], [1, []]);
  assert.match(notices.join(), /before points\/0+2 need an earlier seal/);
  const refusal = { code: 'seal', message: /use generation 2/ };
  await assert.rejects(verifyBucket(client, cipherOf(1)), refusal);
  await assert.rejects(planRestore(bucketRepository(client, cipherOf(1))), refusal);
});
