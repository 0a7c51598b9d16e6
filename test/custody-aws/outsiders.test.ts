import assert from 'node:assert/strict';
import { test } from 'node:test';
import { policyOpenings } from '../../src/custody-aws/collect/external-principals.ts';
import { Scope } from '../../src/custody-aws/collect/scope.ts';
import { demoRecording } from '../../src/custody-aws/demo.ts';
import { OTHER, OWN, REGION } from './support.ts';

const recording = demoRecording();
const scope = new Scope(recording, [], recording.head.accounts[0] ?? assert.fail(), REGION);
const guarded = { arn: 'arn:aws:s3:::b/', actions: ['s3:GetObject'] };

/** A question mark means "maybe". */
const find = (text: string) =>
  policyOpenings(scope, text, guarded).map(({ to, doubt }) => to + (doubt ? '?' : ''));

const allow = (more: object = {}) => ({
  Effect: 'Allow',
  Principal: '*',
  Action: 's3:Get*',
  Resource: 'arn:aws:s3:::b/*',
  ...more,
});
const deny = (more: object = {}) => allow({ Effect: 'Deny', ...more });
const when = (operator: string, key: string, value: string | string[]) => ({
  Condition: { [operator]: { [key]: value } },
});
const github = { Principal: { Federated: `arn:aws:iam::${OWN}:oidc-provider/token.example` } };
const other = `account ${OTHER}`;

const cases: Readonly<
  Record<string, readonly [statements: readonly unknown[], expected: readonly string[]]>
> = {
  everybody: [[allow()], ['everybody']],
  'everybody and one account': [
    [allow(), allow({ Principal: { AWS: OTHER } })],
    ['everybody', other],
  ],
  'everybody, without a resource': [[allow({ Resource: undefined })], ['everybody']],
  'everybody but one account': [
    [allow({ Principal: undefined, NotPrincipal: { AWS: OTHER } })],
    ['everybody'],
  ],
  'every action but one': [[allow({ Action: undefined, NotAction: 's3:PutObject' })], ['everybody']],
  'an action that reads nothing': [[allow({ Action: 's3:PutObject' })], []],
  'the own account': [[allow({ Principal: { AWS: `arn:aws:iam::${OWN}:root` } })], []],
  'a role of another account': [[allow({ Principal: { AWS: `arn:aws:iam::${OTHER}:role/r` } })], [other]],
  'an organization': [
    [allow(when('StringEquals', 'aws:PrincipalOrgID', 'o-abc'))],
    ['the accounts of an organization?'],
  ],
  'all but an organization': [[allow(when('StringNotEquals', 'aws:PrincipalOrgID', 'o-abc'))], ['everybody']],
  'a VPC endpoint': [[allow(when('StringEquals', 'aws:SourceVpce', 'vpce-1'))], ['certain callers?']],
  'any VPC': [[allow(when('StringLike', 'aws:SourceVpc', 'vpc-*'))], ['everybody?']],
  'a network': [[allow(when('IpAddress', 'aws:SourceIp', '192.0.2.0/24'))], ['certain callers?']],
  'half of the internet': [[allow(when('IpAddress', 'aws:SourceIp', '0.0.0.0/1'))], ['everybody?']],
  "a role's sessions": [[allow(when('StringLike', 'aws:userid', 'AROAEXAMPLE:*'))], ['certain callers?']],
  'a Deny of all but one VPC': [
    [allow(), deny(when('StringNotEquals', 'aws:SourceVpc', 'vpc-1'))],
    ['certain callers?'],
  ],
  'a demand for TLS': [[allow(when('Bool', 'aws:SecureTransport', 'true'))], ['everybody']],
  'a Deny without TLS': [[allow(), deny(when('Bool', 'aws:SecureTransport', 'false'))], ['everybody']],
  'only without TLS': [[allow(when('Bool', 'aws:SecureTransport', 'false'))], ['everybody?']],
  'callers of the own account': [[allow(when('StringEquals', 'kms:CallerAccount', OWN))], []],
  'callers of two accounts': [[allow(when('StringEquals', 'aws:PrincipalAccount', [OWN, OTHER]))], [other]],
  'accounts by a wildcard': [
    [allow(when('StringLike', 'aws:PrincipalAccount', `${OWN.slice(0, 4)}*`))],
    ['everybody?'],
  ],
  'a role of any account': [
    [allow(when('ArnLike', 'aws:PrincipalArn', 'arn:aws:iam::*:role/r'))],
    ['everybody?'],
  ],
  "SNS's default": [[allow(when('StringEquals', 'AWS:SourceOwner', OWN))], []],
  'a source that may be absent': [
    [allow(when('StringEqualsIfExists', 'aws:SourceAccount', OWN))],
    ['everybody?'],
  ],
  'a Deny of other accounts': [[allow(), deny(when('StringNotEquals', 'aws:PrincipalAccount', OWN))], []],
  'a Deny of some objects': [[allow(), deny({ Resource: 'arn:aws:s3:::b/private/*' })], ['everybody?']],
  'a Deny of one source': [
    [allow({ Principal: { AWS: OTHER } }), deny(when('StringEquals', 'aws:SourceAccount', OTHER))],
    [`${other}?`],
  ],
  'a Deny that is not understood': [[allow(), deny(when('Novel', 'a:b', 'c'))], ['everybody?']],
  'a Deny with an exception': [
    [allow(), deny({ Principal: undefined, NotPrincipal: { AWS: `arn:aws:iam::${OTHER}:role/r` } })],
    ['everybody?'],
  ],
  'an Allow that is not understood': [[allow(when('Novel', 'a:b', 'c'))], ['everybody?']],
  'a statement that is not an object': [[null], ['everybody?']],
  'a service for another account': [
    [allow({ Principal: { Service: 's' }, ...when('StringEquals', 'aws:SourceAccount', OTHER) })],
    [`${other}?`],
  ],
  'an identity of CloudFront': [
    [allow({ Principal: { AWS: 'arn:aws:iam::cloudfront:user/CloudFront Origin Access Identity E1' } })],
    ['the viewers of CloudFront?'],
  ],
  'CloudFront and an account': [
    [allow({ Principal: { AWS: ['arn:aws:iam::cloudfront:user/E 1', OTHER] } })],
    [other, 'the viewers of CloudFront?'],
  ],
  'any token of an issuer': [
    [allow({ ...github, ...when('StringEquals', 'token.example:aud', 'sts') })],
    ['everybody?'],
  ],
  "one customer's tokens": [
    [allow({ ...github, ...when('StringLike', 'token.example:sub', 'repo:acme/*') })],
    ['certain users of token.example?'],
  ],
};

