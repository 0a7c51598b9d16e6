/** AssumeRoleWithWebIdentity: an unsigned call, whose token stands for the caller. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { promisify } from 'node:util';
import { ListKeysCommand } from '@aws-sdk/client-kms';
import aws4 from 'aws4';
import { registerPolicy } from '../../../src/cli/commands/policy/index.ts';
import { authorityPath } from '../../../src/operator/tls/authority-files.ts';
import { inThisProcess } from '../../support/command-line.ts';
import { startOidcIssuer, type TestIssuer } from '../../support/oidc-issuer.ts';
import { waitFor } from '../../support/polling.ts';
import { requirePrograms } from '../../support/programs.ts';
import { startServer, type TestServer } from '../../support/server.ts';
import { openTestAuthority } from '../../support/test-authority.ts';
import { aws, clientEnvironment, kmsClient, readCredentials } from '../../system/clients/environment.ts';

await requirePrograms('python-clients');

type Form = Readonly<Record<string, string>>;

let issuer: TestIssuer;
/** Its certificate is from an authority that only the operator's settings name. */
let privateIssuer: TestIssuer;
let authority: string;
let server: TestServer;
let provider: string;
before(async () => {
  issuer = await startOidcIssuer();
  authority = mkdtempSync(join(tmpdir(), 'lockholm-authority-'));
  privateIssuer = await startOidcIssuer((await openTestAuthority(authority)).issue([]));
  const allowed = ['honest', 'liar', 'slow'].map((name) => `${issuer.url}/${name}`);
  server = await startServer({
    args: ['--web-identity-issuers', [...allowed, `${privateIssuer.url}/honest`].join(',')],
    env: { NODE_EXTRA_CA_CERTS: authorityPath(authority) },
  });
  provider = `${new URL(issuer.url).host}/honest`;
  for (const name of ['honest', 'liar', 'slow', 'other'])
    await iam('CreateOpenIDConnectProvider', {
      Url: `${issuer.url.replace('http:', 'https:')}/${name}`,
      'ClientIDList.member.1': 'lockholm',
    });
  const trust = {
    Version: '2012-10-17',
    Statement: {
      Effect: 'Allow',
      Action: 'sts:AssumeRoleWithWebIdentity',
      Principal: { Federated: `arn:aws:iam::000000000000:oidc-provider/${provider}` },
      Condition: { StringEquals: { [`${provider}:aud`]: 'lockholm', [`${provider}:sub`]: 'job:main' } },
    },
  };
  await iam('CreateRole', { RoleName: 'ci', AssumeRolePolicyDocument: JSON.stringify(trust) });
  await iam('AttachRolePolicy', {
    RoleName: 'ci',
    PolicyArn: 'arn:aws:iam::aws:policy/AdministratorAccess',
  });
});
after(async () => {
  await server.stop();
  issuer.stop();
  privateIssuer.stop();
  rmSync(authority, { recursive: true });
});

async function iam(Action: string, members: Form): Promise<void> {
  const { host } = new URL(server.endpoint);
  const headers = { 'content-type': 'application/x-www-form-urlencoded' };
  const body = new URLSearchParams({ Action, Version: '2010-05-08', ...members }).toString();
  const request = { service: 'iam', region: 'us-east-1', method: 'POST', host, path: '/', headers, body };
  const signed = aws4.sign(request, readCredentials(server.credentialsFile));
  const answer = await fetch(server.endpoint, {
    method: 'POST',
    headers: signed.headers as Record<string, string>,
    body,
  });
  assert.equal(answer.status, 200, await answer.text());
}

/** The error's code, or undefined when it worked. */
const unsigned = async (members: Form): Promise<string | undefined> =>
  /<Code>(.*?)<\/Code>/.exec(await exchange(members))?.[1];

const formWith = (members: Form): URLSearchParams =>
  new URLSearchParams({
    Action: 'AssumeRoleWithWebIdentity',
    Version: '2011-06-15',
    RoleArn: 'arn:aws:iam::000000000000:role/ci',
    RoleSessionName: 'build',
    ...members,
  });

const exchange = async (members: Form): Promise<string> =>
  (await fetch(server.endpoint, { method: 'POST', body: formWith(members) })).text();

