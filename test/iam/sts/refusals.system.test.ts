/** The requests for sessions that STS refuses, although policies allow them. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { after, test } from 'node:test';
import { anyCaller, credentialsIn, element, policyOf } from '../../support/any-service.ts';
import { startOidcIssuer } from '../../support/oidc-issuer.ts';
import { startServer } from '../../support/server.ts';
import { ALLOW, ARN, callsOf, numbered, TRUST, tagsNamed } from '../calls.ts';

const issuer = await startOidcIssuer();
const fetched: string[] = [];
/** Serves issuers whose keys cannot be read. */
const faulty = createServer(({ url = '' }, response) => {
  fetched.push(url);
  const own = `${faultyUrl}/${url.split('/')[1]}`;
  if (url === '/missing/keys') response.writeHead(404).end('{"keys":[]}');
  else if (url === '/large/keys') response.end('{"keys":[]}'.padEnd(300_000));
  else response.end(JSON.stringify({ issuer: own, jwks_uri: `${own}/keys` }));
});
await once(faulty.listen(0, '127.0.0.1'), 'listening');
const faultyUrl: string = `http://127.0.0.1:${(faulty.address() as AddressInfo).port}`;
const issuers = [`${issuer.url}/honest`, `${faultyUrl}/missing`, `${faultyUrl}/large`];
const server = await startServer({ args: ['--web-identity-issuers', issuers.join()] });
after(async () => {
  await server.stop();
  issuer.stop();
  faulty.close();
});

const send = anyCaller(server);
const iam = callsOf(send, 'iam');
const callerIn = (response: string, service: 'iam' | 'sts' = 'sts') =>
  callsOf(send, service, { credentials: credentialsIn(response) });
for (const url of issuers)
  await iam.call('CreateOpenIDConnectProvider', {
    Url: url.replace('http', 'https'),
    ClientIDList: ['lockholm'],
  });
const Federated = `${ARN}:oidc-provider/${new URL(issuer.url).host}/honest`;
const AssumeRolePolicyDocument = policyOf(TRUST, { ...TRUST, Principal: { Federated } });
const PolicyArn = 'arn:aws:iam::aws:policy/AdministratorAccess';
await iam.call('CreateRole', { RoleName: 'worker', AssumeRolePolicyDocument, MaxSessionDuration: 7200 });
await iam.call('AttachRolePolicy', { RoleName: 'worker', PolicyArn });
await iam.call('CreateUser', { UserName: 'app' });
await iam.call('AttachUserPolicy', { UserName: 'app', PolicyArn });
const user = callerIn(await iam.call('CreateAccessKey', { UserName: 'app' }));
const role = { RoleArn: `${ARN}:role/worker`, RoleSessionName: 'run' };
const SerialNumber = `${ARN}:mfa/app`;

test('AssumeRole refuses what a session cannot have', async () => {
  const largeTags = numbered('k', 50).map((Key) => ({ Key, Value: 'v'.repeat(256) }));
  for (const [code, more, message] of [
    ['ValidationError', { RoleArn: `${ARN}:user/worker` }, /is invalid/],
    ['ValidationError', { DurationSeconds: 7201 }, /MaxSessionDuration/],
    ['AccessDenied', { SerialNumber }, /must provide both/],
    ['AccessDenied', { SerialNumber, TokenCode: '123456' }, /unable to validate/],
    ['InvalidParameterValue', { TransitiveTagKeys: ['team'] }, /must be included/],
    ['MalformedPolicyDocument', { Policy: policyOf({ ...ALLOW, Sid: 'a b' }) }, /alpha-numeric/],
    ['PackedPolicyTooLarge', { Tags: largeTags }, /allotted space/],
  ] as const)
    await user.refuses(code, 'AssumeRole', { ...role, ...more }, message);
  await user.refuses('AccessDenied', 'GetSessionToken', { SerialNumber }, /must provide both/);
});

