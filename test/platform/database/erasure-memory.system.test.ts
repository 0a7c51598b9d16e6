/** This file has one test, because it compares the peak memory of its process. */
import assert from 'node:assert/strict';
import { readdirSync, statSync } from 'node:fs';
import { dirname } from 'node:path';
import { test } from 'node:test';
import { temporaryStore } from './temporary.ts';

const MIB = 1024 ** 2;
const STORE_MIB = 320;

test('an erasure of all rows needs far less memory than the store has bytes, and leaves no file', async (t) => {
  const { store, file, destroy } = await temporaryStore();
  t.after(destroy);
  const content = Buffer.alloc(MIB / 16, 1);
  for (let mib = 0; mib < STORE_MIB; mib += 1) {
    const row = (i: number) => ({ table: 'key', id: `${mib}/${i}`, version: 1, content, mac: Buffer.of() });
    await store.commit({ put: Array.from({ length: 16 }, (_, i) => row(i)) });
  }
  const before = process.memoryUsage.rss();
  const files = readdirSync(dirname(file));
  assert.equal(await store.eraseAll(), 'erased');
  const grown = (process.resourceUsage().maxRSS * 1024 - before) / MIB;
  t.diagnostic(`the peak was ${Math.round(grown)} MiB above the memory before`);
  assert.ok(statSync(file).size > STORE_MIB * MIB);
  assert.ok(grown < STORE_MIB / 2, `${grown} MiB`);
  assert.deepEqual(readdirSync(dirname(file)), files);
});
