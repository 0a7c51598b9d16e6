/** Compares the bounds of random policies with the real decision about each member of a set of requests. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Call, Caller, SessionClaims } from '../../src/base/aws/call.ts';
import { type AccountId, rootArn } from '../../src/base/ids.ts';
import { StepBudget } from '../../src/base/scheduling/step-budget.ts';
import { anonymous } from '../../src/platform/auth/anonymous.ts';
import {
  accountCallers,
  anonymousCallers,
  callersOutside,
  entityCallers,
  rootCallers,
} from '../../src/platform/auth/caller-sets.ts';
import type { Role, User } from '../../src/platform/auth/directory/entity.ts';
import { compile, compileStored } from '../../src/platform/auth/permissions.ts';
import { principalOf } from '../../src/platform/auth/principal-of.ts';
import { requestContext } from '../../src/platform/auth/request-context.ts';
import { bounds, type CallerSet } from '../../src/policy/bounds.ts';
import { decide } from '../../src/policy/decide.ts';
import { rounds, seeded } from '../support/random.ts';

const account = '111111111111' as AccountId;
const OTHER = '222222222222' as AccountId;
const IAM = `arn:aws:iam::${account}`;
const STS = `arn:aws:sts::${account}`;
const BUCKET = 'arn:aws:s3:::b';
const ann = { account, id: 'AIDAAAAAAAAAAAAAAAAAA', name: 'ann', path: '/' } as User;
const app = { account, id: 'AROAAAAAAAAAAAAAAAAAA', name: 'app', path: '/', trust: '' } as Role;

const root: Caller = { type: 'Root', account, arn: rootArn(account), principalId: account };
const user: Caller = { type: 'IAMUser', account, arn: `${IAM}:user/ann`, principalId: ann.id };
const newUser: Caller = { ...user, arn: `${IAM}:user/bob`, principalId: 'AIDABBBBBBBBBBBBBBBBB' };
const from = (source: string) => ({ account, session: { source } as SessionClaims });
const federated: Caller = {
  ...from(ann.id),
  type: 'FederatedUser',
  arn: `${STS}:federated-user/f`,
  principalId: `${account}:f`,
};
const sessions = ['one', 'two'].map(
  (name): Caller => ({
    ...from(app.id),
    type: 'AssumedRole',
    arn: `${STS}:assumed-role/app/${name}`,
    principalId: `${app.id}:${name}`,
  }),
);
const sets = [
  { callers: anonymousCallers, members: [anonymous] },
  { callers: rootCallers(account), members: [root] },
  { callers: entityCallers(ann), members: [user], hasPolicies: true },
  { callers: entityCallers(app), members: sessions, hasPolicies: true },
  {
    callers: accountCallers(account, (id) => id === ann.id || id === app.id),
    members: [root, user, newUser, federated, ...sessions],
  },
];

const objects = ['a', 'other', 'home/ann/a', 'home/bob/a'].map((name) => `${BUCKET}/${name}`);
const principals = ['*', account, OTHER, ann.id, app.id, `${STS}:assumed-role/app/one`, federated.arn];
const resources = [
  '*',
  'arn:aws:s3:::*',
  'arn:aws:s3:::c/*',
  ...['', '/', '/*', '/a', '/*a', '/home/*', `/home/\${aws:username}/*`].map((end) => BUCKET + end),
];
const conditionValues = Object.entries({
  'aws:PrincipalAccount': [account, OTHER, 'anonymous'],
  'aws:PrincipalArn': [`${IAM}:*`, `${IAM}:role/*`, `${STS}:*`, user.arn, `arn:aws:iam::${OTHER}:*`],
  'aws:PrincipalType': ['User', 'AssumedRole', 'Account', 'Anonymous'],
  'aws:PrincipalIsAWSService': ['false'],
  'aws:userid': [ann.id, `${app.id}:one`],
  'aws:username': ['ann'],
  'aws:SourceVpc': ['vpc-1'],
  'aws:Referer': ['ann', `\${aws:username}`],
});
const operators = [
  'StringEquals',
  'StringNotEquals',
  'StringLike',
  'StringNotLike',
  'StringLikeIfExists',
  'ForAllValues:StringLike',
  'Null',
];

const { below, pick } = seeded('bounds');
const some = <T>(make: () => T, most: number): T[] => Array.from({ length: 1 + below(most) }, make);
const element = (name: string, value: unknown) => ({ [below(5) === 0 ? `Not${name}` : name]: value });

function randomCondition() {
  const [key, values] = pick(conditionValues);
  const operator = pick(operators);
  const name = key.endsWith('Arn') && below(2) === 0 ? operator.replace('String', 'Arn') : operator;
  return { [name]: { [key]: pick(operator === 'Null' ? ['true', 'false'] : values) } };
}

function randomPolicy(attachment: 'identity' | 'resource') {
  const statement = () => ({
    Effect: pick(['Allow', 'Allow', 'Deny']),
    ...(attachment === 'resource' && element('Principal', { AWS: some(() => pick(principals), 3) })),
    ...element('Action', pick(['*', 's3:Get*', 's3:GetObject', 's3:PutObject'])),
    ...element(
      'Resource',
      some(() => pick(resources), 2),
    ),
    ...(below(2) === 0 && { Condition: randomCondition() }),
  });
  return compile(JSON.stringify({ Version: '2012-10-17', Statement: some(statement, 4) }), '', attachment);
}

const action = 's3:getobject';
const everything = compile('{"Statement":{"Effect":"Allow","Action":"*","Resource":"*"}}', '');

const requestsOf = (caller: Caller, resource: string) =>
  [undefined, 'ann', 'bob'].map((referer) => ({
    principal: principalOf(caller),
    action,
    resource,
    context: requestContext(
      { caller, referer } as Call<never>,
      { action, resource, account },
      new Map(),
      new Map(),
    ),
    budget: new StepBudget(),
  }));

test('`never` has no allowed member, `always` has no refused one, and most closed sets get `never`', (t) => {
  const counts = { never: 0, maybe: 0, always: 0, closed: 0 };
  for (let round = 0; round < rounds(2000); round++) {
    const resource = randomPolicy('resource');
    const own = {
      identity: [randomPolicy('identity')],
      boundary: below(5) === 0 ? [randomPolicy('identity')] : undefined,
    };
    const subject = { resourceAccount: pick([account, OTHER]), policyIsRequired: below(2) === 0 };
    const one = below(3) === 0 ? pick(objects) : undefined;
    for (const { callers, members, hasPolicies } of sets) {
      const policies = { resource, ...(hasPolicies ? own : { identity: [everything] }) };
      const { allowed } = bounds(
        { callers, action, resource: one ?? `${BUCKET}/`, isPrefix: !one },
        subject,
        policies,
      );
      const real = members
        .flatMap((caller) => (one ? [one] : objects).flatMap((object) => requestsOf(caller, object)))
        .map((request) => decide(request, subject, policies).outcome === 'allowed');
      if (allowed !== 'maybe' && real.includes(allowed === 'never'))
        assert.fail(
          `${allowed} is wrong in round ${round} for ${members.map(({ arn }) => arn)}: ${resource.text}`,
        );
      counts[allowed]++;
      if (!real.includes(true)) counts.closed++;
    }
  }
  t.diagnostic(JSON.stringify(counts));
  assert.ok(counts.never >= 0.9 * counts.closed && counts.always > 500, JSON.stringify(counts));
});

/**
 * Returns the bounds of reading the bucket's objects, under a bucket policy that allows everyone except as
 * changed.
 */
