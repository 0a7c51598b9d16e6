import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { structure } from '../../../src/base/aws/operator-shapes.ts';
import { DAY_MS } from '../../../src/base/clock.ts';
import { callUnchecked } from '../../../src/cli/client/operator-client.ts';
import { getRootRecipient, putRootRecipient } from '../../../src/lockholm-api/root-recipient.ts';
import { putRules } from '../../../src/operator/custodians/operations/put-rules.ts';
import { trustedTimeOfPoint } from '../../../src/platform/jobs/clock-guard.ts';
import { isReviewOverdue, listActions } from '../../../src/platform/service/custodians/actions.ts';
import { recipientTable } from '../../../src/platform/service/custodians/recipients.ts';
import {
  type OperatorOperation,
  unlistedOperation,
} from '../../../src/platform/service/operator/operation.ts';
import {
  approvedRequest,
  draft,
  establishCustodians,
  runApproved,
  runFile,
  testRules,
} from '../../support/custodians.ts';
import { ACCOUNT } from '../../support/kms.ts';
import { startOperator } from '../../support/operator.ts';
import { newOwner } from './tenant.ts';

let effect = 'Reset key a.';
let meanwhile = async (): Promise<unknown> => undefined;
function interrupt(): Promise<unknown> {
  const once = meanwhile;
  meanwhile = async () => undefined;
  return once();
}
const interruptible = (operation: OperatorOperation): OperatorOperation => ({
  ...operation,
  run: (...args) => interrupt().then(() => operation.run(...args)),
});
/** A covered operation that a test can describe, and interrupt as a concurrent call could. */
const probe = unlistedOperation(
  { reveals: 'nothing', writes: 'safeguards', action: 'policy-reset' },
  {
    name: 'Probe',
    input: structure({}),
    output: structure({}),
    readOnly: false,
    audit: [],
    async run(_, call) {
      await interrupt();
      await call.commit({});
      return {};
    },
  },
  { describe: () => ({ effects: [effect], account: ACCOUNT, accounts: [], boundTo: [] }) },
);

/** It changes an account, but does not say which. */
const careless = unlistedOperation(
  { reveals: 'nothing', writes: 'account' },
  {
    name: 'Careless',
    input: structure({}),
    output: structure({}),
    readOnly: false,
    audit: [],
    run: (_, call) => call.commit({}).then(() => ({})),
  },
);

const operator = await startOperator({
  more: (parts) => [
    probe,
    careless,
    interruptible(
      putRules({ ...parts, isDev: false, givenSettings: () => ({}), adoptRules: async () => undefined }),
    ),
  ],
});
after(() => operator.stop());
const { data, clock, rows } = operator;

test('an operator who acts alone is refused if custodians are appointed meanwhile', async () => {
  meanwhile = () => establishCustodians(data);
  await assert.rejects(callUnchecked(data, 'Probe', {}), /cannot do this alone/);
});

test("a quorum's recipient applies after seven days of a trusted clock", async () => {
  const AccountId = '111122223333';
  const first = await newOwner();
  const second = await newOwner();
  const newKey = () => runApproved<object>(data, 'CreateAccessKey', { AccountId });
  await operator.runner.poll();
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
  meanwhile = async () => (effect = 'Reset key b.');
  await assert.rejects(runApproved(data, 'Probe', {}), /what the approvers read/);
});

test('an action is refused if the rules change while it runs', async () => {
  const Rules = JSON.stringify({ ...testRules, maxNoticeDelayDays: 1 });
  meanwhile = () => runApproved(data, 'PutRules', { Rules, First: false });
  await assert.rejects(runApproved(data, 'Probe', {}), /rules have changed/);
});

test('a request stays void when the rules, or what it describes, change back', async () => {
  const putDelay = (maxNoticeDelayDays: number) => {
    clock.time += 1;
    const Rules = JSON.stringify({ ...testRules, maxNoticeDelayDays });
    return runApproved(data, 'PutRules', { Rules, First: false });
  };
  const underEarlierRules = await approvedRequest(data, 'Probe', {});
  await putDelay(2);
  await putDelay(1);
  await assert.rejects(runFile(data, underEarlierRules), /Make a new request/);

  const request = await approvedRequest(data, 'Probe', {});
  const described = effect;
  effect = 'Reset key c.';
  await assert.rejects(runFile(data, request), /what the approvers read/);
  effect = described;
  await assert.rejects(runFile(data, request), /what the approvers read/);
  await runApproved(data, 'Probe', {});
});

