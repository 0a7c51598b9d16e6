/** Tests of the change feed. They are part of suite.ts. */
import assert from 'node:assert/strict';
import { it } from 'node:test';
import type { Store } from '../../../src/platform/database/contract.ts';
import { ids, isCode, type OpenStore, row } from './fixtures.ts';

export function feed(store: () => Store, opened: () => OpenStore): void {
  it('reports changes in commit order, grouped by commit', async () => {
    assert.deepEqual(await store().changes('0', 10), []);
    const first = await store().commit({ put: [row('a'), row('b')] });
    await store().commit({});
    const second = await store().commit({
      put: [row('a', 2)],
      delete: [{ table: 'key', id: 'b', version: 1 }],
    });
    const all = [
      { position: first.position, table: 'key', id: 'a', version: 1 },
      { position: first.position, table: 'key', id: 'b', version: 1 },
      { position: second.position, table: 'key', id: 'a', version: 2 },
      { position: second.position, table: 'key', id: 'b', version: 0 },
    ];
    const told = async (position: string, limit: number) =>
      (await store().changes(position, limit)).map((entry) => ({ ...entry }));
    assert.deepEqual(await told('0', 10), all);
    assert.deepEqual(await told('0', 1), all.slice(0, 2));
    assert.deepEqual(await told('0', 3), all);
    assert.deepEqual(await told(first.position, 10), all.slice(2));
    assert.deepEqual(await told(second.position, 10), []);
    assert.equal(await store().position(), second.position);
    assert.equal(BigInt(second.position) - BigInt(first.position), 2n);
  });

  it('gives each reader every change once, despite concurrent commits', async () => {
    const writing = Promise.all(
      Array.from({ length: 120 }, (_, i) => store().commit({ put: [row(`r/${i}`), row(`s/${i}`)] })),
    );
    const seen: string[] = [];
    for (let position = '0'; seen.length < 240; ) {
      const entries = await store().changes(position, 7);
      seen.push(...ids(entries));
      position = entries.at(-1)?.position ?? position;
    }
    await writing;
    assert.equal(new Set(seen).size, 240);
  });

  it('refuses a position that it never reached', async () => {
    await store().commit({ put: [row('a')] });
    await assert.rejects(store().changes('5', 10), isCode('pruned'));
  });

  it('continues its positions after reopening', async () => {
    await store().commit({ put: [row('a')] });
    const { position } = await store().commit({ put: [row('b')] });
    const again = await opened().reopen();
    assert.equal(await again.position(), position);
    const next = await again.commit({ put: [row('c')] });
    assert.equal(BigInt(next.position), BigInt(position) + 1n);
    assert.deepEqual(ids(await again.changes('0', 10)), ['a', 'b', 'c']);
  });
}
