import assert from 'node:assert/strict';
import { randomInt } from 'node:crypto';
import { test } from 'node:test';
import type { Json } from '../../../src/base/text/json.ts';
import { emptied, type Snapshot, Snapshots } from '../../../src/platform/audit/follower/snapshots.ts';
import { SavedStates } from '../../../src/platform/audit/fresh-rows/snapshot.ts';
import type { Store } from '../../../src/platform/database/contract.ts';
import { withCommit } from '../../../src/platform/database/with-commit.ts';
import { readVectors } from '../../support/vectors.ts';
import { setUp } from './derived.ts';

/** Null removes a key. */
const edit = (changes: Iterable<readonly [string, Json]>) => ({
  changes: [...changes].sort(([a], [b]) => (a < b ? -1 : 1)),
  apply: (_: unknown, value: Json) => value ?? undefined,
});
const all = async (snapshots: Snapshots, snapshot: Snapshot) =>
  (await Array.fromAsync(snapshots.leaves(snapshot))).flat();
const numbered = (count: number, value: Json) =>
  Array.from({ length: count }, (_, n) => [String(n).padStart(4, '0'), value] as const);

test('the rows of a snapshot match the vector', async (t) => {
  const { items, pageBytes, rows } = readVectors<{
    items: [string, Json][];
    pageBytes: number;
    rows: object;
  }>('snapshots');
  const { parts, stored } = await setUp(t);
  const snapshots = new Snapshots({ ...parts, name: 'example' as never, pageBytes });
  await snapshots.save(await snapshots.load(), { index: 7 }, edit(items));
  await snapshots.sweep();
  const found = (await stored()).map(({ id, content }) => [id, Buffer.from(content).toString()]);
  assert.deepEqual(Object.fromEntries(found), rows);
});

test('a snapshot agrees with a plain map while it grows and shrinks, and leaves no page behind', async (t) => {
  const { parts, stored } = await setUp(t);
  const snapshots = new Snapshots({ ...parts, name: 'test' as never, pageBytes: 300 });
  const model = new Map<string, Json>();
  let snapshot = await snapshots.load();
  for (let round = 0; round <= 20; round++) {
    const changes = new Map<string, Json>();
    for (let left = randomInt(200); left > 0; left--)
      changes.set(String(randomInt(900)), randomInt(20) < round ? null : round);
    if (round === 20) for (const key of model.keys()) changes.set(key, null);
    for (const [key, value] of changes) value === null ? model.delete(key) : model.set(key, value);
    snapshot = await snapshots.save(snapshot, { index: round }, edit(changes));
    await snapshots.sweep();
    assert.deepEqual(await all(snapshots, await snapshots.load()), edit(model).changes);
    const range = { from: '4', to: '5' };
    const inRange = (items: readonly (readonly [string, Json])[]) =>
      items.filter(([key]) => key.startsWith('4'));
    assert.deepEqual(
      inRange((await Array.fromAsync(snapshots.leaves(snapshot, range))).flat()),
      inRange(edit(model).changes),
    );
  }
  assert.deepEqual(
    (await stored()).map(({ id }) => id),
    ['test/root'],
  );
});

test('a save that is killed after any commit leaves the old or the new values, and the next one cleans up', async (t) => {
  const { parts, store, stored } = await setUp(t);
  // Pages this large are written and deleted two at a time.
  const open = (through: Store = store) =>
    new Snapshots({ ...parts, store: through, name: 'test' as never, pageBytes: 600_000 });
  const values = (index: number) => numbered(6, String(index).padEnd(300_000));
  const save = async (snapshots: Snapshots, index: number, prepare = (base: Snapshot) => base) => {
    await snapshots.save(prepare(await snapshots.load()), { index }, edit(values(index)));
    await snapshots.sweep();
  };
  await save(open(), 0);
  const rows = (await stored()).length;
  let commits = 1;
  for (let wasKilled = true; wasKilled; commits++) {
    let left = commits;
    const dying = withCommit(store, async (change) => {
      const result = await store.commit(change);
      return --left > 0 ? result : assert.fail('killed');
    });
    wasKilled = await save(open(dying), commits, commits % 2 ? emptied : undefined).then(
      () => false,
      (error) => assert.match(error.message, /killed/) ?? true,
    );
    const found = await open().load();
    assert.deepEqual(await all(open(), found), values(found.index));
    await save(open(), 0);
    assert.equal((await stored()).length, rows);
  }
  assert.ok(commits > 5);
});

test('a save that another has overtaken changes nothing', async (t) => {
  const { parts, store } = await setUp(t);
  const other = new Snapshots({ ...parts, name: 'test' as never });
  const base = await other.save(await other.load(), { index: 1 }, edit(numbered(1, 'first')));
  const superseded = withCommit(store, async (change) => {
    const result = await store.commit(change);
    if ((await other.load()).index === 1) await other.save(base, { index: 3 }, edit(numbered(1, 'other')));
    return result;
  });
  for (const through of [superseded, store]) {
    const late = new Snapshots({ ...parts, store: through, name: 'test' as never });
    await assert.rejects(late.save(emptied(base), { index: 2 }, edit(numbered(1, 'late'))), {
      code: 'conflict',
    });
    assert.deepEqual(await all(late, await late.load()), numbered(1, 'other'));
  }
});

test('the list of unused pages cannot delete a root', async (t) => {
  const { parts, store } = await setUp(t);
  const name = 'a-snapshot-with-a-name-as-long-as-the-id-of-a-page-is';
  const snapshots = new Snapshots({ ...parts, name: name as never });
  await snapshots.save(await snapshots.load(), { index: 1 }, edit([]));
  const content = Buffer.from(JSON.stringify([`${name}/root`]));
  await store.commit({
    put: [{ table: 'derived', id: `${name}/unused`, version: 2, content, mac: Buffer.alloc(0) }],
  });
  await snapshots.sweep();
  assert.equal((await snapshots.load()).index, 1);
});

test('a checked save of the states replaces a damaged page that no change touches', async (t) => {
  const { store, authenticator, stored, remove } = await setUp(t);
  const saved = new SavedStates(store, authenticator);
  const { states } = await saved.load();
  for (const [key] of numbered(100, '')) states.set(key, 'state'.padEnd(2000));
  await saved.save(() => ({ index: 1, states }));
  await remove((await stored('states/page/')).filter(({ content }) => content.length > 2000).slice(0, 1));
  await saved.save(() => ({ index: 2, states }), true);
  assert.equal((await new SavedStates(store, authenticator).load()).index, 2);
});

test('an outage while the states are loaded does not count as their loss', async (t) => {
  const { store, authenticator, failNextPage } = await setUp(t);
  const saved = new SavedStates(store, authenticator);
  const { states } = await saved.load();
  states.set('key', 'state');
  await saved.save(() => ({ index: 1, states }));
  failNextPage();
  await assert.rejects(new SavedStates(store, authenticator).load(), /outage/);
});

test('a page is read from the store once, and a snapshot without values has none', async (t) => {
  const { parts, failNextPage } = await setUp(t);
  const snapshots = new Snapshots({ ...parts, name: 'test' as never });
  const base = await snapshots.save(await snapshots.load(), { index: 1 }, edit(numbered(1, 'value')));
  await all(snapshots, base);
  failNextPage();
  assert.deepEqual(await all(snapshots, base), numbered(1, 'value'));
  assert.deepEqual(
    await all(snapshots, await snapshots.save(base, { index: 2 }, edit(numbered(1, null)))),
    [],
  );
});
