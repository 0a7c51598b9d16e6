import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parsePolicy } from '../../src/policy/document.ts';
import { isOpenTrust } from '../../src/policy/open-trust.ts';
import { isPublicStatement } from '../../src/policy/public.ts';
import { admitsEverybody } from '../../src/policy/sso-trust.ts';

test('a statement that only lets tokens set tags or a source identity does not open a role to everybody', () => {
  const Principal = { Federated: 'arn:aws:iam::111122223333:oidc-provider/id.example.com' };
  const isOpen = (actions: object) =>
    isOpenTrust(JSON.stringify({ Statement: { Effect: 'Allow', Principal, ...actions } }));
  assert.equal(isOpen({ Action: ['sts:TagSession', 'sts:SetSourceIdentity'] }), false);
  assert.equal(isOpen({ Action: ['sts:TagSession', 'sts:AssumeRoleWithWebIdentity'] }), true);
  assert.equal(isOpen({ NotAction: 'sts:TagSession' }), true);
});

const GITHUB = 'token.actions.githubusercontent.com';
const BITBUCKET = 'api.bitbucket.org/2.0/workspaces/acme/pipelines-config/identity/oidc';
const UUID = '1de489be-ce6a-42a0-a8c8-eadbf1174ac7';
const ENTRA = `login.microsoftonline.com/${UUID}/v2.0`;
const OWN = 'id.example.com';

const providerOf = (issuer: string): string => `arn:aws:iam::111122223333:oidc-provider/${issuer}`;
const trustOf = (Principal: object | string, Condition: object): string =>
  JSON.stringify({
    Version: '2012-10-17',
    Statement: { Effect: 'Allow', Action: 'sts:AssumeRoleWithWebIdentity', Principal, Condition },
  });
const trustIn = (issuer: string, operator: string, claim: string, value: unknown): string =>
  trustOf({ Federated: providerOf(issuer) }, { [operator]: { [`${issuer}:${claim}`]: value } });
const statementOf = (policy: string) => parsePolicy(policy, 'trust').statements[0] ?? assert.fail();

/** Whether the policy is public, on which the server and the report on AWS must agree. */
function isPublic(policy: string): boolean {
  assert.equal(isPublicStatement(statementOf(policy)), isOpenTrust(policy), policy);
  return isOpenTrust(policy);
}

/** The forms of the values are those of the documents that src/policy/claims.ts cites. */
const patterns: readonly (readonly [issuer: string, claim: string, closed: string[], open: string[]])[] = [
  [
    GITHUB,
    'sub',
    [
      'repo:acme@*/shop@*:*',
      'repo:acme@123/*',
      'repo:acme@123/shop@456:ref:refs/heads/main',
      'repo:acme/*',
      'repository:acme/shop',
      'repository_owner:acme',
      'repository_owner_id:123:*',
      'environment:production:repository_owner:acme',
    ],
    [
      'repo:acme*',
      'repo:acme?/*',
      'repo:*/shop:*',
      `repo:\${${GITHUB}:repository}:*`,
      'repository_owner_id:123*',
      // The name of a branch can have `@` and `/`.
      'repo:*@123/*',
      '*@example.com',
      // Any repository can choose the claims that make up its subject.
      'environment:production',
      'ref:refs/heads/*',
      'repository_visibility:private:*',
      'job_workflow_ref:acme/ci/.github/workflows/release.yml@refs/heads/main',
    ],
  ],
  ['token.actions.acme.ghe.com', 'sub', ['repo:acme/*'], ['environment:production']],
  ['git.example.com/_services/token', 'sub', ['repo:acme/*'], ['environment:production']],
  [GITHUB, 'job_workflow_ref', [], ['acme/ci/.github/workflows/release.yml@refs/heads/main', '*@main']],
  [GITHUB, 'repository', ['acme/shop', 'acme/*'], ['acme*', '*/shop']],
  [GITHUB, 'repository_owner_id', ['123'], ['123*']],
  [GITHUB, 'enterprise_id', ['123'], ['*']],
  [GITHUB, 'aud', [], ['https://github.com/acme']],
  [GITHUB, 'environment', [], ['production']],
  [
    'gitlab.com',
    'sub',
    ['project_path:acme/*', 'project_id:123:*'],
    ['project_path:acme*', 'project_id:123*', '*@example.com'],
  ],
  ['gitlab.com', 'project_id', ['20'], ['2?']],
  [BITBUCKET, 'sub', [`{${UUID}}:*`, `{${UUID}}*`], ['{*', '{1de4*', `*:{${UUID}}:*`]],
  [BITBUCKET, 'aud', [], [`ari:cloud:bitbucket::workspace/${UUID}`]],
  [
    'app.terraform.io',
    'sub',
    ['organization:acme:*'],
    ['organization:acme*', 'organization:*:project:shop:*'],
  ],
  ['agent.buildkite.com', 'organization_slug', ['acme'], ['acme*']],
  ['oidc.vercel.com', 'sub', ['owner:acme:*'], ['owner:*']],
  [
    'api.pulumi.com/oidc',
    'sub',
    ['pulumi:deploy:org:acme:*'],
    ['pulumi:deploy:*', 'pulumi:deploy:org:acme*'],
  ],
  [`oidc.circleci.com/org/${UUID}`, 'sub', [`org/${UUID}/project/*`], ['org/*']],
  ['acme.app.spacelift.io', 'sub', ['space:shop:*'], ['space:*']],
  ['cognito-identity.amazonaws.com', 'sub', [`eu-west-1:${UUID}`], ['eu-west-1:*']],
  ['kubernetes.default.svc', 'sub', ['system:serviceaccount:shop:*'], ['system:serviceaccount:*']],
  [ENTRA, 'oid', [UUID], ['1de4*']],
  [ENTRA, 'email', [], ['alice@example.com']],
  [OWN, 'sub', ['alice', '*@example.com'], ['user/*', 'urn:user:*', 'google-oauth2|*']],
  [
    OWN,
    'email',
    ['alice@gmail.com', '*@example.com', 'ci-*@example.com', '*@acme.xn--p1ai'],
    ['alice@*', 'alice@example.*', '*example.com', 'alice/*', '*@GMail.com', '*@appspot.gserviceaccount.com'],
  ],
  [OWN, 'groups', ['admins', 'acme/*'], ['acme*', 'Everyone']],
  [OWN, 'realm_access/roles', ['admins'], ['offline_access', 'default-roles-acme']],
  [OWN, 'cognito:groups', ['admins'], []],
  [OWN, 'custom:groups', [], ['admins']],
  [OWN, 'project_id', [], ['shop']],
];