test("a job assumes a role with its issuer's token and no access key", async () => {
  const token = await issuer.token({});
  const args = ['sts', 'assume-role-with-web-identity', '--role-arn', 'arn:aws:iam::000000000000:role/ci'];
  const { stdout } = await promisify(execFile)(
    aws,
    [...args, '--role-session-name', 'build', '--web-identity-token', token, '--output', 'json'],
    { env: clientEnvironment(server) },
  );
  const made = JSON.parse(stdout);
  assert.equal(made.SubjectFromWebIdentityToken, 'job:main');
  assert.equal(made.Provider, `${issuer.url}/honest`);
  const { AccessKeyId, SecretAccessKey, SessionToken } = made.Credentials;
  const session = {
    accessKeyId: AccessKeyId,
    secretAccessKey: SecretAccessKey,
    sessionToken: SessionToken,
  };
  await kmsClient(server, session).send(new ListKeysCommand({}));
});

test('the parameters may be in the query of a GET or a POST', async () => {
  for (const method of ['GET', 'POST'])
    for (const forged of [false, true]) {
      const query = formWith({ WebIdentityToken: await issuer.token({}, { forged }) });
      const response = await fetch(`${server.endpoint}/?${query}`, { method });
      assert.match(await response.text(), forged ? /InvalidIdentityToken/ : /<SessionToken>/);
    }
});

test("a token must satisfy the issuer, the operator's settings, the account and the role", async () => {
  const code = async (...given: Parameters<TestIssuer['token']>) =>
    unsigned({ WebIdentityToken: await issuer.token(...given) });
  assert.equal(await code({ sub: 'job:fork' }), 'AccessDenied');
  assert.equal(await code({ aud: 'others' }), 'InvalidIdentityToken');
  assert.equal(await code({}, { forged: true }), 'InvalidIdentityToken');
  assert.equal(await code({ exp: 1_000_000_000 }), 'ExpiredTokenException');
  assert.equal(await code({}, { issuer: 'other' }), 'InvalidIdentityToken');
  assert.equal(await code({}, { issuer: 'liar' }), 'InvalidIdentityToken');
  assert.equal(await code({}, { issuer: 'slow' }), 'IDPCommunicationError');
  assert.equal(await code({ team: 'blue', Team: 'red' }), 'IDPRejectedClaim');
  assert.equal(await code({ team: null, Team: 'red' }), 'IDPRejectedClaim');
  assert.equal(await code({ org: { team: 'blue' }, 'org/team': 'red' }), 'IDPRejectedClaim');
  assert.equal(await unsigned({ WebIdentityToken: 'no token' }), 'InvalidIdentityToken');
  // The token is verified; only the role does not trust its issuer.
  await iam('CreateOpenIDConnectProvider', {
    Url: `${privateIssuer.url}/honest`,
    'ClientIDList.member.1': 'lockholm',
  });
  assert.equal(await unsigned({ WebIdentityToken: await privateIssuer.token({}) }), 'AccessDenied');
  const WebIdentityToken = await issuer.token({});
  assert.equal(
    await unsigned({ WebIdentityToken, RoleArn: 'arn:aws:iam::000000000000:role/none' }),
    'AccessDenied',
  );
  assert.equal(
    await unsigned({ WebIdentityToken, Action: 'GetCallerIdentity' }),
    'MissingAuthenticationToken',
  );
  assert.equal(await unsigned({ WebIdentityToken, Action: 'CreateUser' }), 'MissingAuthenticationToken');
});

test('the administrator sees the subject of a token that the trust policy refused', async () => {
  const explain = async (sub: string) => {
    assert.equal(await unsigned({ WebIdentityToken: await issuer.token({ sub }) }), 'AccessDenied');
    const args = ['policy', 'explain', '--profile', 'default', '--endpoint-url', server.endpoint];
    return (await inThisProcess(registerPolicy, args, { env: clientEnvironment(server) })).stdout;
  };
  const subject = 'repo:example@123/shop@456:ref:refs/heads/main';
  const explained = await explain(subject);
  assert.ok(explained.includes(`ISSUER:AUDIENCE:SUBJECT is ${provider}:lockholm:${subject}\n`), explained);
  assert.match(explained, /not fulfilled: .*job:main/);
  assert.match(
    await explain('a\nThese statements allowed it:'),
    /:lockholm:a\\nThese statements allowed it:"\n/,
  );
});

