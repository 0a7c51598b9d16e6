import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ProxyFailure } from '../../../src/kms/key-stores/external/failures.ts';
import { ProxyOutcomes } from '../../../src/kms/key-stores/external/outcomes.ts';

test('a refusal of a key expires, because another node may have used the key since', async () => {
  let time = 0;
  const outcomes = new ProxyOutcomes({ now: () => time }, () => undefined);
  const store = { id: 'cks-1', account: '111122223333' } as never;
  const refusal = new ProxyFailure('key-disabled', 'disabled');
  await assert.rejects(outcomes.ofKeyUse(store, 'arn', Promise.reject(refusal)), refusal);
  time = 14 * 60_000;
  assert.equal(outcomes.latestRefusal('arn'), refusal.publicMessage);
  time = 15 * 60_000;
  assert.equal(outcomes.latestRefusal('arn'), undefined);
});
