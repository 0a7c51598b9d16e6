/** A repository that a server has continued after a rollback. */

import assert from 'node:assert/strict';
import { tmpdir } from 'node:os';
import { test } from 'node:test';
import { openGoodCopies } from '../../src/backup/copies/open.ts';
import { listBackups } from '../../src/backup/record.ts';
import { RepositoryCipher } from '../../src/backup/repository/cipher.ts';
import { outlineOf } from '../../src/backup/repository/recovery-point.ts';
import {
  copyName,
  pointName,
  pointNumberOf,
  startName,
  thinnedName,
} from '../../src/backup/repository/repository.ts';
import { readLaterStates } from '../../src/backup/restore/later-rows.ts';
import { planRestore } from '../../src/backup/restore/plan.ts';
import { verifyRepository } from '../../src/backup/verify/repository.ts';
import { openSession } from '../../src/backup/write/session.ts';
import { isAbandonedBy } from '../../src/backup/write/source.ts';
import { removeSuperseded } from '../../src/backup/write/superseded.ts';
import { DAY_MS } from '../../src/base/clock.ts';
import { accountTable } from '../../src/platform/auth/accounts.ts';
import { StoreError } from '../../src/platform/database/contract.ts';
import { waitFor } from '../support/polling.ts';
import { authenticator, ignore, memoryRows, memoryServer, rowOf } from './in-memory.ts';

const MINUTE_MS = 60_000;
const OBJECT = 'objects/aa/later';
const CAPTURE = 'volume-captures/base';

/** Point 1 has the row `a`. Point 2 changes it, and adds an object and a volume. Then the server goes back. */
async function rollBack() {
  const server = memoryServer();
  const { parts, source, state, commits, repository } = server;
  source.data = tmpdir();
  let follows: string | undefined;
  const open = () => openSession({ ...parts, continues: () => follows }, repository, ignore);
  commits.push(rowOf('account', { is: 'restored' }));
  let session = await open();
  const write = async (withSnapshot = false) => {
    state.time += 2 * MINUTE_MS;
    const point = await session.writer.write(withSnapshot);
    await session.writer.copied();
    return point;
  };
  const restored = await write();
  for (const path of [OBJECT, CAPTURE]) {
    await repository.copy(copyName(path), Buffer.from('content'));
    commits.push(rowOf('note', { path }, path));
  }
  commits.push(rowOf('account', { is: 'abandoned' }), rowOf('account', {}, 'later'));
  const last = await write();
  follows = session.writer.head?.hash;
  commits.length = 1;
  state.timeline = 'rollback';
  source.lastRestore = () => ({ id: state.timeline, time: restored.time, newestPoint: null }) as never;
  return {
    ...server,
    restored,
    last,
    write,
    async promote(head = follows) {
      follows = head;
      session = await open();
      return session;
    },
    maintain: (now: boolean) => session.maintain((withSnapshot) => write(withSnapshot).then(ignore), now),
  };
}

test('a repair takes no row from an abandoned history', async () => {
  const { repository, source, commits, promote, write } = await rollBack();
  const open = () => ({ repository, [Symbol.dispose]: () => undefined });
  const copies = openGoodCopies(open, authenticator, (head) => isAbandonedBy(source, head));
  const find = async (from = copies) =>
    (await from.findRows([{ table: 'account', id: 'a' }])).map(({ content }) => String(content));
  assert.deepEqual(await find(openGoodCopies(open, authenticator)), ['{"is":"abandoned"}']);
  assert.deepEqual(await find(), []);
  await promote();
  // The first snapshot has no good copy either, so the search goes on past it.
  commits[0] = { ...rowOf('account', { is: 'restored' }), mac: Buffer.alloc(33) };
  assert.partialDeepStrictEqual(await write(), { number: 3, hasChanges: false, historyFrom: 3 });
  assert.deepEqual(await find(), []);
  commits.push(rowOf('account', { is: 'repaired' }));
  assert.equal((await write()).historyFrom, 3);
  assert.deepEqual(await find(), ['{"is":"repaired"}']);
});

