import assert from 'node:assert/strict';
import { test } from 'node:test';
import { newUuid } from '../../../src/base/crypto/random-uuid.ts';

test('ids are distinct UUIDs of version 4, and each free digit takes all its values', () => {
  const ids = Array.from({ length: 5000 }, newUuid);
  assert.equal(new Set(ids).size, ids.length);
  for (const id of ids)
    assert.match(id, /^[0-9a-f]{8}-[0-9a-f]{4}-4[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}$/);
  const values = Array.from({ length: 36 }, (_, at) => new Set(ids.map((id) => id[at])).size);
  assert.equal(values.filter((count) => count === 16).length, 30);
});
