/** Properties that hold for every policy and request. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { StepBudget } from '../../src/base/scheduling/step-budget.ts';
import { type DecisionResult, decideCase } from '../../src/platform/auth/decision-case.ts';
import { anonymousCaller } from '../../src/policy/caller.ts';
import { compileResources } from '../../src/policy/compile.ts';
import { PolicyError, parsePolicy } from '../../src/policy/document.ts';
import { compileArnPattern, compileWildcards, matches, matchesArn } from '../../src/policy/pattern.ts';

const ACCOUNT = '123456789012';
const people = [`arn:aws:iam::${ACCOUNT}:user/alice`, `arn:aws:iam::${ACCOUNT}:root`];
const callers = [
  ...people,
  `arn:aws:sts::${ACCOUNT}:assumed-role/app/run`,
  'arn:aws:iam::210987654321:user/bob',
];
const actions = ['kms:Decrypt', 'kms:Encrypt'];
const resources = [`arn:aws:kms:eu-central-1:${ACCOUNT}:key/1`, 'arn:aws:s3:::bucket/a'];

const oneOf = <T>(...values: readonly T[]): fc.Arbitrary<T> => fc.constantFrom(...values);
const variable = (key: string): string => ['$', '{', key, '}'].join('');
const condition = fc.record({
  operator: oneOf(
    'StringEquals',
    'StringNotEquals',
    'StringLike',
    'StringEqualsIfExists',
    'ForAllValues:StringLike',
  ),
  key: oneOf('aws:PrincipalTag/a', 'aws:TagKeys'),
  value: oneOf('x', 'y*', variable('aws:username'), variable('aws:PrincipalTag/none')),
});
const statement = (resourceBased: boolean): fc.Arbitrary<object> =>
  fc
    .record({
      effect: oneOf('Allow', 'Allow', 'Deny'),
      action: fc.tuple(oneOf('Action', 'NotAction'), oneOf('*', 'kms:*', 'kms:Decrypt', 's3:*')),
      resource: fc.tuple(oneOf('Resource', 'NotResource'), oneOf('*', ...resources, 'arn:aws:s3:::*')),
      principal: fc.tuple(oneOf('Principal', 'NotPrincipal'), oneOf('*', ACCOUNT, ...callers)),
      conditions: fc.array(condition, { maxLength: 1 }),
    })
    .map(({ effect, action, resource, principal, conditions }) => ({
      Effect: effect,
      [action[0]]: action[1],
      [resource[0]]: resource[1],
      ...(resourceBased && { [principal[0]]: { AWS: principal[1] } }),
      Condition: Object.fromEntries(
        conditions.map(({ operator, key, value }) => [operator, { [key]: value }]),
      ),
    }));
const policy = (resourceBased = false): fc.Arbitrary<{ Version: string; Statement: object[] }> =>
  fc
    .array(statement(resourceBased), { minLength: 1, maxLength: 4 })
    .map((Statement) => ({ Version: '2012-10-17', Statement }));

const request = fc.record({
  principal: oneOf(...callers, 'anonymous'),
  action: oneOf(...actions),
  resource: oneOf(...resources),
  context: fc.dictionary(
    oneOf('aws:PrincipalTag/a', 'aws:TagKeys'),
    fc.array(oneOf('x', 'y1'), { maxLength: 2 }),
  ),
});
const policies = fc.record(
  {
    identity: fc.array(policy(), { maxLength: 2 }),
    resource: policy(true),
    boundary: fc.array(policy(), { maxLength: 1 }),
    session: fc.array(policy(), { maxLength: 1 }),
  },
  { requiredKeys: ['identity'] },
);
const decided = (asked: unknown, written: unknown): DecisionResult['decision'] =>
  decideCase({ request: asked, policies: written }).decision;

test('adding a Deny never allows anything', async () => {
  await fc.assert(
    fc.property(request, policies, statement(false), (asked, written, added) => {
      const before = decided(asked, written);
      const deny = { Version: '2012-10-17', Statement: [{ ...added, Effect: 'Deny' }] };
      const after = decided(asked, { ...written, identity: [...written.identity, deny] });
      return after !== 'allowed' || before === 'allowed';
    }),
  );
});

test('the order of statements and policies does not matter', async () => {
  const reversed = (each: { Version: string; Statement: object[] }) => ({
    ...each,
    Statement: each.Statement.toReversed(),
  });
  await fc.assert(
    fc.property(request, policies, (asked, written) => {
      const turned = {
        ...written,
        identity: written.identity.map(reversed).toReversed(),
        ...(written.resource && { resource: reversed(written.resource) }),
      };
      assert.equal(decided(asked, turned), decided(asked, written));
    }),
  );
});

test('a boundary and a session policy never widen what is allowed', async () => {
  await fc.assert(
    fc.property(request, policies, policy(), oneOf('boundary', 'session'), (asked, written, added, kind) => {
      const { boundary, session, ...open } = written;
      const limited = decided(asked, { ...open, [kind]: [added] });
      return limited !== 'allowed' || decided(asked, open) === 'allowed';
    }),
  );
});

test('the parser throws only PolicyError, for any input', async () => {
  const json = fc.json({ maxDepth: 4 });
  const almost = fc.tuple(policy(true), fc.nat(), fc.string({ maxLength: 2 })).map(([written, at, noise]) => {
    const text = JSON.stringify(written);
    return text.slice(0, at % text.length) + noise + text.slice((at % text.length) + 1);
  });
  await fc.assert(
    fc.property(fc.oneof(json, almost, fc.string()), (text) => {
      try {
        parsePolicy(text, 'resource');
      } catch (error) {
        assert(error instanceof PolicyError, String(error));
      }
    }),
    { numRuns: 1000 },
  );
});

test('wildcards match as an equivalent regular expression does', async () => {
  const letters = (alphabet: string): fc.Arbitrary<string> =>
    fc.array(oneOf(...alphabet), { maxLength: 40 }).map((each) => each.join(''));
  await fc.assert(
    fc.property(letters('aaab😀*?'), letters('aaaab😀'), (pattern, text) => {
      const expression = new RegExp(`^${pattern.replaceAll(/\*+/g, '.*').replaceAll('?', '.')}$`, 'su');
      assert.equal(matches(compileWildcards(pattern), text, new StepBudget()), expression.test(text));
    }),
    { numRuns: 3000 },
  );
});

test('ruling resources out by their prefix never changes whether a statement applies', async () => {
  const arnOf = (...units: string[]) =>
    fc
      .tuple(
        oneOf('arn:aws:s3:::', 'arn:aws:s3:::', 'arn:aws:s3:', 'arn:aws:s3', ''),
        fc.string({ unit: oneOf(...units), maxLength: 3 }),
      )
      .map((parts) => parts.join(''));
  const pattern = arnOf('a', '😀', ':', '*', '*:', '?', '\ufffe', ...['set', 'unset', '*'].map(variable));
  const element = fc.record({
    not: fc.boolean(),
    values: fc.array(
      pattern.filter((text) => text !== '*'),
      { minLength: 1, maxLength: 2 },
    ),
  });
  const { principal } = anonymousCaller;
  const context = new Map([['set', ['a']]]);
  await fc.assert(
    fc.property(
      element,
      oneOf<'Allow' | 'Deny'>('Allow', 'Deny'),
      fc.boolean(),
      arnOf('a', 'A', '😀', ':'),
      (written, effect, variables, resource) => {
        const asked = { principal, action: 's3:getobject', resource, context, budget: new StepBudget() };
        // The reference compares every pattern in full.
        const results = written.values.map((text) => {
          const crossesColons = text.includes('*:') && !text.includes('${');
          if (crossesColons && matches(compileWildcards(text), resource, asked.budget)) return true;
          return matchesArn(compileArnPattern(text, variables), resource, asked);
        });
        const isExcluded = results.includes(true) || (effect === 'Allow' && results.includes(undefined));
        const expected = written.not ? !isExcluded : results.includes(true);
        assert.equal(compileResources(written, effect, variables)(asked), expected);
      },
    ),
    { numRuns: 5000 },
  );
});

test('a pathological pattern is matched correctly by the fallback search', () => {
  const text = 'a'.repeat(4000);
  const slow = (end: string) => compileWildcards(`*${'a'.repeat(1000)}?${end}`);
  assert.equal(matches(slow('b'), text, new StepBudget()), false);
  assert.equal(matches(slow('b*'), `${text}xb${text}`, new StepBudget()), true);
});