test('the last chain of an abandoned history outlasts the retention, until it is deleted', async () => {
  const { repository, files, source, state, last, promote, write, maintain } = await rollBack();
  const session = await promote();
  const { time: promoted } = await write();
  for (let day = 0; day < 10; day++) {
    state.time += DAY_MS;
    await maintain(false);
  }
  assert.ok(!files.has(pointName(3)));
  assert.equal((await planRestore(repository, last.time)).target.summary.id, last.id);
  // These times belong to the new history, and have expired.
  for (const at of [promoted, promoted + DAY_MS])
    await assert.rejects(planRestore(repository, at), /has no recovery point up to/);
  assert.deepEqual((await verifyRepository(repository)).damage, []);

  const saved = files.get(copyName(OBJECT)) ?? assert.fail('the object is gone');
  files.delete(copyName(OBJECT));
  assert.match((await verifyRepository(repository)).damage.join(), /objects\+aa\+later/);
  files.set(copyName(OBJECT), saved);

  // A lost start marker is written again, although the oldest point is not the oldest retained one.
  const [start] = await repository.list('start');
  files.delete(start ?? startName(0));
  await maintain(false);
  assert.deepEqual(await repository.list('start'), [start]);

  const record = (await listBackups(source.rows)).find(({ value }) => value.abandoned)?.value;
  assert.partialDeepStrictEqual(record, { completed: last.time, abandoned: { first: 1, last: 2 } });
  await session.removeAbandoned({ first: 1, last: 2 });
  assert.deepEqual([files.has(pointName(2)), files.has(copyName(OBJECT))], [false, false]);
});

test('a second rollback, which loses the record of the first history, gets it back', async () => {
  const { source, promote, write } = await rollBack();
  await promote();
  await write();
  source.rows = memoryRows();
  await promote();
  assert.deepEqual(
    (await listBackups(source.rows)).map(({ id }) => id),
    ['repo-abandoned-2'],
  );
});

test('a time after the newest recovery point abandons nothing', async () => {
  const { source, repository, state, last, promote, write } = await rollBack();
  source.lastRestore = () => ({ id: state.timeline, time: last.time, newestPoint: null }) as never;
  await promote();
  await write();
  assert.deepEqual(await repository.list('abandoned'), []);
});

test('nothing is pruned while only abandoned snapshots are complete', async () => {
  const { files, state, source, commits, promote, write, maintain } = await rollBack();
  // The old server takes a later snapshot, which lacks what the restored state has.
  const { lastRestore } = source;
  [state.timeline, source.lastRestore] = ['', () => undefined];
  commits.push(...Array.from({ length: 4 }, (_, id) => rowOf('account', {}, `more${id}`)));
  const old = await promote();
  await write(true);
  const follows = old.writer.head?.hash;
  Object.assign(source, { lastRestore });
  state.timeline = 'rollback';
  commits.push(rowOf('note', { path: 'objects/aa/lost' }));
  await promote(follows);
  await write();
  state.time += 30 * DAY_MS;
  await maintain(false);
  assert.ok(files.has(pointName(1)));
});

test('a full repository does not give up the objects or volumes of an abandoned history', async () => {
  const { repository, files, source, promote, write } = await rollBack();
  const change = copyName('volume-changes/base/block');
  const other = copyName('volume-changes/other/block');
  for (const name of [change, other]) await repository.copy(name, Buffer.from('content'));
  await promote();
  const snapshot = await write();
  await removeSuperseded(repository, source, snapshot, { onlyComplete: true, requireSoleWriter: ignore });
  assert.ok(files.has(copyName(OBJECT)));

  repository.spaceForContent = async (isBulk = false) => (isBulk ? 0 : 2 ** 30);
  const next = await promote();
  await write();
  next.gauge.update(0);
  await waitFor('an eviction', async () => !files.has(other));
  assert.ok(files.has(change));
});

test('in a folder, pruning passes an abandoned history of an earlier seal, and keeps its files', async () => {
  const { repository, files, state, parts, promote, write, maintain } = await rollBack();
  await promote();
  await write();
  state.sealGeneration = 2;
  Object.assign(parts, { key: { generation: 2, key: Buffer.alloc(32, 8).toString('base64') } });
  Object.assign(repository, { cipher: new RepositoryCipher(parts.key) });
  await promote();
  await write();
  await maintain(true);
  assert.ok(!files.has(pointName(3)));
  for (const name of [pointName(1), pointName(2), copyName(OBJECT), copyName(CAPTURE)])
    assert.ok(files.has(name), name);
});

