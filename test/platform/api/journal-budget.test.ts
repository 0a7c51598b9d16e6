import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Call } from '../../../src/base/aws/call.ts';
import { JsonLog } from '../../../src/base/log.ts';
import { type Admission, JournalBudget } from '../../../src/platform/api/journal-budget.ts';
import { ThrottledCalls } from '../../../src/platform/api/throttled-calls.ts';

const event = { id: 'id', envelope: new Uint8Array(400), body: new Uint8Array(600) };
const ALL = 2000;
const sender = (account: string, type: string, principalId = '', source?: string) =>
  ({ account, caller: { type, account, principalId, session: source && { source } } }) as Call;
const owner = sender('a', 'Root', 'a');

/** An account's budget holds 100 events. */
function setUp(free = 1e12) {
  const state = { now: 1e12, free, logged: [] as string[] };
  const log = new JsonLog('warn', (line) => state.logged.push(line));
  const budget = new JournalBudget({
    bytesPerDay: () => 24 * 100_000,
    freeBytes: () => state.free,
    clock: { now: () => state.now },
    log,
  });
  /** Returns how many calls are admitted in a row. */
  const flood = (call: Call, admission: Admission, everyMs = 0): number => {
    let calls = 0;
    for (; calls < ALL && budget.admit(call, admission); calls += 1) {
      budget.charge(call, admission, event);
      state.free -= 1000;
      state.now += everyMs;
    }
    return calls;
  };
  return { state, budget, flood };
}

test('refusals are limited for each principal and account, and never stop authorized calls', () => {
  const { state, budget, flood } = setUp();
  const users = ['1', '2', '3', '4', '5'].map((id) => sender('a', 'IAMUser', id));
  assert.deepEqual(
    users.map((user) => flood(user, 'refused')),
    [25, 25, 25, 25, 0],
  );
  assert.equal(state.logged.length, 1);
  for (const user of users) assert.equal(flood(user, 'authorized'), ALL);
  assert.equal(flood(sender('b', 'Root', 'b'), 'refused'), 25);
  state.now += 3_600_000;
  assert.equal(budget.problem, undefined);
  assert.equal(flood(owner, 'refused'), 25);
});

test('a new session brings no new budget', () => {
  const { flood } = setUp();
  assert.deepEqual(
    ['1', '2'].map((name) => flood(sender('a', 'AssumedRole', name, 'role'), 'refused')),
    [25, 0],
  );
});

test('strangers spend neither the budget of the owner nor that of trusted tokens', () => {
  const { flood } = setUp();
  assert.equal(flood(sender('a', 'Anonymous'), 'refused'), 100);
  assert.equal(flood(sender('a', 'Anonymous'), 'authorized'), 100);
  assert.deepEqual(
    ['1', '2'].map((subject) => flood(sender('a', 'WebIdentityUser', subject), 'refused')),
    [100, 0],
  );
  assert.equal(flood(sender('a', 'WebIdentityUser', 'trusted'), 'authorized'), ALL);
  assert.deepEqual([flood(owner, 'refused'), flood(owner, 'authorized')], [25, ALL]);
});

test('a flood of authorized calls leaves disk space to other accounts and the operator', () => {
  const { state, flood } = setUp(1_800_000);
  const calls = flood(owner, 'authorized', 1000);
  assert.ok(calls >= 1600 && calls < 1650, `${calls} calls`);
  assert.ok(flood(sender('b', 'Root', 'b'), 'authorized', 1000) > 150);
  assert.equal(flood(sender('operator', 'Operator'), 'authorized'), ALL);
  Object.assign(state, { free: 1e12, now: state.now + 1000 });
  assert.equal(flood(owner, 'authorized'), ALL);
});

test('throttled calls get one summary a minute, which is small and counts every operation', (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] });
  const written: string[] = [];
  const throttled = new ThrottledCalls(Date, async (facts) => void written.push(JSON.stringify(facts)));
  const record = { resources: ['\u0001'.repeat(1000)] };
  const add = (user: string, operation: string) =>
    throttled.add(
      { ...sender('111122223333', 'IAMUser', user), service: 'kms', operation, record } as Call,
      'Denied',
    );
  for (const minute of [1, 2]) {
    for (let i = 0; i < ALL; i++) add(`user${i}`, 'Encrypt');
    add('last', 'Decrypt');
    t.mock.timers.tick(60_000);
    assert.equal(written.length, minute);
  }
  for (const text of written) {
    assert.match(text, /"kms:Encrypt":2000,"kms:Decrypt":1/);
    assert.ok(text.length < 10_000);
  }
});
