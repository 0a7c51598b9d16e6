import assert from 'node:assert/strict';
import { afterEach, beforeEach, describe, it } from 'node:test';
import type { Row, Store, TableName } from '../../../src/platform/database/contract.ts';
import { macText } from '../../../src/platform/database/row-content.ts';
import { openRows } from '../../../src/platform/database/rows.ts';
import { type ApiProcessRows, RowError } from '../../../src/platform/database/rows-contract.ts';
import { untypedTable } from '../../../src/platform/database/table.ts';
import { waitFor } from '../../support/polling.ts';
import { deleteRow } from '../../support/rows.ts';
import { isCode } from './fixtures.ts';
import { HmacAuthenticator } from './hmac-authenticator.ts';
import { temporaryStore } from './temporary.ts';

interface Value {
  readonly name: string;
  readonly nested?: { readonly list: readonly number[] };
}
const values = untypedTable('key').as<Value>();

/** The store with reads that can be held back, and counted. */
class HeldReads {
  readonly store: Store;
  reads = 0;
  answered = 0;
  /** Each read waits for this after the store has answered it. */
  gate: Promise<void> = Promise.resolve();

  constructor(store: Store) {
    this.store = {
      getTogether: (refs) => store.getTogether(refs),
      get: async (table, id) => {
        this.reads += 1;
        const found = await store.get(table, id);
        this.answered += 1;
        await this.gate;
        return found;
      },
      scan: (table, prefix, options) => store.scan(table, prefix, options),
      tallies: (bucket) => store.tallies(bucket),
      count: (table, prefix) => store.count(table, prefix),
      usage: (account) => store.usage(account),
      commit: (change) => store.commit(change),
      changes: (position, limit) => store.changes(position, limit),
      position: () => store.position(),
      erase: () => store.erase(),
      eraseAll: () => store.eraseAll(),
      readSnapshot: () => store.readSnapshot(),
      verify: () => store.verify(),
      damage: () => store.damage(),
      close: () => store.close(),
    };
  }

  hold(): () => void {
    const { promise, resolve } = Promise.withResolvers<void>();
    this.gate = promise;
    return resolve;
  }

  async until(answered: number): Promise<void> {
    await waitFor(`${answered} answers`, () => this.answered >= answered, { pauseMs: 1 });
  }
}