for (const [name, [Statement, expected]] of Object.entries(cases))
  test(`the external principals of a policy: ${name}`, () =>
    assert.deepEqual(find(JSON.stringify({ Statement })), expected));

// On AWS, a negated operator or NotResource matches a variable without a value. In Lockholm's evaluator, such
// an Allow does not apply, so the report must not rely on that evaluator's result.
test('an Allow that negates a policy variable is reported, although the variable may have no value', () => {
  const team = `\${aws:PrincipalTag/team}`;
  const negations = [
    { Resource: undefined, NotResource: `arn:aws:s3:::b/${team}*` },
    when('StringNotEquals', 'aws:ResourceTag/team', team),
    when('ForAnyValue:StringNotLike', 'aws:TagKeys', team),
    // The report supplies values for the following keys.
    when('StringNotEqualsIgnoreCase', 's3:authType', team),
    when('StringNotEquals', 'aws:PrincipalAccount', [OWN, team]),
    when('StringNotEquals', 'aws:ResourceOrgID', `\${aws:PrincipalOrgID}`),
    when('StringNotLike', 'aws:PrincipalArn', `arn:aws:iam::${OWN}:role/${team}`),
    when('ArnNotLike', 'aws:PrincipalArn', `arn:aws:iam::${OTHER}:${team}*`),
  ];
  for (const negation of negations)
    for (const [AWS, expected] of [
      ['*', 'everybody'],
      [OTHER, other],
    ]) {
      const Statement = allow({ Principal: { AWS }, ...negation });
      const text = JSON.stringify({ Version: '2012-10-17', Statement });
      assert.equal(policyOpenings(scope, text, guarded)[0]?.to, expected, text);
    }
});

test('a policy that does not parse may let everybody in', () => {
  for (const text of ['{', '[]', '{"Version":"2012-10-17"}']) assert.deepEqual(find(text), ['everybody?']);
});

test('the values of conditions are not shown', () => {
  const Statement = allow({
    Principal: { AWS: OTHER },
    ...when('StringEquals', 'sts:ExternalId', 'planted'),
  });
  assert.deepEqual(
    policyOpenings(scope, JSON.stringify({ Statement }), guarded).map(({ doubt }) => doubt),
    ['depending on sts:ExternalId'],
  );
});
