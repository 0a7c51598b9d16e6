/** Who may add an HSM machine, and what the machine's own credential can do. The tests run in their order. */

import assert from 'node:assert/strict';
import { join } from 'node:path';
import { after, test } from 'node:test';
import * as model from '../../src/base/aws/shapes/lockholm.ts';
import { callOperator } from '../../src/cli/client/operator-client.ts';
import { anyCaller, credentialsIn, policyOf, succeeded } from '../support/any-service.ts';
import { freeAddress } from '../support/free-address.ts';
import { startOidcIssuer } from '../support/oidc-issuer.ts';
import { startServer } from '../support/server.ts';
import { temporaryFolder } from '../support/temporary-folder.ts';

// Subjects: src/lockholm-api/ src/iam/sts/
const provider = await startOidcIssuer();
const issuer = `${provider.url}/honest`;
const NAME = issuer.replace('http://', '');
const folder = await temporaryFolder();
const data = join(folder.path, 'data');
const Port = Number((await freeAddress()).split(':').at(-1));
const args = [`--sign-in=${issuer}`, '--sign-in-client=lockholm', '--hsm-allow-list=127.0.0.0/24'];
const server = await startServer({ data, args });
after(async () => {
  await server.stop();
  provider.stop();
  await folder.remove();
});

type Credentials = ReturnType<typeof credentialsIn>;
const send = anyCaller(server);
const call = async (credentials: Credentials | undefined, action: string, input: object = {}) =>
  succeeded(await send(action, input, credentials && { credentials }));

/** Creates the roles `admins`, for people, and `chained`, which trusts every account in `trusted`. */
async function createRoles(root: Credentials | undefined, account: string, trusted: readonly string[]) {
  await call(root, 'iam:CreateOpenIDConnectProvider', { Url: `https://${NAME}`, ClientIDList: ['lockholm'] });
  const trusts = {
    admins: {
      Action: 'sts:AssumeRoleWithWebIdentity',
      Principal: { Federated: `arn:aws:iam::${account}:oidc-provider/${NAME}` },
      Condition: { 'ForAnyValue:StringEquals': { [`${NAME}:groups`]: 'admins' } },
    },
    chained: { Action: 'sts:AssumeRole', Principal: { AWS: trusted } },
  };
  for (const [RoleName, trust] of Object.entries(trusts)) {
    await call(root, 'iam:CreateRole', {
      RoleName,
      AssumeRolePolicyDocument: policyOf({ Effect: 'Allow', ...trust }),
    });
    await call(root, 'iam:AttachRolePolicy', {
      RoleName,
      PolicyArn: 'arn:aws:iam::aws:policy/AdministratorAccess',
    });
  }
}

async function signIn(sub: string, account = COMPANY): Promise<Credentials> {
  const body = new URLSearchParams({
    Action: 'AssumeRoleWithWebIdentity',
    Version: '2011-06-15',
    RoleArn: `arn:aws:iam::${account}:role/admins`,
    RoleSessionName: 'chosen',
    WebIdentityToken: await provider.token({
      sub,
      email: `${sub}@example.com`,
      email_verified: true,
      groups: ['admins'],
    }),
  });
  return credentialsIn(await (await fetch(server.endpoint, { method: 'POST', body })).text());
}

const COMPANY = '000000000000';
const tenant = await callOperator(data, 'CreateAccount', { Name: 'shop' });
const { AccessKeyId = '', SecretAccessKey = '' } = tenant.AccessKey ?? {};
const tenantRoot = { accessKeyId: AccessKeyId, secretAccessKey: SecretAccessKey, sessionToken: '' };
await createRoles(undefined, COMPANY, [COMPANY, tenant.AccountId]);
await createRoles(tenantRoot, tenant.AccountId, [tenant.AccountId]);

const MACHINE = { HostId: 'a'.repeat(32), Address: '127.0.0.2', Port, Key: 'a'.repeat(64) };
const add = async (credentials: Credentials | undefined, more: object = {}) =>
  JSON.parse(
    await call(credentials, 'lockholm:AddHsmMachine', { ...MACHINE, CreateCredential: true, ...more }),
  );
const listed = async () => JSON.parse(await call(undefined, 'lockholm:ListHsmMachines')).Machines;

/** Sends a call with a machine's credential, and returns its output or its error. */
async function asMachine(credential: string, operation: string, input: object = {}) {
  const headers = {
    Authorization: `Bearer ${credential}`,
    'Content-Type': 'application/x-amz-json-1.1',
    'X-Amz-Target': `${model.metadata.targetPrefix}.${operation}`,
  };
  const reply = await fetch(server.endpoint, { method: 'POST', headers, body: JSON.stringify(input) });
  return JSON.parse(await reply.text());
}
const isRefused = async (credential: string): Promise<boolean> =>
  (await asMachine(credential, 'ReportHsmMachine')).__type === 'UnrecognizedClientException';