describe('authenticated rows', () => {
  let opened: Awaited<ReturnType<typeof temporaryStore>>;
  let authenticator: HmacAuthenticator;
  let held: HeldReads;
  let rows: ApiProcessRows;
  beforeEach(async () => {
    opened = await temporaryStore({ keepChanges: 50 });
    authenticator = new HmacAuthenticator();
    held = new HeldReads(opened.store);
    rows = await openRows(held.store, authenticator);
  });
  afterEach(() => opened.destroy());

  const another = () => openRows(opened.store, authenticator);
  const stored = async (id: string, table: TableName = 'key') => (await opened.store.get(table, id)) as Row;
  /** Names the stored row as if it was read at `version`. */
  const read = async (id: string, version: number) => ({
    table: values.name,
    charges: values.charges,
    id,
    read: { id, version, mac: macText(await stored(id)), value: {} },
  });
  const put = (id: string, name: string, table: TableName = 'key') => ({
    table,
    charges: values.charges,
    id,
    read: undefined,
    value: { name },
  });
  const replace = async (id: string, version: number, name: string) => ({
    ...(await read(id, version - 1)),
    value: { name },
  });
  const name = async (id: string, from = rows) => (await from.get(values, id))?.value.name;

  it('stores canonical JSON, and serves committed rows from the cache', async () => {
    const value = { z: 1, a: 'ü', nested: { list: [2, 1], gone: undefined } };
    await rows.commit(untypedTable('key').insert('a', value));
    const { content } = await stored('a');
    assert.equal(Buffer.from(content).toString(), '{"a":"ü","nested":{"list":[2,1]},"z":1}');
    const cached = rows.peek(untypedTable('key').as<typeof value>(), 'a');
    assert.equal(cached?.version, 1);
    assert.deepEqual(cached?.value, JSON.parse(Buffer.from(content).toString()));
    assert(cached && Object.isFrozen(cached) && Object.isFrozen(cached.value.nested.list));
    value.nested.list.push(3);
    assert.equal(rows.peek(untypedTable('key').as<typeof value>(), 'a')?.value.nested.list.length, 2);
    assert.equal(held.reads, 0);
  });

  it('refuses values that JSON cannot hold', async () => {
    for (const value of [{ a: Number.NaN }, { a: 1n }, { a: new Map() }, { a: Buffer.of(1) }])
      await assert.rejects(rows.commit(untypedTable('key').insert('a', value)), TypeError);
    assert.equal(await stored('a'), undefined);
  });

  it("writes only after a commit's prerequisite succeeds, and not at all if it fails", async () => {
    const file = Promise.withResolvers<void>();
    const committed = rows.commit({ put: [put('a', 'one')], after: file.promise });
    await rows.commit({ put: [put('b', 'meanwhile')] });
    assert.equal(await stored('a'), undefined);
    file.resolve();
    await committed;
    assert.equal(await name('a'), 'one');
    const second = await replace('a', 2, 'two');
    const refused = Promise.reject(new Error('disk'));
    await assert.rejects(rows.commit({ put: [second], after: refused }), /disk/);
    assert.equal((await stored('a')).version, 1);
    assert.equal(await name('a'), 'one');
  });

  it('loads and verifies a row once for concurrent readers', async () => {
    await (await another()).commit({ put: [put('a', 'one')] });
    assert.equal(rows.peek(values, 'a'), undefined);
    const found = await Promise.all(Array.from({ length: 10 }, () => name('a')));
    assert.deepEqual(new Set(found), new Set(['one']));
    assert.equal(held.reads, 1);
    assert.equal(authenticator.verified, 1);
    assert.equal(rows.peek(values, 'a')?.value.name, 'one');
    assert.equal(await rows.get(values, 'absent'), undefined);
  });

  it('refuses a row that was edited, moved or copied from another store', async () => {
    await rows.commit({ put: [put('a', 'one'), put('b', 'two')] });
    const row = await stored('a');
    const forged: readonly Row[] = [
      { ...row, version: 2, content: Buffer.from('{"name":"forged"}') },
      { ...row, version: 3 },
      { ...row, version: 4, mac: new Uint8Array(0) },
    ];
    for (const each of forged) await opened.store.commit({ put: [each] });
    await opened.store.commit({ put: [{ ...row, id: 'c' }] });
    await opened.store.commit({ put: [{ ...row, table: 'alias' }] });
    const fresh = await another();
    const refusal = (id: string) => (error: unknown) =>
      error instanceof RowError && error.message.includes(`row key ${id} `) && !error.message.includes('one');
    await assert.rejects(fresh.get(values, 'a'), refusal('a'));
    await assert.rejects(fresh.get(values, 'c'), refusal('c'));
    await assert.rejects(fresh.getTogether([[values, 'c']]), refusal('c'));
    await assert.rejects(fresh.get(untypedTable('alias'), 'a'), RowError);
    await assert.rejects(fresh.scan(values, '', { limit: 10 }), {
      name: 'RowError',
      message: /^row key a is not authentic.*Neither are: key c$/,
    });
    assert.equal(await name('b', fresh), 'two');
    const foreign = await openRows(opened.store, new HmacAuthenticator());
    await assert.rejects(foreign.get(values, 'b'), RowError);
  });

  it('verifies uncached rows during a scan, without caching them', async () => {
    await (await another()).commit({ put: [put('p/1', 'one'), put('p/2', 'two'), put('q', 'no')] });
    await rows.get(values, 'p/1');
    const found = await rows.scan(values, 'p/', { limit: 10 });
    assert.deepEqual(
      found.map(({ id, version, value }) => [id, version, value.name]),
      [
        ['p/1', 1, 'one'],
        ['p/2', 1, 'two'],
      ],
    );
    assert.equal(authenticator.verified, 2);
    assert.equal(rows.peek(values, 'p/2'), undefined);
  });

  it('asks neither the store nor the engine about an id that no row can have', async (t) => {
    const verify = t.mock.method(authenticator, 'verify');
    assert.equal(await rows.get(values, 'a\0b'), undefined);
    assert.deepEqual(await rows.getTogether([[values, 'a\0b']]), []);
    assert.deepEqual([held.reads, verify.mock.callCount()], [0, 0]);
  });

  it('writes no row without a MAC, and reads none without JSON', async (t) => {
    const text = { table: 'key', id: 'text', version: 1, content: Buffer.from('secret') };
    const [mac = assert.fail()] = await authenticator.authenticate([text]);
    await opened.store.commit({ put: [{ ...text, mac }] });
    await assert.rejects(rows.get(values, 'text'), { message: 'row key text does not hold JSON' });
    t.mock.method(authenticator, 'authenticate', async () => []);
    await assert.rejects(rows.commit({ put: [put('a', 'one')] }), /no MAC was made/);
  });

  it('reads the change feed only after a commit, and reports if that fails', async () => {
    held.store.changes = () => Promise.reject(new Error('no answer'));
    await rows.refresh();
    await rows.commit({ put: [put('a', 'one')] });
    await assert.rejects(rows.refresh(), /no answer/);
  });

  it('refuses access to the domain table', async () => {
    await assert.rejects(rows.get(untypedTable('domain'), 'state'), RangeError);
    assert.throws(() => rows.peek(untypedTable('domain'), 'state'), RangeError);
    await assert.rejects(rows.commit({ put: [put('state', 'x', 'domain')] }), RangeError);
  });

  it('evicts deleted rows, and rows that a conflict shows to be stale', async () => {
    const other = await another();
    await rows.commit({ put: [put('a', 'one'), put('b', 'bee')] });
    await other.commit({ put: [await replace('a', 2, 'two')] });
    assert.equal(rows.peek(values, 'a')?.value.name, 'one');
    await assert.rejects(rows.commit({ put: [await replace('a', 2, 'mine')] }), isCode('conflict'));
    assert.equal(await name('a'), 'two');
    await other.commit({ put: [await replace('a', 3, 'three')] });
    const expect = [await read('a', 2)] as const;
    await assert.rejects(rows.commit({ expect, put: [put('c', 'c')] }), isCode('conflict'));
    assert.equal(await name('a'), 'three');
    await rows.commit({ delete: [await read('b', 1)] });
    assert.equal(rows.peek(values, 'b'), undefined);
    assert.equal(await rows.get(values, 'b'), undefined);
  });

  it('never caches a stale version whose load finishes after a commit', async () => {
    const other = await another();
    await other.commit({ put: [put('a', 'one'), put('b', 'bee')] });
    const release = held.hold();
    const early = [name('a'), name('b')];
    await held.until(2);
    await rows.commit({
      put: [await replace('a', 2, 'two')],
      delete: [await read('b', 1)],
    });
    const late = [name('a'), name('b')];
    release();
    assert.deepEqual(await Promise.all(early), ['one', 'bee']);
    assert.deepEqual(await Promise.all(late), ['two', undefined]);
    assert.equal(rows.peek(values, 'a')?.value.name, 'two');
    assert.equal(rows.peek(values, 'b'), undefined);
  });

  it('never caches a stale version whose load finishes after the change feed reported a newer one', async () => {
    const other = await another();
    await other.commit({ put: [put('a', 'one')] });
    await rows.refresh();
    const release = held.hold();
    const early = name('a');
    await held.until(1);
    await other.commit({ put: [await replace('a', 2, 'two')] });
    await rows.refresh();
    release();
    assert.equal(await early, 'one');
    assert.equal(await name('a'), 'two');
  });

  it('picks up commits from other API processes', async () => {
    const other = await another();
    await rows.commit({ put: [put('a', 'one'), put('b', 'bee'), put('c', 'sea')] });
    await other.commit({ put: [await replace('a', 2, 'two')], delete: [await read('b', 1)] });
    const position = await rows.refresh();
    assert.equal(position, await opened.store.position());
    assert.equal(rows.peek(values, 'a'), undefined);
    assert.equal(rows.peek(values, 'b'), undefined);
    assert.equal(rows.peek(values, 'c')?.value.name, 'sea');
    assert.equal(await name('a'), 'two');
    const event = { id: 'e', envelope: Buffer.of(1), body: Buffer.of(2) };
    await other.commit({ event });
    assert.equal(await rows.refresh(), await opened.store.position());
  });

  it('does not skip a change whose position a failover has reused', async () => {
    const other = await another();
    await rows.commit({ put: [put('a', 'one')] });
    // A commit appears between the two reads of a refresh, and is then lost.
    const position = String(BigInt(await opened.store.position()) + 1n);
    const { changes } = held.store;
    held.store.changes = async (...range) => [
      ...(await changes(...range)),
      { position, table: 'key', id: 'lost', version: 1 },
    ];
    await rows.refresh();
    held.store.changes = changes;
    await other.commit({ put: [await replace('a', 2, 'two')] });
    await rows.refresh();
    assert.equal(await name('a'), 'two');
  });

  it('clears the cache after falling too far behind the change feed', async () => {
    const other = await another();
    await rows.commit({ put: [put('a', 'one')] });
    await other.commit({ put: [await replace('a', 2, 'two')] });
    for (let i = 0; i < 3; i += 1)
      await Promise.all(
        Array.from({ length: 500 }, (_, n) => other.commit({ put: [put(`fill/${i}/${n}`, 'x')] })),
      );
    await assert.rejects(opened.store.changes('1', 1), isCode('pruned'));
    await rows.refresh();
    assert.equal(rows.peek(values, 'a'), undefined);
    assert.equal(await name('a'), 'two');
    assert.equal(await rows.refresh(), await opened.store.position());
  });

  it('distinguishes a row from its successor with the same id and version', async () => {
    const other = await another();
    const recreate = async (text: string) => {
      await deleteRow(other, 'key', 'a');
      await other.commit(values.insert('a', { name: text }));
    };
    await rows.commit(values.insert('a', { name: 'first' }));
    const first = (await rows.get(values, 'a')) ?? assert.fail();
    await recreate('second');
    assert.equal((await rows.scan(values, '', { limit: 1 }))[0]?.value.name, 'second');
    for (const change of [values.update(first, { name: 'lost' }), values.delete(first), values.expect(first)])
      await assert.rejects(rows.commit(change), isCode('conflict'));
    await rows.refresh();
    assert.equal(await name('a'), 'second');
    await recreate('third');
    await rows.refresh();
    assert.equal(await name('a'), 'third');
  });

  it('limits the number of cached rows', async () => {
    const small = await openRows(opened.store, authenticator, { cacheRows: 10 });
    for (let i = 0; i < 30; i += 1) await small.commit({ put: [put(`k/${i}`, `${i}`)] });
    const count = () =>
      Array.from({ length: 30 }, (_, i) => small.peek(values, `k/${i}`)).filter(Boolean).length;
    assert(count() <= 10 && count() >= 5);
    assert.equal(small.peek(values, 'k/29')?.value.name, '29');
    assert.equal(await name('k/0', small), '0');
  });

  it('limits the size of the cache in bytes', async () => {
    const small = await openRows(opened.store, authenticator, { cacheBytes: 10_000 });
    const text = 'x'.repeat(900);
    for (let i = 0; i < 30; i += 1) await small.commit({ put: [put(`k/${i}`, text)] });
    const count = () =>
      Array.from({ length: 30 }, (_, i) => small.peek(values, `k/${i}`)).filter(Boolean).length;
    assert(count() <= 10 && count() >= 5, `${count()} rows are held`);
    assert.equal(await name('k/0', small), text);
  });

  it('every API process sees committed data, in any order of reads and commits', async () => {
    const apiProcesses = [rows, await another(), await another()];
    await rows.commit({ put: [put('n', '0')] });
    let committed = 0;
    const work = async (apiProcess: ApiProcessRows) => {
      for (let done = 0; done < 25; ) {
        const found = await apiProcess.get(values, 'n');
        assert(found);
        const next = Number(found.value.name) + 1;
        try {
          await apiProcess.commit(values.update(found, { name: String(next) }));
          done += 1;
          committed += 1;
          const cached = apiProcess.peek(values, 'n');
          assert(!cached || Number(cached.value.name) >= next);
        } catch (error) {
          if (!isCode('conflict')(error)) throw error;
        }
      }
    };
    await Promise.all([...apiProcesses, ...apiProcesses].map(work));
    for (const apiProcess of apiProcesses) {
      await apiProcess.refresh();
      assert.equal(await name('n', apiProcess), String(committed));
    }
  });
});
