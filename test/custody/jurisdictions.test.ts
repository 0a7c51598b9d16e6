/** The laws, their names, and which of them contain each other. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { allLaws, lawAdjective, lawName, lawsOverlap, parseLaw } from '../../src/custody/jurisdictions.ts';

const law = (name: string) => parseLaw(name) ?? assert.fail(name);

test('each of the 249 countries and territories, the EU and the EEA is found by its code, name and adjective', () => {
  assert.equal(new Set(allLaws).size, 251);
  for (const each of allLaws)
    for (const name of [each.toLowerCase(), lawName(each), lawAdjective(each) ?? each])
      assert.equal(parseLaw(name), each, name);
});

test('aliases name one law, and other regions none', () => {
  for (const name of ['USA', 'us', 'U.S.', 'the United States']) assert.equal(parseLaw(name), 'US');
  for (const name of ['UN', 'ZZ', 'Bavaria', 'Germny', 'n/a', '', 'constructor'])
    assert.equal(parseLaw(name), undefined);
});

test('two laws overlap if either contains the other', () => {
  const overlaps = (pair: string) => {
    const [one = '', other = ''] = pair.split(' ');
    assert.equal(lawsOverlap(law(one), law(other)), lawsOverlap(law(other), law(one)));
    return lawsOverlap(law(one), law(other));
  };
  for (const pair of ['DE DE', 'DE EU', 'DE EEA', 'NO EEA', 'EU EEA', 'PR US', 'RE EU'])
    assert.ok(overlaps(pair), pair);
  for (const pair of ['DE FR', 'NO EU', 'CH EEA', 'GB EU', 'US EU']) assert.ok(!overlaps(pair), pair);
});