for (const [issuer, claim, closed, open] of patterns)
  test(`the patterns for ${issuer}:${claim} are public if a stranger's token can match them`, () => {
    const found = [...closed, ...open].filter((value) =>
      isPublic(trustIn(issuer, 'StringLike', claim, value)),
    );
    assert.deepEqual(found, open);
    assert.equal(isPublic(trustIn(issuer, 'StringLike', claim, [...closed, '*'])), true);
  });

test('ForAllValues limits only the subject, which every token has', () => {
  const operator = 'ForAllValues:StringLike';
  const onSubject = { [operator]: { [`${GITHUB}:sub`]: 'repo:acme/*' } };
  assert.equal(isPublic(trustOf({ Federated: providerOf(GITHUB) }, onSubject)), false);
  assert.equal(isPublic(trustIn(OWN, operator, 'groups', 'admins')), true);
  // The token of another issuer has no value for GitHub's key.
  for (const principal of ['*', { Federated: providerOf(OWN) }, { Federated: [GITHUB, OWN].map(providerOf) }])
    assert.equal(isPublic(trustOf(principal, onSubject)), true);
  assert.equal(isPublic(trustIn(OWN, 'StringLikeIfExists', 'groups', 'admins')), true);
  assert.equal(isPublic(trustIn(GITHUB, 'StringNotLike', 'sub', 'repo:acme/*')), true);
});

test('a tag that is named like a claim is not a limit', () => {
  const onTag = { StringEquals: { 'aws:RequestTag/team:sub': 'acme' } };
  assert.equal(isPublic(trustOf({ Federated: providerOf(GITHUB) }, onTag)), true);
});

test('single sign-on needs a condition that tells users apart', () => {
  for (const [expected, operator, claim, value] of [
    [false, 'StringEquals', 'oid', UUID],
    [false, 'StringLike', 'sub', 'f:3f2a-77:*'],
    [false, 'StringLike', 'email', '*@corp'],
    [false, 'StringLike', 'preferred_username', 'ops/*'],
    [false, 'ForAllValues:StringEquals', 'sub', 'alice'],
    [false, 'StringLike', 'preferred_username', '*@example.com'],
    [false, 'ForAnyValue:StringLike', 'custom:groups', 'acme/*'],
    [true, 'StringEquals', 'tid', UUID],
    [true, 'StringEquals', 'aud', UUID],
    [true, 'StringLike', 'oid', '*'],
    [true, 'ForAllValues:StringEquals', 'oid', UUID],
    [true, 'StringLike', 'email', 'alice@*'],
    [true, 'StringLike', 'email', '*@outlook.com'],
  ] as const) {
    const statement = statementOf(trustIn(ENTRA, operator, claim, value));
    const claims = { provider: ENTRA, nameClaim: 'preferred_username' };
    assert.equal(admitsEverybody(statement, claims), expected, `${operator} ${claim} ${value}`);
  }
});
