/**
 * Starts an identity provider and a server that trusts it, for people.system.test.ts. Members of the group
 * `admins` can assume the role of that name. Both programs stop after the last test.
 */
import assert from 'node:assert/strict';
import { after } from 'node:test';
import type * as model from '../../../src/base/aws/shapes/lockholm.ts';
import { anyCaller, credentialsIn, element, policyOf, succeeded } from '../../support/any-service.ts';
import { lockholm } from '../../support/command-line.ts';
import { freeAddress } from '../../support/free-address.ts';
import { startOidcIssuer } from '../../support/oidc-issuer.ts';
import { startServer } from '../../support/server.ts';
import { ARN, callsOf, TRUST } from '../calls.ts';

const provider = await startOidcIssuer();
export const issuer = `${provider.url}/honest`;
export const NAME = issuer.replace('http://', '');
export const SIGN_IN = [`--sign-in=${issuer}`, '--sign-in-client=lockholm'];
export const xksAddress = await freeAddress();
export const server = await startServer({
  args: [...SIGN_IN, '--console-listen=127.0.0.1:0', `--xks-listen=${xksAddress}`],
});
after(async () => {
  await server.stop();
  provider.stop();
});

export type Credentials = ReturnType<typeof credentialsIn>;
export const send = anyCaller(server);
export const iam = callsOf(send, 'iam');
export const call = async (credentials: Credentials | undefined, action: string, input: object = {}) =>
  succeeded(await send(action, input, credentials && { credentials }));
export const works = async (credentials: Credentials) =>
  (await send('sts:GetCallerIdentity', {}, { credentials })).status === 200;
export const command = (...args: string[]) => lockholm([...args, '--data', server.data]);

const PolicyArn = 'arn:aws:iam::aws:policy/AdministratorAccess';
export const PROVIDER = { Url: `https://${NAME}`, ClientIDList: ['lockholm', 'other'] };
export const trustOf = (Condition: object, account = ARN) => ({
  Effect: 'Allow',
  Action: 'sts:AssumeRoleWithWebIdentity',
  Principal: { Federated: `${account}:oidc-provider/${NAME}` },
  Condition,
});
export const inGroup = (group: string) => ({ 'ForAnyValue:StringEquals': { [`${NAME}:groups`]: group } });

export async function createRole(RoleName: string, statements: readonly object[], as?: Credentials) {
  const AssumeRolePolicyDocument = policyOf(...statements);
  await call(as, 'iam:CreateRole', { RoleName, AssumeRolePolicyDocument, MaxSessionDuration: 43_200 });
  await call(as, 'iam:AttachRolePolicy', { RoleName, PolicyArn });
}

// An account without the provider may have such a policy, and can add the provider later.
await createRole('open', [{ Effect: 'Allow', Principal: '*', Action: 'sts:*' }]);
await iam.call('CreateOpenIDConnectProvider', PROVIDER);
await createRole('admins', [trustOf(inGroup('admins')), TRUST]);

export const seconds = () => Math.floor(Date.now() / 1000);
export const endOf = (response: string) => Date.parse(element(response, 'Expiration')) / 1000;
export const tokenOf = (sub: string, claims: object = {}) =>
  provider.token({ sub, email: `${sub}@example.com`, email_verified: true, groups: ['admins'], ...claims });

export async function exchange(
  WebIdentityToken: string,
  RoleArn = `${ARN}:role/admins`,
  { endpoint } = server,
) {
  const body = new URLSearchParams({
    Action: 'AssumeRoleWithWebIdentity',
    Version: '2011-06-15',
    RoleArn,
    RoleSessionName: 'ben@example.com',
    DurationSeconds: '43200',
    WebIdentityToken,
  });
  return (await fetch(endpoint, { method: 'POST', body })).text();
}

export async function signIn(sub: string, claims?: object, role?: string): Promise<Credentials> {
  const text = await exchange(await tokenOf(sub, claims), role);
  assert.equal(element(text, 'Code'), '', text);
  return credentialsIn(text);
}

export const CHAINED = { RoleArn: `${ARN}:role/admins`, RoleSessionName: 'ben@example.com' };
export const chain = async (from: Credentials) => credentialsIn(await call(from, 'sts:AssumeRole', CHAINED));

export async function createKey(as: Credentials, UserName: string): Promise<Credentials> {
  await call(as, 'iam:CreateUser', { UserName });
  await call(as, 'iam:AttachUserPolicy', { UserName, PolicyArn });
  return credentialsIn(await call(as, 'iam:CreateAccessKey', { UserName }));
}

export const people = async (as?: Credentials): Promise<model.PersonSummary[]> =>
  JSON.parse(await call(as, 'lockholm:ListPeople')).People;
export const idOf = async (sub: string) => (await people()).find(({ Subject }) => Subject === sub)?.Id;
export const remove = async (sub: string, more = {}, as?: Credentials): Promise<model.RemovePersonResponse> =>
  JSON.parse(await call(as, 'lockholm:RemovePerson', { Id: await idOf(sub), ...more }));
