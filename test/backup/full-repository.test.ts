/** What is removed from a repository that has no space for content, and when content is tried again. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { backupTable } from '../../src/backup/record.ts';
import { copyName, numberedName, thinnedName } from '../../src/backup/repository/repository.ts';
import { Reserve } from '../../src/backup/repository/reserve.ts';
import { KnownDamage } from '../../src/backup/write/damage.ts';
import {
  canCatchUp,
  freeSpace,
  type MaintenanceParts,
  maintain,
} from '../../src/backup/write/maintenance.ts';
import { DAY_MS } from '../../src/base/clock.ts';
import { overwriteRow } from '../support/rows.ts';
import { failWith, ignore, memoryServer } from './in-memory.ts';
import { byHand, type Records } from './made-by-hand.ts';

const OLD = 'objects/old';
const NEW = 'objects/new';

const rowsWith = (path: string): Records => [
  [['row', 'setting', 'without files', 1, ''], '{}'],
  [['row', 'note', 'a', 1, ''], JSON.stringify({ path })],
];

/**
 * The snapshot has the object OLD. A recovery point of day 5 replaces it by `path`. The retention is 7 days.
 */
async function setUp(path = NEW) {
  const { repository, unguarded, files, source, state, parts: session } = memoryServer();
  source.authenticator = { ...source.authenticator, verify: async () => [true] };
  await overwriteRow(source.rows, backupTable.name, 'repo', { id: 'repo', created: 0 });
  const { point, archive, copy } = byHand(unguarded);
  async function save(number: number, time: number, object: string) {
    const content = numberedName('content', number, 'a');
    await copy(object);
    await archive(content, [[['file', object]]]);
    return point(number, { time, content }, rowsWith(object));
  }
  const snapshots = [{ ...(await save(1, 1, OLD)), lost: 0 }];
  await save(2, 5 * DAY_MS, path);
  const parts = {
    ...session,
    id: 'repo',
    pruner: { repository },
    writer: {},
    state: { snapshots },
  } as unknown as MaintenanceParts;
  /** Frees space on this day, and returns the objects that remain. */
  async function keptOn(day: number, changed = {}) {
    state.time = day * DAY_MS;
    await freeSpace({ ...parts, ...changed }, false, false);
    return [OLD, NEW].filter((each) => files.has(copyName(each)));
  }
  return { files, parts, keptOn };
}

test('an overwritten object is removed only when its replacement is past the retention', async () => {
  const { keptOn } = await setUp();
  assert.deepEqual(await keptOn(11), [OLD, NEW]);
  assert.deepEqual(await keptOn(13), [NEW]);
});

test('no object expires while the clock is in doubt, or without a complete snapshot', async () => {
  const { keptOn } = await setUp();
  assert.deepEqual(await keptOn(13, { guard: { check: async () => 'it has jumped' } }), [OLD, NEW]);
  assert.deepEqual(await keptOn(13, { state: { snapshots: [] } }), [OLD, NEW]);
});

test('no object expires while a rotation of the seal is not saved', async () => {
  const { keptOn, parts } = await setUp();
  Object.assign(parts.source, { isRotationUnsaved: async () => true });
  assert.deepEqual(await keptOn(13), [OLD, NEW]);
});

test('earlier recovery points are not marked as incomplete if nothing was removed', async () => {
  const { keptOn, files } = await setUp(OLD);
  assert.deepEqual(await keptOn(13), [OLD]);
  assert.equal(files.has(thinnedName(2)), false);
});

test('the earlier capture of a volume stays if the repository fills up during the next', async (t) => {
  const { parts } = await setUp();
  const shortfall: { current?: object } = {};
  const replace = t.mock.fn(async () => []);
  t.mock.method(parts.source.captures, 'take', async () => ({ obsolete: [{}], failed: [] }));
  await maintain(
    {
      ...parts,
      damage: new KnownDamage(parts.source),
      writer: { shortfall, losses: { count: 0 }, copied: ignore, lastNumber: 0 },
      volumes: { replace },
    } as never,
    async () => {
      shortfall.current = { since: 0, bytes: {} };
    },
    false,
    false,
  );
  assert.ok(shortfall.current);
  assert.equal(replace.mock.callCount(), 0);
});

test('a snapshot that has just skipped content is not repeated at once', async () => {
  const { source, state, repository } = memoryServer();
  const bytes = { account: 1 };
  const parts = {
    source,
    reserve: new Reserve(repository),
    writer: { shortfall: { current: { bytes } } },
    state: { snapshots: [{ time: 0, skipped: bytes }] },
  } as unknown as MaintenanceParts;
  assert.equal(await canCatchUp(parts, false), false);
  state.time = 30_000;
  assert.equal(await canCatchUp(parts, false), true);
});

test('writes that are refused together pause content only once', async (t) => {
  let now = 0;
  t.mock.method(performance, 'now', () => now);
  const reserve = new Reserve({ spaceForContent: async () => 100 });
  reserve.pause();
  reserve.pause();
  assert.equal(await reserve.available(), 0);
  now = 10_000;
  assert.equal(await reserve.available(), 100);
});

test('content evicts only as much as it needs, and nothing if the repository has it already', async () => {
  let space = 10;
  async function evict() {
    space += 10;
    return true;
  }
  const reserve = new Reserve({ spaceForContent: async () => space }, evict);
  const spend = (isPresent: boolean) =>
    reserve.spend(
      25,
      async () => 'written',
      async () => isPresent,
    );
  assert.deepEqual([await spend(true), space], [undefined, 10]);
  assert.deepEqual([await spend(false), space], ['written', 30]);
});

test('an outage does not count as a full repository', async () => {
  const reserve = new Reserve({ spaceForContent: failWith(new Error('outage')) });
  await assert.rejects(reserve.spend(1, ignore), /outage/);
});
