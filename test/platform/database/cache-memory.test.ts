/** Measures the heap, because the row cache only estimates what its rows take. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { MIB } from '../../../src/base/lru-cache.ts';
import { Materials } from '../../../src/kms/material/rows.ts';
import type { KeyRecord } from '../../../src/kms/model/key.ts';
import type { Store } from '../../../src/platform/database/contract.ts';
import { openRows } from '../../../src/platform/database/rows.ts';

// Own process: it sets a flag of V8, and measures the heap.

setFlagsFromString('--expose-gc');
const collectGarbage: () => void = runInNewContext('gc');

function liveBytes(): number {
  collectGarbage();
  return process.memoryUsage().heapUsed;
}

test('the cached material of many keys takes less than 28 MiB', async (t) => {
  const content = Buffer.from(JSON.stringify({ token: 'A'.repeat(88) }));
  const store: Pick<Store, 'position' | 'get'> = {
    position: async () => '0',
    get: async (table, id) => ({ table, id, version: 1, content, mac: Buffer.alloc(32) }),
  };
  const rows = await openRows(store as Store, { authenticate: async () => [], verify: async () => [true] });
  const materials = new Materials(rows);
  const key = {
    account: '000000000000',
    region: 'us-east-1',
    origin: 'AWS_KMS',
    keySpec: 'SYMMETRIC_DEFAULT',
    usage: 'ENCRYPT_DECRYPT',
  };
  const use = (i: number) =>
    materials.find({ ...key, id: String(i).padStart(36, '0') } as KeyRecord, String(i).padStart(64, '0'));
  const before = liveBytes();
  // Both generations of the cache are full at this number.
  for (let i = 0; i < 32_000; i += 1) await use(i);
  const mib = (liveBytes() - before) / MIB;
  t.diagnostic(`${mib.toFixed(1)} MiB`);
  assert.ok(await use(0));
  assert.ok(mib < 28, `${mib} MiB`);
});
