/** Which policies grant the actions that AWS does not have. The tests share one server, and run in order. */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { after, test } from 'node:test';
import { generateIdentity, identityToRecipient } from 'age-encryption';
import { KEY_ID_TAG, KEY_SOURCE_TAG, sourceHeaders } from '../../src/base/aws/migration.ts';
import { callOperator } from '../../src/cli/client/operator-client.ts';
import { lockholmService } from '../../src/lockholm-api/index.ts';
import { xksService } from '../../src/xks/index.ts';
import { type S3Options, type S3Reply, s3Caller } from '../s3/s3-raw.ts';
import { samplesFor } from '../service-registry/samples.ts';
import { anyCaller, credentialsIn, policyOf, succeeded } from '../support/any-service.ts';
import { startHypervisor } from '../support/attestation.ts';
import { startOidcIssuer } from '../support/oidc-issuer.ts';
import { startServer } from '../support/server.ts';

const provider = await startOidcIssuer();
const issuer = `${provider.url}/honest`;
const server = await startServer({
  args: [`--sign-in=${issuer}`, '--sign-in-client=lockholm', '--console-listen=127.0.0.1:0'],
});
after(async () => {
  await server.stop();
  provider.stop();
});

const IAM = 'arn:aws:iam::000000000000';
const call = anyCaller(server);
const s3 = s3Caller(server);
const must = async (...request: Parameters<typeof call>) => succeeded(await call(...request));
const managed = (name: string) => `arn:aws:iam::aws:policy/${name}`;
const allow = (Action: string | readonly string[], Resource = '*') => ({ Effect: 'Allow', Action, Resource });
const allBut = (NotAction: string, Effect = 'Allow') => ({ Effect, NotAction, Resource: '*' });
/** Returns the action for which a call was refused. */
const refusedAction = ({ status, text }: S3Reply) =>
  status < 300 ? undefined : /not authorized to perform: (\S+)/.exec(text)?.[1];

async function createUser(UserName: string, policy: string | readonly object[], more = {}) {
  await must('iam:CreateUser', { UserName, ...more });
  if (typeof policy === 'string')
    await must('iam:AttachUserPolicy', { UserName, PolicyArn: managed(policy) });
  else await must('iam:PutUserPolicy', { UserName, PolicyName: 'own', PolicyDocument: policyOf(...policy) });
  return { credentials: credentialsIn(await must('iam:CreateAccessKey', { UserName })) };
}

const parts = { call, server, hypervisor: startHypervisor(Date.now()) };
await must('kms:CreateKey');
succeeded(await s3('PUT', '/migrated'));
const Tags = [
  { TagKey: KEY_ID_TAG, TagValue: randomUUID() },
  { TagKey: KEY_SOURCE_TAG, TagValue: 'aws' },
];
const headers = {
  [sourceHeaders.source]: 'aws',
  [sourceHeaders.version]: 'v1',
  [sourceHeaders.date]: '2020-02-03T04:05:06.000Z',
};
const requests = [
  ...(await samplesFor(lockholmService, parts)),
  ...(await samplesFor(xksService, parts)),
  { action: 'lockholm:ChooseKeyId', send: (as: S3Options) => call('kms:CreateKey', { Tags }, as) },
  {
    action: 'lockholm:StateObjectDate',
    send: (as: S3Options) => s3('PUT', '/migrated/a', { ...as, headers }),
  },
  // EndConsoleSession needs no permission, ExplainDenial needs one of STS, and the others those of KMS.
  // ReportHsmMachine accepts no access key.
].filter(
  ({ action }) =>
    ![
      'lockholm:EndConsoleSession',
      'lockholm:ExplainDenial',
      'lockholm:ReportHsmMachine',
      'lockholm:ListKeyInventory',
      'lockholm:DescribeKeyUsability',
    ].includes(action),
);
const ALL = [...new Set(requests.map(({ action }) => action))].sort();