test('an account that is created while the rules change gets that change in its log', async () => {
  const account = { AccountId: '222233334444', Recipient: (await newOwner()).recipient };
  meanwhile = () => runApproved(data, 'CreateAccount', account);
  await runApproved(data, 'PutRules', { Rules: JSON.stringify(testRules), First: false });
  const own = (await operator.journalled()).filter((entry) =>
    entry.includes(`"account":"${account.AccountId}"`),
  );
  assert.equal(own.filter((entry) => entry.includes('"name":"PutRules"')).length, 1);
});

test('an unused request does not activate an access key that was deactivated after it', async () => {
  const owner = await newOwner();
  const account = { AccountId: '777788889999', Recipient: owner.recipient };
  const AccessKeyId = (await owner.open(await runApproved<object>(data, 'CreateAccount', account)))
    .accessKeyId;
  const deactivate = () => callUnchecked(data, 'UpdateAccessKey', { AccessKeyId, Status: 'Inactive' });
  await deactivate();
  const unused = await approvedRequest(data, 'UpdateAccessKey', { AccessKeyId, Status: 'Active' });
  await runApproved(data, 'UpdateAccessKey', { AccessKeyId, Status: 'Active' });
  await deactivate();
  await assert.rejects(runFile(data, unused), /Make a new request/);
});

test("an operation cannot change an account without an entry in that account's log", async () => {
  await assert.rejects(callUnchecked(data, 'Careless', {}), { code: /Internal/ });
});

test('a request is refused if its event could not hold the statement and all signatures', async () => {
  effect = 'x'.repeat(26 * 1024);
  await assert.rejects(draft(data, 'Probe', {}), /Split it/);
  effect = effect.slice(600);
  const request = await approvedRequest(data, 'Probe', {});
  await assert.rejects(runFile(data, request), /Split it/);
});

test('an operator cannot keep an account from objecting by deactivating its access keys', async () => {
  const AccountId = '444455556666';
  const owner = await newOwner();
  const thief = await newOwner();
  const announcement = { AccountId, Recipient: thief.recipient };
  const made = await runApproved<object>(data, 'CreateAccount', { AccountId, Recipient: owner.recipient });
  await runApproved(data, 'AnnounceRootRecipient', announcement);
  const AccessKeyId = (await owner.open(made)).accessKeyId;
  await callUnchecked(data, 'UpdateAccessKey', { AccessKeyId, Status: 'Inactive' });
  for (let day = 1; day <= 7; day++) {
    clock.time += DAY_MS;
    await operator.runner.poll();
  }
  await owner.open(await runApproved(data, 'CreateAccessKey', { AccountId }));
  const { statement } = await draft(data, 'AnnounceRootRecipient', announcement);
  assert.match(statement.effects.join('\n'), /cannot object with its inactive access keys: 1 of 3/);
});

test('an account can still object when the clock has jumped past the notice', async () => {
  const account = '333344445555';
  const [owner, thief] = [await newOwner(), await newOwner()];
  await runApproved(data, 'CreateAccount', { AccountId: account, Recipient: owner.recipient });
  await runApproved(data, 'AnnounceRootRecipient', { AccountId: account, Recipient: thief.recipient });
  clock.time += 8 * DAY_MS;
  const call = { account, time: clock.time, record: {}, commit: rows.commit.bind(rows) };
  const asTenant = ({ bind }: typeof getRootRecipient | typeof putRootRecipient, input: object) =>
    bind(operator as never, '').run(input, call as never, () => null);
  assert.partialDeepStrictEqual(await asTenant(getRootRecipient, {}), {
    Recipient: owner.recipient,
    Announced: { Recipient: thief.recipient },
  });
  await asTenant(putRootRecipient, { Recipient: owner.recipient });
  assert.equal((await rows.get(recipientTable, account))?.value.confirmed, owner.recipient);
  // A restore of this point withdraws the announcements that are not due by this time.
  assert.ok((await trustedTimeOfPoint(rows, clock.time)) <= clock.time - 8 * DAY_MS);
});
