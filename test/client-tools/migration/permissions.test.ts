import assert from 'node:assert/strict';
import { test } from 'node:test';
import { IAM } from '@aws-sdk/client-iam';
import { ABSENT, digestOf, type Item } from '../../../src/client-tools/migration/items.ts';
import { addAwsPolicies } from '../../../src/client-tools/migration/permissions/aws-policies.ts';
import { allowsNoMore } from '../../../src/client-tools/migration/permissions/compare.ts';
import { lacksRestriction } from '../../../src/client-tools/migration/permissions/existing.ts';
import { findOwnActions } from '../../../src/client-tools/migration/plan-notes.ts';
import { hasOwnArn } from '../../../src/client-tools/migration/read/account.ts';
import { Inventory } from '../../../src/client-tools/migration/read/inventory.ts';
import { reconcileInUse, reconcileMirrored } from '../../../src/client-tools/migration/reconcile.ts';

const allow = (Action: unknown, more = {}) => ({ Effect: 'Allow', Action, Resource: '*', ...more });
const allowAllBut = (...NotAction: readonly string[]) => ({ Effect: 'Allow', NotAction, Resource: '*' });
const deny = allow('s3:GetObject', { Effect: 'Deny' });
const limited = allow('s3:GetObject', { Resource: 'arn:aws:s3:::a/*' });

test('a version of a managed policy passes only if it allows no more than the other', () => {
  const cases: readonly (readonly [here: object[], source: object[], passes: boolean])[] = [
    [[allow('s3:GetObject'), limited], [allow(['s3:get*', 'kms:List*'])], true],
    [[allowAllBut('iam:*')], [{ ...allowAllBut('iam:*'), Sid: 'New' }], true],
    [[allow('s3:Get*')], [allow('s3:GetObject')], false],
    [[allow('s3:GetObject')], [limited], false],
    [[allow('s3:*')], [allow('s3:*'), deny], false],
    [[allowAllBut('iam:*')], [allowAllBut('iam:*', 'kms:*')], false],
  ];
  for (const [here, source, passes] of cases)
    assert.equal(allowsNoMore({ Statement: here }, { Statement: source }), passes, JSON.stringify(here));
});

test('a policy that existed here may allow more than that of the source, unless it is a boundary', () => {
  const arn = 'arn:aws:iam::111111111111:policy/limit';
  const entity = { name: 'limit', path: '/', tags: {} };
  const policyOf = (...Statement: object[]): [string, Item] => [
    arn,
    { kind: 'policy', arn, name: arn, value: { ...entity, document: { Statement } } },
  ];
  const value = { ...entity, inline: {}, attached: [], groups: [], boundary: arn };
  const user: Item = { kind: 'user', arn: 'user', name: 'user', value };
  const here = new Map([
    policyOf(allow('*')),
    ['user', { ...user, value: { ...value, boundary: undefined } }],
  ]);
  const lacks = (name: string, ...wanted: [string, Item][]) =>
    lacksRestriction(name, { wanted: new Map(wanted), here, builtIn: new Map() });
  assert.equal(lacks(arn, policyOf(limited)), false);
  assert.equal(lacks(arn, policyOf(limited, deny)), true);
  assert.equal(lacks(arn, policyOf(limited), ['user', user]), true);
  assert.equal(lacks('user', policyOf(limited), ['user', user]), true);
});

test('a Deny in an AWS managed policy counts if the source is in another partition', async (t) => {
  const iam = new IAM({ region: 'us-east-1' });
  const Document = encodeURIComponent(JSON.stringify({ Statement: [deny] }));
  t.mock.method(iam, 'send', async () => ({
    Policy: { PolicyName: 'AWSDenyAll', DefaultVersionId: 'v1' },
    PolicyVersion: { Document },
  }));
  const userWith = (...attached: string[]): Item => {
    const value = {
      name: 'user',
      path: '/',
      tags: {},
      inline: {},
      attached,
      groups: [],
      boundary: undefined,
    };
    return { kind: 'user', arn: 'user', name: 'user', value };
  };
  const source = new Inventory('the source');
  source.add(userWith('arn:aws-us-gov:iam::aws:policy/AWSDenyAll'));
  const identity = { account: '111111111111', partition: 'aws', arn: '', userId: '' };
  const sides = { from: { iam: () => iam }, to: { iam: () => iam, identity } };
  const { builtIn } = await addAwsPolicies(sides, source, new Set(['user']));
  const wanted = new Map([['user', userWith('arn:aws:iam::aws:policy/AWSDenyAll')]]);
  assert.equal(lacksRestriction('user', { wanted, here: new Map([['user', userWith()]]), builtIn }), true);
  assert.equal(lacksRestriction('user', { wanted, here: wanted, builtIn }), false);
});

test("policies that allow Lockholm's own actions are found", () => {
  const statements = {
    all: allow('*'),
    power: allowAllBut('iam:*'),
    s3: allow('s3:*'),
    other: allowAllBut('lock*'),
  };
  const policies = new Map(Object.entries(statements).map(([name, Statement]) => [name, { Statement }]));
  assert.deepEqual(findOwnActions([], policies), ['all', 'power']);
});

test('an ARN of the source must name the resource that would be written', () => {
  const identity = { partition: 'aws', account: '111111111111' };
  const key = (arn: string): Item => ({ kind: 'key', arn, name: arn, region: 'eu-west-1', value: {} });
  const provider = (url: string): Item => {
    const arn = 'arn:aws:iam::111111111111:oidc-provider/example.com';
    return { kind: 'provider', arn, name: arn, value: { url, clientIds: [], thumbprints: [], tags: {} } };
  };
  const items = [
    key('arn:aws:kms:eu-west-1:111111111111:key/mrk-1'),
    provider('example.com'),
    key('arn:aws:kms:eu-west-1:999999999999:key/1'),
    key('arn:aws:kms:us-east-1:111111111111:key/1'),
    key('arn:aws:kms:eu-west-1:111111111111:key/1#policy'),
    provider('example.org'),
  ];
  assert.deepEqual(
    items.filter((item) => hasOwnArn(item, identity)),
    items.slice(0, 2),
  );
});

test('a user that was deleted here is copied again only before the cutover', () => {
  const wanted = digestOf('user');
  const record = { state: 'done', source: wanted, wanted, here: wanted } as const;
  const facts = { record, wanted, here: ABSENT, isResource: true, isStepwise: false };
  assert.deepEqual([reconcileMirrored(facts), reconcileInUse(facts)], ['write', 'removed-here']);
});