test('in a bucket, pruning stops at an abandoned history of an earlier seal, and names the way out', async () => {
  const { repository, files, state, last, promote, write, maintain } = await rollBack();
  await promote();
  await write();
  state.sealGeneration = 2;
  const outline = { seal: 1, text: JSON.stringify({ ...outlineOf(last), hash: '' }) };
  repository.outline = async (name) => (name === pointName(2) && files.has(name) ? outline : undefined);
  const session = await promote();
  await write();
  await assert.rejects(maintain(true), /lockholm backup delete repo-abandoned-2 --yes/);
  assert.ok(files.has(pointName(3)));
  await session.removeAbandoned({ first: 1, last: 2 });
  await maintain(true);
  assert.deepEqual([files.has(pointName(2)), files.has(pointName(3))], [false, false]);
});

test('the later states of a row include the rollback', async () => {
  const { repository, restored, promote, write } = await rollBack();
  await promote();
  await write();
  const statesOf = (id: string) =>
    Array.fromAsync(readLaterStates(repository, restored, { table: 'account', id }), (row) =>
      row?.content.toString(),
    );
  assert.deepEqual(await statesOf('a'), ['{"is":"abandoned"}', '{"is":"restored"}']);
  assert.deepEqual(await statesOf('later'), ['{}', undefined]);
});

test('pruning keeps the image of an HSM that a rollback has taken up again', async () => {
  const { repository, files, source, state, commits, promote, write, maintain } = await rollBack();
  const useImage = async (copy: string) => {
    await repository.copy(copy, Buffer.from('image'));
    const images = [{ clusterId: 'cluster', copy, created: 0, content: {} }];
    source.clusters = { ...source.clusters, take: async () => ({ images, stale: [] }) as never };
  };
  // The old server takes a snapshot with a newer image.
  const { lastRestore } = source;
  [state.timeline, source.lastRestore] = ['', () => undefined];
  commits.push(...Array.from({ length: 4 }, (_, id) => rowOf('account', {}, `more${id}`)));
  const old = await promote();
  await useImage('clusters/000000000003-newer');
  await write(true);
  state.time += 5 * DAY_MS;
  Object.assign(source, { lastRestore });
  state.timeline = 'rollback';
  await useImage('clusters/000000000001-restored');
  await promote(old.writer.head?.hash);
  await write();
  state.time += 3 * DAY_MS;
  await maintain(false);
  assert.deepEqual([files.has(pointName(1)), files.has('clusters/000000000001-restored')], [false, true]);
});

test('a history that began with a rollback counts as having every key that there ever was', async () => {
  const { source, state, promote, write } = await rollBack();
  await source.rows.commit(accountTable.insert('0', { id: '0', created: 1 } as never));
  const session = await promote();
  await write();
  await write(true);
  state.timeline = 'undone';
  await promote(session.writer.head?.hash);
  const records = (await listBackups(source.rows)).filter(({ value }) => value.abandoned);
  assert.deepEqual(
    records.map(({ value }) => value.created),
    [2 * MINUTE_MS, 1],
  );
});

test('the backup continues if the record of a history is on a corrupt page', async () => {
  const { source, promote, write } = await rollBack();
  const { get } = source.rows;
  const corrupt = new StoreError('corrupt', 'page');
  source.rows.get = (table, id) => (id.includes('abandoned') ? Promise.reject(corrupt) : get(table, id));
  await promote();
  assert.equal((await write()).number, 3);
});

test('damage in a kept history names the command that lets pruning resume', async () => {
  const { files, promote, write, maintain } = await rollBack();
  const session = await promote();
  await write();
  await maintain(true);
  files.set(pointName(1), Buffer.from('damaged'));
  await assert.rejects(maintain(true), { code: 'damaged' });
  assert.match(session.describe().pruningStopped ?? '', /damaged.*lockholm backup delete repo-abandoned-2/);
});

test('objects that a full repository removed before the rollback are no damage', async () => {
  const { repository, files, promote, write, maintain } = await rollBack();
  for (const name of await repository.list('ranges')) if (pointNumberOf(name) === 1) files.delete(name);
  files.set(thinnedName(2), Buffer.alloc(0));
  await promote();
  await write();
  await maintain(true);
  assert.deepEqual((await verifyRepository(repository)).damage, []);
});
