import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { callOperator } from '../../src/cli/operator-client.ts';
import { DAY_MS } from '../../src/core/clock.ts';
import { putRules } from '../../src/operator/operations/put-rules.ts';
import { isReviewOverdue, listActions } from '../../src/platform/service/custodians/actions.ts';
import { operatorOperation } from '../../src/platform/service/operator/operation.ts';
import { structure } from '../../src/platform/service/operator/shapes.ts';
import { draft, establishCustodians, runApproved } from '../support/custodians.ts';
import { startOperator } from '../support/operator.ts';
import { newOwner } from './tenant.ts';

/** The key that an alias names. The operation `Repoint` changes it while it runs, as a concurrent call could. */
let target = 'a';
const repoint = operatorOperation({
  name: 'Repoint',
  input: structure({}),
  output: structure({}),
  readOnly: false,
  audit: [],
  approval: { action: 'policy-reset', describe: () => ({ effects: [`Reset key ${target}.`], accounts: [] }) },
  async run(_, call) {
    target = 'b';
    await call.commit({});
    return {};
  },
});

const operator = await startOperator({
  more: (parts) => [
    repoint,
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

test('an action is refused if its description changes while it runs', async () => {
  await assert.rejects(runApproved(data, 'Repoint', {}), /what the approvers read/);
});

test('an operator cannot keep an account from objecting by deactivating its access keys', async () => {
  const AccountId = '444455556666';
  const [owner, thief] = [await newOwner(), await newOwner()];
  const announcement = { AccountId, Recipient: thief.recipient };
  const made = await runApproved<object>(data, 'CreateAccount', { AccountId, Recipient: owner.recipient });
  await runApproved(data, 'AnnounceRootRecipient', announcement);
  const AccessKeyId = (await owner.open(made)).accessKeyId;
  await callOperator(data, 'UpdateAccessKey', { AccessKeyId, Status: 'Inactive' });
  for (let day = 1; day <= 7; day++) {
    clock.time += DAY_MS;
    await operator.runner.poll();
  }
  await owner.open(await runApproved(data, 'CreateAccessKey', { AccountId }));
  const { statement } = await draft(data, 'AnnounceRootRecipient', announcement);
  assert.match(statement.effects.join('\n'), /cannot object with its inactive access keys: 1 of 3/);
});