function boundsOf(callers: CallerSet, change: object) {
  const Statement = { Effect: 'Allow', Principal: '*', Action: '*', Resource: '*', ...change };
  const resource = compileStored(JSON.stringify({ Version: '2012-10-17', Statement }), 'resource');
  return bounds(
    { callers, action, resource: `${BUCKET}/`, isPrefix: true },
    { resourceAccount: account, policyIsRequired: true },
    { resource },
  ).allowed;
}

const insiders = accountCallers(account, () => false);
const outsiders = callersOutside(account, OTHER, () => false);
const when = (operator: string, key: string, value: unknown) => ({
  Condition: { [operator]: { [key]: value } },
});
const except = (NotResource: string) => ({ Resource: undefined, NotResource });

for (const [name, callers, change, expected] of [
  [
    'outsiders, if the own account is required',
    outsiders,
    when('StringEquals', 'aws:PrincipalAccount', account),
    'never',
  ],
  [
    'outsiders, if an own ARN is required',
    outsiders,
    when('ArnLike', 'aws:PrincipalArn', `${IAM}:*`),
    'never',
  ],
  [
    'outsiders, if a third account is required',
    outsiders,
    when('StringEquals', 'aws:PrincipalAccount', '333333333333'),
    'maybe',
  ],
  [
    'outsiders, if accounts are compared as numbers',
    outsiders,
    when('NumericLessThan', 'aws:PrincipalAccount', account),
    'maybe',
  ],
  [
    'an account, if a role is required',
    insiders,
    when('ArnLike', 'aws:PrincipalArn', `${IAM}:role/*`),
    'maybe',
  ],
  [
    'an account, if a foreign ARN is required',
    insiders,
    when('ArnLike', 'aws:PrincipalArn', rootArn(OTHER)),
    'never',
  ],
  [
    'an account, if another key must be a foreign ARN',
    insiders,
    when('ArnLike', 'aws:SourceArn', rootArn(OTHER)),
    'maybe',
  ],
  [
    'an account, if an excluded ARN has a variable',
    insiders,
    when('StringNotLike', 'aws:PrincipalArn', `arn:aws:iam::${OTHER}:user/\${aws:username}`),
    'maybe',
  ],
  ['an account, if one object is named', insiders, { Resource: `${BUCKET}/a` }, 'maybe'],
  ['an account, if another bucket is named', insiders, { Resource: 'arn:aws:s3:::c/*' }, 'never'],
  ['an account, if another bucket is excluded', insiders, except('arn:aws:s3:::c/*'), 'always'],
  [
    'an account, if an excluded resource has a variable',
    insiders,
    except(`arn:aws:s3:::c/\${aws:username}`),
    'maybe',
  ],
  ['an account, if the stored policy is malformed', insiders, { Effect: 'allow' }, 'never'],
] as const)
  test(`the answer is \`${expected}\` for ${name}`, () => assert.equal(boundsOf(callers, change), expected));

test('a spent budget gives `maybe`, but no other failure passes for an answer', () => {
  const expensive = when('StringEquals', 'aws:Referer', Array(200).fill('x'));
  assert.equal(boundsOf({ ...insiders, keys: () => ['y'.repeat(60_000)] }, expensive), 'maybe');
  assert.throws(() => boundsOf({ ...insiders, keys: () => assert.fail('a defect') }, expensive), /a defect/);
});
