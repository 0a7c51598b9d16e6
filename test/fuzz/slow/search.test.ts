/** The search for slow inputs, with computed costs in place of measured ones. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { seeded } from '../../support/random.ts';
import { type Measurement, Search } from './search.ts';
import { targets } from './targets.ts';

const MAX_BYTES = 4096;
const SEED = Buffer.from('{"names":["a"],"text":"b"}');
const took = (ms: number): Measurement => ({ outcome: 'accepted', ms });

const searchWith = (measure: (input: Buffer) => Measurement) =>
  new Search(
    { seeds: [SEED], maxBytes: () => MAX_BYTES, allowedMs: 100 },
    async (input) => measure(input),
    seeded('search'),
  );

/** Whether the search finds a slow input for a parser that accepts only documents like the seed. */
async function finds(cost: (names: readonly string[], text: string) => number): Promise<boolean> {
  const search = searchWith((input) => {
    assert.ok(input.length <= MAX_BYTES);
    if (!/^\{"names":\[("\w*",)*"\w*"\],"text":"\w*"\}$/.test(String(input)))
      return { outcome: 'refused', ms: 0 };
    const { names, text } = JSON.parse(String(input));
    return took(cost(names, text));
  });
  while (search.inputs < 2000) if (await search.step()) return true;
  return false;
}

test('it finds a cost that grows with distinct names, or with the product of two sizes', async () => {
  assert.ok(await finds((names) => new Set(names).size ** 2 / 1000));
  assert.ok(await finds((names, text) => (names.length * text.length) / 2000));
});

test('it does not report a linear cost', async () => {
  assert.equal(await finds((names, text) => (names.length + text.length) / 50), false);
});

test('a high cost or a hang must recur in each rerun, and is not reported twice', async () => {
  for (const bad of [took(500), { outcome: 'hung', ms: 0 } as const]) {
    const results = [bad, bad, took(1)];
    const search = searchWith(() => results.shift() ?? bad);
    assert.equal(await search.check(SEED), undefined);
    assert.deepEqual(await search.check(SEED), { ...bad, input: SEED });
    assert.equal(search.isOver, bad.outcome === 'hung');
    if (!search.isOver) assert.equal(await search.check(SEED), undefined);
  }
});

test('a crash or an unexpected error is a finding even if it occurs only once', async () => {
  for (const outcome of ['crashed', 'threw'] as const)
    for (const before of [[], [took(1)]]) {
      const results = [...before, { outcome, ms: 0 }];
      const search = searchWith(() => results.shift() ?? took(1));
      assert.equal((await search.check(SEED))?.outcome, outcome);
      assert.equal(search.isOver, outcome === 'crashed');
    }
});

test('a finding is far above the median', async () => {
  const search = searchWith((input) => took(input.length));
  for (const ms of [40, 50, 60, 500]) assert.equal(await search.check(Buffer.alloc(ms)), undefined);
  assert.equal((await search.check(Buffer.alloc(5000)))?.ms, 5000);
});

test('each parser accepts its seeds, and they are within its size limit', async () => {
  for (const [name, { seeds, parse, maxBytes }] of Object.entries(targets))
    for (const seed of seeds) {
      assert.notEqual(await parse(Buffer.from(seed)), undefined, name);
      assert.ok(seed.length < maxBytes(seed), name);
    }
});