test("an issuer's clock may be five minutes ahead, and a token is valid for at most a day", async () => {
  const now = Math.floor(Date.now() / 1000);
  const code = async (claims: Parameters<TestIssuer['token']>[0]) =>
    unsigned({ WebIdentityToken: await issuer.token(claims) });
  assert.equal(await code({ iat: now + 240, nbf: now + 240 }), undefined);
  assert.equal(await code({ nbf: now + 600 }), 'InvalidIdentityToken');
  assert.equal(await code({ iat: now + 600 }), 'InvalidIdentityToken');
  // AWS accepts this token for five more minutes (IAM User Guide, "OIDC federation").
  assert.equal(await code({ exp: now - 10 }), 'ExpiredTokenException');
  assert.equal(await code({ iat: now - 86_000 }), undefined);
  assert.equal(await code({ iat: now - 87_000 }), 'ExpiredTokenException');
});

test('policies can check the claims of a token, and its subject during the session', async () => {
  const trust = {
    Statement: [
      { Effect: 'Allow', Condition: { StringLike: { [`${provider}:sub`]: 'job:*' } } },
      { Effect: 'Deny', Condition: { StringEquals: { [`${provider}:actor`]: 'robot' } } },
      { Effect: 'Deny', Condition: { Bool: { 'sts:RoleAuthorizedByIdp': 'true' } } },
      { Effect: 'Deny', Condition: { Bool: { [`${provider}:Forked`]: 'true' } } },
      { Effect: 'Deny', Condition: { 'ForAnyValue:StringEquals': { [`${provider}:amr`]: 'guest' } } },
    ].map((statement) => ({
      Action: 'sts:AssumeRoleWithWebIdentity',
      Principal: { Federated: `arn:aws:iam::000000000000:oidc-provider/${provider}` },
      ...statement,
    })),
  };
  await iam('CreateRole', { RoleName: 'claims', AssumeRolePolicyDocument: JSON.stringify(trust) });
  const rights = {
    Statement: [
      { Effect: 'Allow', Action: 'kms:*', Resource: '*' },
      {
        Effect: 'Deny',
        Action: 'kms:*',
        Resource: '*',
        Condition: { StringEquals: { [`${provider}:sub`]: 'job:test', [`${provider}:aud`]: 'lockholm' } },
      },
    ],
  };
  await iam('PutRolePolicy', {
    RoleName: 'claims',
    PolicyName: 'rights',
    PolicyDocument: JSON.stringify(rights),
  });
  const RoleArn = 'arn:aws:iam::000000000000:role/claims';
  const code = async (claims: Parameters<TestIssuer['token']>[0]) =>
    unsigned({ RoleArn, WebIdentityToken: await issuer.token(claims) });
  assert.equal(await code({ actor: 'alice', forked: false, amr: ['password'] }), undefined);
  assert.equal(await code({ actor: 'robot' }), 'AccessDenied');
  assert.equal(await code({ forked: true }), 'AccessDenied');
  assert.equal(await code({ amr: ['password', 'guest'] }), 'AccessDenied');
  const listKeys = async (sub: string) => {
    const text = await exchange({ RoleArn, WebIdentityToken: await issuer.token({ sub }) });
    const member = (name: string) => new RegExp(`<${name}>(.*?)</${name}>`).exec(text)?.[1] ?? '';
    const credentials = {
      accessKeyId: member('AccessKeyId'),
      secretAccessKey: member('SecretAccessKey'),
      sessionToken: member('SessionToken'),
    };
    return kmsClient(server, credentials).send(new ListKeysCommand({}));
  };
  await listKeys('job:main');
  await assert.rejects(listKeys('job:test'), { name: 'AccessDeniedException' });
});

test('an issuer may replace its key', { timeout: 60_000 }, async () => {
  await issuer.rotate();
  const WebIdentityToken = await issuer.token({});
  // Keys are fetched again at most once a second.
  await waitFor(
    'the token to be accepted',
    async () => (await unsigned({ WebIdentityToken })) === undefined,
    { pauseMs: 300 },
  );
});