test('a chained session lasts an hour at most, and keeps its transitive tags and source identity', async () => {
  const Tags = tagsNamed('team');
  const first = { Tags, TransitiveTagKeys: ['team'], SourceIdentity: 'ann', DurationSeconds: 7200 };
  const session = callerIn(await user.call('AssumeRole', { ...role, ...first }));
  await session.refuses('ValidationError', 'AssumeRole', { ...role, DurationSeconds: 3601 }, /role chaining/);
  await session.refuses('InvalidParameterValue', 'AssumeRole', { ...role, Tags });
  await session.refuses('AccessDenied', 'AssumeRole', { ...role, SourceIdentity: 'bob' });
  assert.deepEqual(await session.read('SourceIdentity', 'AssumeRole', role), ['ann']);
});

test('a session cannot renew itself, and neither a root nor a federated user can assume a role', async () => {
  const federation = { Name: 'guest', PolicyArns: [{ arn: PolicyArn }] };
  const ofRole = await user.call('AssumeRole', role);
  for (const session of [callerIn(ofRole), callerIn(await user.call('GetSessionToken'))]) {
    await session.refuses('AccessDenied', 'GetSessionToken', {}, /session credentials/);
    await session.refuses('AccessDenied', 'GetFederationToken', federation, /session credentials/);
  }
  const federated = callerIn(await user.call('GetFederationToken', federation));
  await federated.refuses('AccessDenied', 'AssumeRole', role, /federated user/);
  await callsOf(send, 'sts').refuses('AccessDenied', 'AssumeRole', role, /root accounts/);
  await callerIn(ofRole, 'iam').refuses('ValidationError', 'GetUser', {}, /Must specify userName/);
});

test('GetAccessKeyInfo refuses an unknown key', () =>
  user.refuses('ValidationError', 'GetAccessKeyInfo', { AccessKeyId: 'AKIA0000000000000000' }));

/** Returns the code and message of the refusal of a token with these claims. */
async function exchange(claims: object, members: Record<string, string> = role) {
  const WebIdentityToken = await issuer.token({ ...claims });
  const body = new URLSearchParams({
    Action: 'AssumeRoleWithWebIdentity',
    Version: '2011-06-15',
    WebIdentityToken,
    ...members,
  });
  const text = await (await fetch(server.endpoint, { method: 'POST', body })).text();
  return `${element(text, 'Code')}: ${element(text, 'Message')}`;
}

test('AssumeRoleWithWebIdentity names what is wrong with the token or the request', async () => {
  for (const [claims, members, refusal] of [
    [{ sub: '' }, role, /^InvalidIdentityToken: The claim sub/],
    [{ aud: undefined }, role, /^InvalidIdentityToken: Incorrect token audience/],
    [{ iss: `${issuer.url}/other` }, role, /^InvalidIdentityToken: The operator/],
    [{ iss: undefined }, role, /^InvalidIdentityToken: The ID Token provided is not a valid JWT/],
    [{}, { ...role, RoleArn: 'arn:aws:iam::111122223333:role/worker' }, /^InvalidIdentityToken: No OpenID/],
    [{}, { RoleArn: role.RoleArn }, /^ValidationError: RoleSessionName/],
    [{}, { ...role, ProviderId: 'www.amazon.com' }, /^ValidationError: ProviderId/],
    [{}, { ...role, DurationSeconds: '7201' }, /^ValidationError: The requested DurationSeconds/],
  ] as const)
    assert.match(await exchange(claims, members), refusal);
});

test('unreadable keys are a fault of the issuer, whose description is not fetched for each call', async () => {
  assert.match(await exchange({ iss: issuers[2] }), /^IDPCommunicationError: .* more than 262144 bytes/);
  for (let calls = 0; calls < 3; calls++)
    assert.match(await exchange({ iss: issuers[1] }), /^IDPCommunicationError: .* status 404/);
  // Under `npm run test:nodes`, each of the two nodes fetches it.
  assert.ok(fetched.filter((url) => url.startsWith('/missing/.well-known/')).length <= 2);
});
