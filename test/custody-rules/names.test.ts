import assert from 'node:assert/strict';
import { test } from 'node:test';
import { accountAliases } from '../../src/custody-rules/names.ts';

test("an account that is named like another's id does not get that one's declarations", () => {
  const isAlias = (name: string) => accountAliases('111122223333', name).includes(name);
  assert.deepEqual(['000000000000', 'account 000000000000', 'shop'].map(isAlias), [false, false, true]);
});