const ana = await signIn('ana');
let { MachineId, Credential } = await add(ana);

test('a person who has signed in adds and declares a machine, and is named as its adder', async () => {
  await call(ana, 'lockholm:DeclareHsmMachine', { MachineId, Provider: 'nobody' });
  assert.partialDeepStrictEqual(await listed(), [
    { MachineId, Provider: 'nobody', AddedBy: `arn:aws:sts::${COMPANY}:assumed-role/admins/ana@example.com` },
  ]);
});

test('a session that may belong to an external principal can neither add nor declare a machine', async () => {
  const chain = async (from: Credentials) =>
    credentialsIn(
      await call(from, 'sts:AssumeRole', {
        RoleArn: `arn:aws:iam::${COMPANY}:role/chained`,
        RoleSessionName: 'job',
      }),
    );
  const inTenant = await signIn('ana', tenant.AccountId);
  for (const credentials of [inTenant, await chain(inTenant), await chain(ana)])
    for (const [action, input] of Object.entries({
      AddHsmMachine: MACHINE,
      DeclareHsmMachine: { MachineId, Provider: 'nobody' },
    }))
      assert.match(
        (await send(`lockholm:${action}`, input, { credentials })).text,
        /AccessDenied.*external principal/,
      );
});

test('the credential is refused by every other operation, and an access key by this one', async () => {
  for (const operation of Object.keys(model.operations).filter((name) => name !== 'ReportHsmMachine'))
    assert.match(
      (await asMachine(Credential, operation)).__type,
      /^(?:IncompleteSignature|MissingAuthenticationToken)/,
      operation,
    );
  assert.match((await send('lockholm:ReportHsmMachine', {})).text, /UnrecognizedClientException/);
});

test('the credential works only with its own secret, and for its own machine', async () => {
  const other = await add(undefined, { HostId: 'b'.repeat(32), Zones: ['us-east-1b'] });
  assert.ok(await isRefused(Credential.replace(MachineId, other.MachineId)));
  assert.ok(await isRefused(Credential.replace(/.$/, (last: string) => (last === '0' ? '1' : '0'))));
  assert.equal((await asMachine(Credential, 'ReportHsmMachine')).Machine.MachineId, MachineId);
  await call(undefined, 'lockholm:RemoveHsmMachine', { MachineId: other.MachineId });
  assert.ok(await isRefused(other.Credential));
});

test('a reported address must be allowed, and the declaration does not follow it', async () => {
  const report = (Address: string) =>
    asMachine(Credential, 'ReportHsmMachine', { Endpoint: { Address, Port } });
  assert.match(
    (await report('127.0.1.1')).message,
    /lockholm admin set hsm-allow-list\+=127.0.1.1 --reload$/,
  );
  await report('127.0.0.3');
  const [{ Address, Provider, AddedBy }] = await listed();
  assert.deepEqual(
    [Address, Provider, AddedBy.split('/').at(-1)],
    ['127.0.0.3', undefined, 'ana@example.com'],
  );
});

test('the credential of a suspended account is refused', async () => {
  const { Credential: ofTenant } = await add(tenantRoot);
  await callOperator(data, 'SuspendAccount', { AccountId: tenant.AccountId });
  assert.match(JSON.stringify(await asMachine(ofTenant, 'ReportHsmMachine')), /AccessDenied.*suspended/);
});

test('offboarding its creator lists the credential, which works until it is replaced', async () => {
  const [{ Id }] = JSON.parse(await call(undefined, 'lockholm:ListPeople')).People;
  const { Permissions } = JSON.parse(await call(undefined, 'lockholm:RemovePerson', { Id }));
  assert.match(
    JSON.stringify(Permissions),
    /HSMA\w+","Why":"Credential of the HSM machine 127.0.0.3, .* by \S+ana@example.com/,
  );
  assert.ok(!(await isRefused(Credential)));
  const former = Credential;
  ({ Credential } = await add(await signIn('ben'), { Address: '127.0.0.3' }));
  assert.deepEqual([await isRefused(former), await isRefused(Credential)], [true, false]);
});

test('at a new address, another caller keeps the machine’s history only if it has the machine’s key', async () => {
  const adderAfter = async (more: object) => {
    ({ Credential } = await add(await signIn('ben'), more));
    return (await listed())[0].AddedBy.split('/').at(-1);
  };
  assert.equal(await adderAfter({ Address: '127.0.0.4' }), 'ana@example.com');
  assert.equal(await adderAfter({ Address: '127.0.0.5', Key: 'b'.repeat(64) }), 'ben@example.com');
});

test('a machine that was marked as lost can neither report an address nor read its state', async () => {
  await call(undefined, 'lockholm:MarkHsmMachineLost', { MachineId });
  for (const input of [{ Endpoint: { Address: '127.0.0.2', Port } }, {}])
    assert.equal(
      (await asMachine(Credential, 'ReportHsmMachine', input)).__type,
      'MachineMarkedLostException',
    );
});
