import assert from 'node:assert/strict';
import { test } from 'node:test';
import { describeLoneStandby } from '../../../src/platform/database/postgres/standbys.ts';

test('a synchronous standby is named unless another would take its place, or Patroni would drop it', () => {
  const cases = [
    ['', ['a'], false, undefined],
    ['*', ['a'], false, 'a'],
    ['*', ['a', 'b'], false, undefined],
    ['A', ['a', 'unlisted'], false, 'a'],
    ['a, "b c"', ['a', 'b c'], false, undefined],
    ['ANY 1 (a, b)', ['a', 'b'], false, undefined],
    ['ANY 1 (a, b)', ['b'], false, 'b'],
    ['FIRST 2 (a,b)', ['a', 'b'], false, 'a, b'],
    ['2(a,b,c)', ['a', 'b', 'c'], false, undefined],
    ['a', [], false, 'a'],
    ['a', ['a'], true, undefined],
    ['*', ['a'], true, 'a'],
  ] as const;
  for (const [setting, connected, isUnderPatroni, named] of cases)
    assert.equal(describeLoneStandby({ setting, connected, isUnderPatroni }), named, setting);
});
