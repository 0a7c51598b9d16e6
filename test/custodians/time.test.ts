import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { DAY_MS } from '../../src/core/clock.ts';
import { putRules } from '../../src/operator/operations/put-rules.ts';
import { isReviewOverdue, listActions } from '../../src/platform/service/custodians/actions.ts';
import { establishCustodians, runApproved } from '../support/custodians.ts';
import { startOperator } from '../support/operator.ts';
import { newOwner } from './tenant.ts';

const operator = await startOperator({
  more: (parts) => [
    putRules({ ...parts, isDev: false, givenSettings: () => ({}), adoptRules: async () => undefined }),
  ],
});
after(() => operator.stop());
const { data, clock, rows } = operator;

test("a quorum's recipient applies after seven days of a trusted clock", async () => {
  const AccountId = '111122223333';
  const [first, second] = [await newOwner(), await newOwner()];
  const newKey = () => runApproved<object>(data, 'CreateAccessKey', { AccountId });
  await operator.runner.poll();
  await establishCustodians(data);
  await runApproved(data, 'CreateAccount', { AccountId, Recipient: first.recipient });
  await runApproved(data, 'AnnounceRootRecipient', { AccountId, Recipient: second.recipient });
  for (let day = 1; day <= 7; day++) {
    clock.time += DAY_MS - 1;
    await operator.runner.poll();
  }
  await first.open(await newKey());
  clock.time += 2 * DAY_MS;
  await first.open(await newKey());
  await operator.runner.poll();
  await runApproved(data, 'AcknowledgeClock', {});
  await second.open(await newKey());
});

test('a review is overdue after 30 days, and the first rules need none', async () => {
  const actions = await listActions(rows);
  const overdue = (days: number) =>
    actions.filter((one) => isReviewOverdue(one, clock.time + days * DAY_MS)).length;
  assert.deepEqual([overdue(20), overdue(31)], [0, actions.length - 1]);
});