const ADMINISTRATIVE = [
  'lockholm:AcceptRevertedHsms',
  'lockholm:AcknowledgeKeyLoss',
  'lockholm:AddHsmMachine',
  'lockholm:AdoptCiphertext',
  'lockholm:ChooseKeyId',
  'lockholm:CreateRecoveryKey',
  'lockholm:DeclareHsmMachine',
  'lockholm:GetHsmImage',
  'lockholm:MarkHsmLost',
  'lockholm:MarkHsmMachineLost',
  'lockholm:PutAccountJurisdiction',
  'lockholm:PutRootRecipient',
  'lockholm:RemoveHsmMachine',
  'lockholm:RemovePerson',
  'lockholm:RestoreHsm',
  'lockholm:SecureAccount',
  'lockholm:StateObjectDate',
  'xks:CreateProxy',
  'xks:CreateProxyCredential',
  'xks:DeleteExternalKey',
  'xks:DeleteProxy',
  'xks:DeleteProxyCredential',
  'xks:PutExternalKey',
];

async function refusedTo(as: S3Options): Promise<readonly string[]> {
  const refused = new Set<string>();
  for (const { action, send } of requests) if (refusedAction(await send(as))) refused.add(action);
  return [...refused].sort();
}

test('of the common AWS managed policies, only AdministratorAccess grants administrative actions', async () => {
  const expected = {
    PowerUserAccess: ADMINISTRATIVE,
    ReadOnlyAccess: ALL,
    SecurityAudit: ALL,
    'job-function/ViewOnlyAccess': ALL,
    IAMFullAccess: ALL,
    AWSKeyManagementServicePowerUser: ALL,
    AWSCloudHSMFullAccess: ALL,
    AmazonEC2FullAccess: ALL,
    AmazonS3FullAccess: ALL,
    AdministratorAccess: [],
  };
  for (const [policy, refused] of Object.entries(expected))
    assert.deepEqual(await refusedTo(await createUser(policy.replace('/', '-'), policy)), refused, policy);
});

test('NotAction grants no administrative action in a boundary either, and still denies all of them', async () => {
  const PermissionsBoundary = managed('PowerUserAccess');
  const bounded = await createUser('bounded', 'AdministratorAccess', { PermissionsBoundary });
  assert.deepEqual(await refusedTo(bounded), ADMINISTRATIVE);
  assert.deepEqual(await refusedTo(await createUser('denied', [allow('*'), allBut('s3:*', 'Deny')])), ALL);
});

test('PutRootRecipient needs the permission to create an access key for the root user', async () => {
  const input = { Recipient: await identityToRecipient(await generateIdentity()) };
  const put = async (as: S3Options) => call('lockholm:PutRootRecipient', input, as);
  const own = allow('lockholm:PutRootRecipient');
  const forUsers = await createUser('for-users', [own, allow('iam:CreateAccessKey', `${IAM}:user/*`)]);
  assert.equal(refusedAction(await put(forUsers)), 'iam:CreateAccessKey');
  const forRoot = await createUser('for-root', [own, allow('iam:CreateAccessKey', `${IAM}:root`)]);
  succeeded(await put(forRoot));
  const session = { credentials: credentialsIn(await must('sts:GetSessionToken', {}, forRoot)) };
  assert.match((await put(session)).text, /cannot call IAM/);
});

test('who-can lists a takeover by PutRootRecipient only for users who can call it', async () => {
  const { Arn } = JSON.parse(await must('kms:CreateKey')).KeyMetadata;
  const noKeys = { ...allow('kms:*'), Effect: 'Deny' };
  await createUser('developer', [{ ...allBut('iam:*'), NotAction: ['iam:*', 'sts:*'] }, noKeys]);
  const { Access } = await callOperator(server.data, 'ListAccess', { Action: 'kms:Decrypt', Subject: Arn });
  const through = (name: string) =>
    Access.find(({ Principal }) => Principal === `${IAM}:user/${name}`)?.Through;
  assert.equal(through('developer'), undefined);
  assert.deepEqual(through('for-root'), ['lockholm:PutRootRecipient']);
  assert.notDeepEqual(through('for-users'), ['lockholm:PutRootRecipient']);
});

