import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { InventoryEntry } from '../../src/base/aws/shapes/lockholm.ts';
import { DAY_MS } from '../../src/base/clock.ts';
import { matchKey } from '../../src/cli/commands/key/inventory-filter.ts';

const NOW = 1000 * DAY_MS;
const ago = (days: number) => NOW - days * DAY_MS;
const match = (entry: Partial<InventoryEntry>, filters: Parameters<typeof matchKey>[1]) =>
  matchKey({ KeyId: '', KeyArn: '', ...entry }, filters, NOW);

test('a key is unused only if the audit log covers the whole period', () => {
  for (const [Status, days, expected] of [
    ['used', 91, 'yes'],
    ['used', 89, 'no'],
    ['never', 89, 'no'],
    ['unknown', 89, 'unknown'],
    ['unknown', 91, 'yes'],
  ] as const)
    assert.equal(match({ LastUse: { Status, UnusedSince: ago(days) } }, { unused: 90 }), expected);
  assert.equal(match({}, { unused: 90 }), 'unknown');
});

test('a key must pass both filters', () => {
  const rotated = { LastRotation: { Date: ago(100) } };
  assert.equal(match(rotated, { unrotated: 90 }), 'yes');
  assert.equal(match(rotated, { unrotated: 90, unused: 90 }), 'unknown');
  assert.equal(match(rotated, { unrotated: 365, unused: 90 }), 'no');
});
