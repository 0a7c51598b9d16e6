/** The claims with which an issuer sets session tags and a source identity, and limits a token to roles. */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { type Credentials, STS } from '@aws-sdk/client-sts';
import { anyCaller, element, policyOf, succeeded } from '../../support/any-service.ts';
import { startOidcIssuer } from '../../support/oidc-issuer.ts';
import { startServer } from '../../support/server.ts';

const TAGS = 'https://aws.amazon.com/tags';
const SOURCE = 'https://aws.amazon.com/source_identity';
const ROLES = 'https://aws.amazon.com/roles';
const EXCHANGE = 'sts:AssumeRoleWithWebIdentity';

const issuer = await startOidcIssuer();
const server = await startServer({ args: ['--web-identity-issuers', `${issuer.url}/honest`] });
after(async () => {
  await server.stop();
  issuer.stop();
});
const call = anyCaller(server);
const client = { endpoint: server.endpoint, region: 'us-east-1' };
const Url = `https://${new URL(issuer.url).host}/honest`;
const provider = succeeded(
  await call('iam:CreateOpenIDConnectProvider', { Url, ClientIDList: ['lockholm'] }),
);
const Principal = { Federated: element(provider, 'OpenIDConnectProviderArn') };

/**
 * Creates a role whose sessions may list keys if they have the tag `team`, and aliases if they have `site`.
 */
async function createRole(RoleName: string, trust: object = {}): Promise<string> {
  const AssumeRolePolicyDocument = policyOf({ Effect: 'Allow', Action: 'sts:*', Principal, ...trust });
  const role = succeeded(await call('iam:CreateRole', { RoleName, AssumeRolePolicyDocument }));
  const allow = (Action: string, StringEquals: object) => ({
    Effect: 'Allow',
    Action,
    Resource: '*',
    Condition: { StringEquals },
  });
  const PolicyDocument = policyOf(
    allow('kms:ListKeys', { 'aws:PrincipalTag/team': 'blue' }),
    allow('kms:ListAliases', { 'aws:PrincipalTag/site': 'Bern' }),
  );
  succeeded(await call('iam:PutRolePolicy', { RoleName, PolicyName: 'tags', PolicyDocument }));
  return element(role, 'Arn');
}

type Claims = Record<string, unknown>;
const exchange = async (RoleArn: string, claims: Claims) =>
  new STS(client).assumeRoleWithWebIdentity({
    RoleArn,
    RoleSessionName: 'job',
    WebIdentityToken: await issuer.token(claims),
  });
const outcome = (role: string, claims: Claims): Promise<string> =>
  exchange(role, claims).then(
    () => 'allowed',
    (error) => error.Code,
  );

const signedBy = ({ Credentials: given }: { readonly Credentials?: Credentials | undefined }) => ({
  credentials: {
    accessKeyId: given?.AccessKeyId ?? '',
    secretAccessKey: given?.SecretAccessKey ?? '',
    sessionToken: given?.SessionToken ?? '',
  },
});
const tagsOf = async (session: Parameters<typeof signedBy>[0]) => ({
  team: (await call('kms:ListKeys', {}, signedBy(session))).status === 200,
  site: (await call('kms:ListAliases', {}, signedBy(session))).status === 200,
});

const first = await createRole('first');
const second = await createRole('second', { Principal: { AWS: first } });
const nested = {
  [TAGS]: { principal_tags: { team: ['blue'], site: ['Bern'] }, transitive_tag_keys: ['Team'] },
};
const flattened = {
  [`${TAGS}/principal_tags/team`]: 'blue',
  [`${TAGS}/principal_tags/site`]: 'Bern',
  [`${TAGS}/transitive_tag_keys`]: ['Team'],
};

test('a token tags its session, and a chained session inherits the transitive tags and the source identity', async () => {
  assert.deepEqual(await tagsOf(await exchange(first, {})), { team: false, site: false });
  for (const claims of [nested, flattened]) {
    const session = await exchange(first, { ...claims, [SOURCE]: 'ana' });
    assert.deepEqual([await tagsOf(session), session.SourceIdentity], [{ team: true, site: true }, 'ana']);
    const sts = new STS({ ...client, ...signedBy(session) });
    const chained = await sts.assumeRole({ RoleArn: second, RoleSessionName: 'next' });
    assert.deepEqual([await tagsOf(chained), chained.SourceIdentity], [{ team: true, site: false }, 'ana']);
  }
});

test('tags and a source identity each need their action in the trust policy', async () => {
  const outcomes = async (name: string) => {
    const role = await createRole(name, { Action: [EXCHANGE, `sts:${name}`] });
    return Array.fromAsync([nested, flattened, { [SOURCE]: 'ana' }], (claims) => outcome(role, claims));
  };
  assert.deepEqual(await outcomes('TagSession'), ['allowed', 'allowed', 'AccessDenied']);
  assert.deepEqual(await outcomes('SetSourceIdentity'), ['AccessDenied', 'AccessDenied', 'allowed']);
});

test('a trust policy can limit the values of tags', async () => {
  const role = await createRole('blue', { Condition: { StringEquals: { 'aws:RequestTag/team': 'blue' } } });
  assert.equal(await outcome(role, nested), 'allowed');
  assert.equal(await outcome(role, { [`${TAGS}/principal_tags/team`]: 'red' }), 'AccessDenied');
});

test('a token that lists roles can assume no other, and a trust policy can require such a token', async () => {
  const role = await createRole('listed', { Condition: { Bool: { 'sts:RoleAuthorizedByIdp': 'true' } } });
  assert.equal(await outcome(role, { [ROLES]: role }), 'allowed');
  assert.equal(await outcome(role, { [ROLES]: [first, role] }), 'allowed');
  assert.equal(await outcome(role, {}), 'AccessDenied');
  for (const roles of [role, `${first}2`, '*', []])
    assert.equal(await outcome(first, { [ROLES]: roles }), 'InvalidIdentityToken');
});

test('a malformed or unknown claim is refused instead of ignored', async () => {
  const withTags = (tags: unknown) => ({ [TAGS]: { principal_tags: tags } });
  for (const claims of [
    { [TAGS]: 'team=blue' },
    { [TAGS]: null },
    { [TAGS]: { principalTags: {} } },
    withTags(['blue']),
    withTags({ team: ['blue', 'red'] }),
    withTags({ team: [] }),
    withTags({ team: [1] }),
    withTags({ team: ['*'] }),
    withTags(Object.fromEntries(Array.from({ length: 51 }, (_, i) => [i, ['a']]))),
    { [SOURCE]: 'aws:ana' },
    { [ROLES]: null },
    { 'https://aws.amazon.com/other': 'a' },
  ])
    assert.equal(await outcome(first, claims), 'IDPRejectedClaim', JSON.stringify(claims));
  for (const claims of [
    withTags({ team: ['blue'], Team: ['red'] }),
    withTags({ 'aws:team': ['blue'] }),
    { ...nested, [`${TAGS}/principal_tags/team`]: 'red' },
    { [TAGS]: { transitive_tag_keys: ['team'] } },
  ])
    assert.equal(await outcome(first, claims), 'InvalidParameterValue', JSON.stringify(claims));
});
