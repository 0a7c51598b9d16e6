import assert from 'node:assert/strict';
import { test } from 'node:test';
import { newUuid, timeInUuid } from '../../../src/base/crypto/random-uuid.ts';

const TIME = Date.UTC(2027, 0, 1);

test('ids are distinct UUIDs of version 7, and each free digit takes all its values', () => {
  const ids = Array.from({ length: 5000 }, () => newUuid(TIME));
  assert.equal(new Set(ids).size, ids.length);
  for (const id of ids)
    assert.match(id, /^[0-9a-f]{8}-[0-9a-f]{4}-7[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}$/);
  const values = Array.from({ length: 36 }, (_, at) => new Set(ids.map((id) => id[at])).size);
  assert.equal(values.filter((count) => count === 16).length, 18);
});

test('an id has its time', () => {
  assert.equal(timeInUuid(newUuid(TIME)), TIME);
  // RFC 9562, appendices A.6 and A.3.
  assert.equal(timeInUuid('017f22e2-79b0-7cc3-98c4-dc0c0c07398f'), 1_645_557_742_000);
  assert.equal(timeInUuid('919108f7-52d1-4320-9bac-f847db4148a8'), undefined);
});
