/** The jurisdictions, their names, and which of them contain each other. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  allJurisdictions,
  jurisdictionAdjective,
  jurisdictionName,
  jurisdictionsOverlap,
  parseJurisdiction,
} from '../../src/custody-rules/jurisdictions.ts';

const jurisdiction = (name: string) => parseJurisdiction(name) ?? assert.fail(name);

test('each of the 249 countries and territories, the EU and the EEA is found by its code, name and adjective', () => {
  assert.equal(new Set(allJurisdictions).size, 251);
  for (const each of allJurisdictions)
    for (const name of [each.toLowerCase(), jurisdictionName(each), jurisdictionAdjective(each) ?? each])
      assert.equal(parseJurisdiction(name), each, name);
});

test('aliases name one jurisdiction, and other regions none', () => {
  for (const name of ['USA', 'us', 'U.S.', 'the United States']) assert.equal(parseJurisdiction(name), 'US');
  for (const name of ['UN', 'ZZ', 'Bavaria', 'Germny', 'n/a', '', 'constructor'])
    assert.equal(parseJurisdiction(name), undefined);
});

test('a long text is not normalized, because ordering its accents takes quadratic time', (t) => {
  assert.equal(parseJurisdiction('Re\u0301union'), 'RE');
  const { mock } = t.mock.method(String.prototype, 'normalize');
  assert.equal(parseJurisdiction(`Germany${'\u0301\u0323'.repeat(1000)}`), undefined);
  assert.equal(mock.callCount(), 0);
});

test('two jurisdictions overlap if either contains the other', () => {
  const overlaps = (pair: string) => {
    const [one = '', other = ''] = pair.split(' ');
    assert.equal(
      jurisdictionsOverlap(jurisdiction(one), jurisdiction(other)),
      jurisdictionsOverlap(jurisdiction(other), jurisdiction(one)),
    );
    return jurisdictionsOverlap(jurisdiction(one), jurisdiction(other));
  };
  for (const pair of ['DE DE', 'DE EU', 'DE EEA', 'NO EEA', 'EU EEA', 'PR US', 'RE EU'])
    assert.ok(overlaps(pair), pair);
  for (const pair of ['DE FR', 'NO EU', 'CH EEA', 'GB EU', 'US EU']) assert.ok(!overlaps(pair), pair);
});
