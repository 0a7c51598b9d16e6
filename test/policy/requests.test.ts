/**
 * What statements see of a request: its principal and condition values, also if they are missing or
 * malformed.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Call, Caller, Target } from '../../src/base/aws/call.ts';
import type { AccountId } from '../../src/base/ids.ts';
import { anonymous } from '../../src/platform/auth/anonymous.ts';
import { decideCase } from '../../src/platform/auth/decision-case.ts';
import { compile } from '../../src/platform/auth/permissions.ts';
import { principalOf } from '../../src/platform/auth/principal-of.ts';
import { requestContext } from '../../src/platform/auth/request-context.ts';
import { tagCondition } from '../../src/platform/auth/tag-conditions.ts';
import { compileCondition } from '../../src/policy/compile.ts';

const account = '111111111111' as AccountId;
const IAM = `arn:aws:iam::${account}`;
const user: Caller = {
  type: 'IAMUser',
  account,
  arn: `${IAM}:user/ann`,
  principalId: 'AIDAAAAAAAAAAAAAAAAAA',
};
const otherUser: Caller = { ...user, arn: `${IAM}:user/bob`, principalId: 'AIDABBBBBBBBBBBBBBBBB' };

test('a statement matches each kind of caller only under its own names', () => {
  const provider = `${IAM}:oidc-provider/issuer.example`;
  const service = 'xks.amazonaws.com';
  const matchOf = (caller: Caller, Principal: object) =>
    compile(
      JSON.stringify({ Statement: { Effect: 'Allow', Action: '*', Principal } }),
      '',
      'trust',
    ).allow[0]?.principal?.(principalOf(caller), false);
  const bearer: Caller = { ...user, type: 'WebIdentityUser', arn: provider };
  const proxy: Caller = { ...user, type: 'XksProxy', principalId: service };
  assert.equal(matchOf(bearer, { Federated: provider }), 'caller');
  assert.equal(matchOf(proxy, { Service: service }), 'caller');
  assert.equal(matchOf(proxy, { Federated: service }), undefined);
  assert.equal(matchOf(user, { Service: user.arn }), undefined);
  assert.equal(matchOf(user, { AWS: account }), 'account');
  for (const caller of [bearer, proxy, { ...anonymous, account }])
    assert.equal(matchOf(caller, { AWS: account }), undefined);
});

test('NotPrincipal exempts a user from a Deny if it lists the user and the account', () => {
  const Statement = { Effect: 'Deny', Action: '*', NotPrincipal: { AWS: [account, user.principalId] } };
  const [deny] = compile(JSON.stringify({ Statement }), '', 'trust').deny;
  assert.deepEqual(
    [user, otherUser].map((caller) => deny?.principal?.(principalOf(caller), false)),
    [undefined, 'caller'],
  );
});

test('tags and the claims of a session give values only to their own keys', () => {
  const session = { provider: 'Issuer.example', audience: 'app', subject: 'job', amr: ['mfa'] };
  const tags = { resource: { Team: 'stored' }, added: { Team: 'added' }, removed: ['Old'] };
  const context = requestContext(
    { caller: { ...user, session } } as unknown as Call<never>,
    { conditions: (key) => tagCondition(key, tags) } as Target,
    new Map([['team', 'own']]),
    new Map(),
  );
  for (const [key, values] of Object.entries({
    'issuer.example:aud': ['app'],
    'issuer.example:sub': ['job'],
    'issuer.example:amr': ['mfa'],
    'other.example:sub': undefined,
    'aws:principaltag/team': ['own'],
    'aws:resourcetag/team': ['stored'],
    'aws:requesttag/team': ['added'],
    'aws:tagkeys': ['Team', 'Old'],
  }))
    assert.deepEqual(context.get(key), values, key);
});

const request = { principal: user.arn, action: 's3:GetObject', resource: 'arn:aws:s3:::b/a' };

/** Whether a statement applies whose condition compares the request's value with the written one. */
function applies(
  Effect: string,
  operator: string,
  written: string,
  value: string,
  Version = '2012-10-17',
): boolean {
  const Statement = { Effect, Action: '*', Resource: '*', Condition: { [operator]: { 'a:key': written } } };
  const policies = { identity: [{ Version, Statement }] };
  return (
    decideCase({ request: { ...request, context: { 'a:key': value } }, policies }).decision !== 'implicitDeny'
  );
}

for (const [operator, written, value] of [
  ['StringNotEquals', `\${a:missing}`, 'x'],
  ['StringNotEqualsIgnoreCase', `\${a:missing}`, 'x'],
  ['ArnNotLike', `arn:aws:s3:::\${a:missing}`, 'arn:aws:s3:::b'],
  ['NumericNotEquals', '1', 'two'],
  ['DateNotEquals', '2026-01-01', 'March 7, 2026'],
  ['NotIpAddress', '192.0.2.0/24', 'cafe'],
] as const)
  test(`${operator} cannot compare ${value} with ${written}, so it holds in a Deny but not in an Allow`, () => {
    assert.equal(applies('Allow', operator, written, value), false);
    assert.equal(applies('Deny', operator, written, value), true);
  });

test('a variable has its value or its default, and is plain text in a policy of 2008', () => {
  const variable = `\${aws:username}`;
  assert.ok(applies('Allow', 'StringEquals', variable, 'ann'));
  assert.ok(applies('Allow', 'StringEquals', `\${a:missing, 'none'}`, 'none'));
  assert.ok(applies('Allow', 'StringEquals', variable, variable, '2008-10-17'));
});

test('an empty value counts as an empty set', () => {
  assert.equal(applies('Allow', 'ForAllValues:StringEquals', 'x', ''), true);
  assert.equal(applies('Allow', 'ForAnyValue:StringLike', '*', ''), false);
});

test('an empty value does not escape a Deny with ForAnyValue', () => {
  assert.equal(applies('Deny', 'ForAnyValue:StringNotEquals', 'x', ''), true);
  assert.equal(applies('Deny', 'ForAnyValue:StringEquals', '', ''), true);
  assert.equal(applies('Deny', 'ForAnyValue:StringEquals', 'x', ''), false);
});

test('a pattern that would spend the budget on backtracking is still decided', () => {
  const pattern = `*${'a'.repeat(2000)}b`;
  const value = 'a'.repeat(10_000);
  assert.equal(applies('Allow', 'StringLike', pattern, value), false);
  assert.equal(applies('Allow', 'StringLike', pattern, `${value}b`), true);
});

test('a condition with an unknown operator is never compiled', () =>
  assert.throws(
    () => compileCondition({ operator: 'Equals', key: 'a:key', values: [] }, 'Deny', true),
    /unknown operator Equals/,
  ));

for (const [name, change, reason] of [
  ['a resource that is not an ARN', { resource: 'b/a' }, /resource must be an ARN or \*, not b\/a/],
  ['a principal without an account', { principal: 'arn:aws:iam:::user/ann' }, /principal must be/],
  ['a principal of another service', { principal: `arn:aws:s3::${account}:user/ann` }, /principal must be/],
  ['a group as its principal', { principal: `${IAM}:group/team` }, /principal must be/],
  ['a condition key in two spellings', { context: { 'a:key': 1, 'a:Key': 2 } }, /a:Key appears twice/],
] as const)
  test(`a case with ${name} is refused`, () =>
    assert.throws(() => decideCase({ request: { ...request, ...change }, policies: {} }), reason));

test('the refusal of a case names its malformed policy', () =>
  assert.throws(() => decideCase({ request, policies: { identity: [{}, { Id: 'x' }] } }), {
    message: 'identity[1]: The policy has no Statement.',
  }));
