/** Interrupts writing and pruning at every step. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { getBackup } from '../../src/backup/record.ts';
import { verifyRepository } from '../../src/backup/verify/repository.ts';
import { listSnapshots } from '../../src/backup/write/prune.ts';
import { openSession } from '../../src/backup/write/session.ts';
import { DAY_MS } from '../../src/base/clock.ts';
import type { CloudHsm } from '../../src/cloudhsm/dependencies.ts';
import type { ClusterImage } from '../../src/cloudhsm/index.ts';
import { ClusterImages } from '../../src/cloudhsm/operator/cluster-images.ts';
import { HsmError } from '../../src/keys/hsm/protocol/errors.ts';
import { openRows } from '../../src/platform/database/rows.ts';
import { temporaryFolder } from '../platform/audit/sample.ts';
import { setUp } from './fixture.ts';
import { BACKUP_KEY } from './in-memory.ts';

const survives = (work: Promise<void>) =>
  work.then(
    () => true,
    (error: Error) => assert.equal(error.message, 'killed'),
  );

test('after a kill at any step of a recovery point or a snapshot, the next writer completes the repository', async (t) => {
  const { change, open, check } = await setUp(t);
  for (let steps = 0; ; steps++) {
    await change();
    const isDone = await survives((await open(steps)).save(true));
    await (await open()).save(false);
    await check();
    if (isDone) break;
  }
});

test('a kill at any step of pruning leaves the retained recovery points restorable', async (t) => {
  const { change, open, check, folder, source } = await setUp(t);
  for (const withSnapshot of [true, false, true, false]) {
    await change();
    await (await open()).save(withSnapshot);
  }
  const kept = (await listSnapshots(folder, source)).at(-1) ?? assert.fail();
  for (let steps = 0; ; steps = Math.min(steps + 1, 2)) {
    const { writer, pruner } = await open(steps);
    const isDone = await survives(pruner.prune(kept, writer));
    await check();
    if (isDone) break;
  }
  assert.equal((await folder.list('points')).length, 2);
});

test('a change that was pruned from the change feed is still backed up', async (t) => {
  const { change, open, check, store } = await setUp(t);
  await change();
  await (await open()).save(false);
  await change();
  await Promise.all(Array.from({ length: 1000 }, () => store.commit({})));
  await (await open()).save(false);
  await check();
});

test('if an HSM or its host dies just after a key was created, the old image does not count as current', async (t) => {
  const value = {
    id: 'cluster',
    state: 'ACTIVE',
    hsms: [{ id: 'hsm', state: 'ACTIVE', address: '127.0.0.1' }],
  };
  const known = [{ clusterId: 'cluster', content: { changes: { hsm: 7 } } } as unknown as ClusterImage];
  const data = await temporaryFolder(t);
  for (const [state, status, count] of [
    ['locked', { changes: 7 }, 0],
    ['active', { changes: 7 }, 1],
    [undefined, undefined, 1],
  ] as const) {
    const host = {
      state: () => state,
      status: () => status && { hsmId: 'hsm', ...status },
      call: () => Promise.reject(new HsmError('unavailable', 'gone')),
    };
    const parts = {
      host,
      images: {},
      reverts: { find: async () => ({ reverted: new Map(), isSuspected: false }) },
      keyStores: { all: async () => [] },
      lists: { read: async () => undefined },
      rows: { scanPastDamage: async () => [{ value }] },
    } as unknown as CloudHsm;
    const options = { renew: false, isOnDemand: true, save: () => assert.fail() };
    const { stale } = await new ClusterImages(parts, data).take(known, options, true);
    assert.equal(stale.length, count);
  }
});

test('retention prunes whole days, only while the clock is trusted, and updates the backup record', async (t) => {
  const { change, open, check, store, source, folder } = await setUp(t);
  const rows = await openRows(store, source.authenticator);
  let day = 0;
  const session = await openSession(
    {
      source: { ...source, rows, clock: { now: () => day * DAY_MS } },
      path: '',
      key: BACKUP_KEY,
      days: () => 2,
      continues: () => undefined,
      guard: { check: async (seen) => (day > 4 ? { known: 0, seen, ahead: seen } : undefined) },
    },
    (await open()).pruner.repository,
    assert.ifError,
  );
  const oldest: number[] = [];
  for (day of [0, 1, 2, 3, 4, 99]) {
    await change();
    await session.writer.write(false);
    await session.maintain(async () => void (await session.writer.write(true)), false);
    const { from } = await verifyRepository(folder);
    assert.equal((await getBackup(rows, 'repo'))?.value.created, from);
    oldest.push(from / DAY_MS);
  }
  assert.deepEqual(oldest, [0, 0, 0, 1, 2, 2]);
  await check();
});