/** Signs in as an administrator of the account. */
async function signIn(sub: string): Promise<S3Options> {
  const host = issuer.replace('http://', '');
  await must('iam:CreateOpenIDConnectProvider', { Url: `https://${host}`, ClientIDList: ['lockholm'] });
  const AssumeRolePolicyDocument = policyOf({
    Effect: 'Allow',
    Action: 'sts:AssumeRoleWithWebIdentity',
    Principal: { Federated: `${IAM}:oidc-provider/${host}` },
    Condition: { StringEquals: { [`${host}:sub`]: sub } },
  });
  await must('iam:CreateRole', { RoleName: sub, AssumeRolePolicyDocument });
  await must('iam:AttachRolePolicy', { RoleName: sub, PolicyArn: managed('AdministratorAccess') });
  const body = new URLSearchParams({
    Action: 'AssumeRoleWithWebIdentity',
    Version: '2011-06-15',
    RoleArn: `${IAM}:role/${sub}`,
    RoleSessionName: sub,
    WebIdentityToken: await provider.token({ sub, email: `${sub}@example.com`, email_verified: true }),
  });
  return {
    credentials: credentialsIn(await (await fetch(server.endpoint, { method: 'POST', body })).text()),
  };
}

test('RemovePerson needs the permission to revoke each credential that it revokes', async () => {
  const ana = await signIn('ana');
  await must('iam:CreateUser', { UserName: 'old-name', Tags: [{ Key: 'env', Value: 'prod' }] }, ana);
  const app = {
    credentials: credentialsIn(await must('iam:CreateAccessKey', { UserName: 'old-name' }, ana)),
  };
  await must('iam:UpdateUser', { UserName: 'old-name', NewUserName: 'app' });
  await must('xks:CreateProxy', { Name: 'of-ana' }, ana);
  const { AccessKeyId } = JSON.parse(await must('xks:CreateProxyCredential', { Name: 'of-ana' }, ana));
  const [{ Id }] = JSON.parse(await must('lockholm:ListPeople')).People;
  const works = async (as: S3Options) => (await call('sts:GetCallerIdentity', {}, as)).status === 200;

  const removal = allow('lockholm:RemovePerson');
  const keys = allow('iam:UpdateAccessKey', `${IAM}:user/*`);
  const proxies = allow('xks:DeleteProxyCredential');
  const deny = { ...keys, Effect: 'Deny' };
  const Condition = { StringEquals: { 'iam:ResourceTag/env': 'prod' } };
  for (const [name, policy, missing] of [
    ['power-user', 'PowerUserAccess', 'lockholm:RemovePerson'],
    ['no-keys', [removal, proxies], 'iam:UpdateAccessKey'],
    ['no-proxies', [removal, keys], 'xks:DeleteProxyCredential'],
    ['not-app', [allow('*'), { ...deny, Resource: `${IAM}:user/app` }], 'iam:UpdateAccessKey'],
    ['not-prod', [allow('*'), { ...deny, Condition }], 'iam:UpdateAccessKey'],
  ] as const) {
    const as = await createUser(name, policy);
    assert.equal(refusedAction(await call('lockholm:RemovePerson', { Id }, as)), missing, name);
    assert.deepEqual([await works(ana), await works(app)], [true, true], name);
  }

  const remover = await createUser('remover', [removal, keys]);
  await must('lockholm:RemovePerson', { Id, Keep: [AccessKeyId] }, remover);
  assert.deepEqual([await works(ana), await works(app)], [false, false]);
  const undo = { Id, Undo: true };
  const reply = await call('lockholm:RemovePerson', undo, await createUser('undoer', [removal]));
  assert.equal(refusedAction(reply), 'iam:UpdateAccessKey');
});
