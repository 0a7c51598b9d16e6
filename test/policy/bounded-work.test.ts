/** The policy engine's limits on work, and the scanners that replace slower general tools. */
import assert from 'node:assert/strict';
import { BlockList } from 'node:net';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { assertDefined } from '../../src/base/ids.ts';
import { BudgetExceeded, StepBudget } from '../../src/base/scheduling/step-budget.ts';
import { anonymousCallers } from '../../src/platform/auth/caller-sets.ts';
import { bounds } from '../../src/policy/bounds.ts';
import { callerByArn } from '../../src/policy/caller.ts';
import { compilePolicy } from '../../src/policy/compile.ts';
import { decide } from '../../src/policy/decide.ts';
import { readPolicy } from '../../src/policy/document.ts';
import { operatorNamed } from '../../src/policy/operators.ts';
import { variablesIn } from '../../src/policy/pattern.ts';

const caller = assertDefined(callerByArn('arn:aws:iam::111122223333:user/alice'), 'caller');
const subject = { resourceAccount: caller.principal.account, policyIsRequired: false };
const asked = { action: 's3:getobject', resource: `arn:aws:s3:::b/${'a'.repeat(1000)}` };
const statement = (Effect: string, Resource: readonly string[]) => ({
  Effect,
  Principal: '*',
  Action: '*',
  Resource,
});
const slow = Array.from({ length: 3000 }, (_, i) => `arn:aws:s3:::b/*aaa${i}`);

test('a Deny that is too expensive to evaluate refuses the request', () => {
  const policy = readPolicy({ Statement: [statement('Allow', ['*']), statement('Deny', slow)] }, 'resource');
  const request = { ...asked, principal: caller.principal, context: new Map(), budget: new StepBudget() };
  assert.throws(() => decide(request, subject, { resource: compilePolicy(policy, '') }), BudgetExceeded);
});

test('an Allow that is too expensive to analyse counts as possible access', () => {
  const resource = readPolicy({ Statement: statement('Allow', slow) }, 'resource');
  const access = bounds({ ...asked, callers: anonymousCallers }, subject, {
    resource: compilePolicy(resource, ''),
  });
  assert.equal(access.allowed, 'maybe');
  assert.match(String(access.conditions), /too complex/);
});

test('the largest set of ordinary policies that a user can have fits the budget', () => {
  // A user and ten groups have ten managed policies each, of 6,144 characters.
  const Resource = Array.from({ length: 180 }, (_, i) => `arn:aws:s3:::team-bucket-${i}/*`);
  const policy = compilePolicy(
    readPolicy({ Statement: { Effect: 'Allow', Action: 's3:*', Resource } }, 'identity'),
    '',
  );
  const request = { ...asked, principal: caller.principal, context: new Map(), budget: new StepBudget() };
  assert.equal(decide(request, subject, { identity: Array(110).fill(policy) }).outcome, 'implicitDeny');
});

test('a pattern for another resource is ruled out without comparing each part of the ARN', (t) => {
  const Resource = Array.from({ length: 100 }, (_, i) => `arn:aws:s3:::team-${i}/*`);
  const resource = compilePolicy(readPolicy({ Statement: statement('Allow', Resource) }, 'resource'), '');
  const request = { ...asked, principal: caller.principal, context: new Map(), budget: new StepBudget() };
  const { mock } = t.mock.method(request.budget, 'spend');
  assert.equal(decide(request, subject, { resource }).outcome, 'implicitDeny');
  const steps = mock.calls.reduce((sum, call) => sum + call.arguments[0], 0);
  assert.ok(steps < 50 * Resource.length, `${steps} steps`);
});

test('a batch yields to the event loop, and ends when its total is spent', async () => {
  const budget = new StepBudget();
  await assert.rejects(async () => {
    for (let i = 0; i < 100; i++) {
      let hasYielded = false;
      setImmediate(() => {
        hasYielded = true;
      });
      budget.spend(2_000_000);
      await budget.nextItem();
      assert.ok(hasYielded);
    }
  }, BudgetExceeded);
  assert.throws(() => budget.spend(1), BudgetExceeded);
});

test('the scanner finds the variables that their grammar describes', async () => {
  const grammar = /\$\{([^}',]+)(?:,\s*'([^']*)')?\}/g;
  const unit = fc.constantFrom('${', '}', "'", ',', ", '", "'}", ' ', 'a', '*', '$');
  await fc.assert(
    fc.property(fc.string({ unit, maxLength: 20, size: 'max' }), (text) => {
      const expected = [...text.matchAll(grammar)].map(({ 0: whole, 1: key, 2: fallback, index }) => ({
        key: key?.trimEnd(),
        fallback,
        start: index,
        end: index + whole.length,
      }));
      assert.deepEqual([...variablesIn(text)], expected);
    }),
    { numRuns: 2000 },
  );
});

test("IpAddress agrees with Node's BlockList", async () => {
  const { compile } = assertDefined(operatorNamed('IpAddress'), 'operator');
  const familyOf = (address: string) => (address.includes(':') ? 'ipv6' : 'ipv4');
  const close = fc.constantFrom(
    '::',
    '::1',
    '1::',
    '1::1',
    '1:0:0:0:0:0:0:1',
    '1:0:0:0:0:0:0::',
    '::0:0:0:0:0:0:1',
    '10.0.0.1',
    '10.0.1.0',
    '::ffff:10.0.0.1',
    '::FFFF:a00:1',
  );
  const address = fc.oneof(fc.ipV4(), fc.ipV6(), close, close);
  await fc.assert(
    fc.property(address, address, fc.nat(128), (network, value, bits) => {
      const length = familyOf(network) === 'ipv4' ? bits % 33 : bits;
      const list = new BlockList();
      list.addSubnet(network, length, familyOf(network));
      const isComparable = familyOf(network) === 'ipv4' || familyOf(value) === 'ipv6';
      assert.equal(
        compile(`${network}/${length}`, false)(value, { context: new Map(), budget: new StepBudget() }),
        isComparable && list.check(value, familyOf(value)),
      );
    }),
    { numRuns: 2000 },
  );
});
