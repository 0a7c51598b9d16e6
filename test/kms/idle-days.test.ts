import assert from 'node:assert/strict';
import { test } from 'node:test';
import { DAY_MS } from '../../src/base/clock.ts';
import { conditionValues } from '../../src/kms/requests/condition-keys.ts';
import { ACCOUNT } from '../support/kms.ts';

test('a key is not idle for longer than its uses have been tracked', async () => {
  const lastUsage = async () => ({ trackingStart: 95 * DAY_MS, last: { time: DAY_MS } });
  const key = { account: ACCOUNT, region: 'us-east-1', id: 'any', created: 0 };
  const call = { account: ACCOUNT, operation: 'ScheduleKeyDeletion', time: 100 * DAY_MS };
  const lookUp = conditionValues({}, {}, { key } as never, call, { lastUsage } as never);
  assert.deepEqual(await lookUp('kms:trailingdayswithoutkeyusage'), ['5']);
});
