/** What AWS accepts and refuses in policies, and the form in which it returns them. */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { decideCase } from '../../../src/platform/auth/decision-case.ts';
import { isDifferentPolicy } from '../../../src/platform/service/init/compare.ts';
import { parsePolicy } from '../../../src/policy/document.ts';
import { s3Caller } from '../../s3/s3-raw.ts';
import { anyCaller, credentialsIn, element, policyOf, succeeded } from '../../support/any-service.ts';
import { startServer } from '../../support/server.ts';

const server = await startServer();
after(() => server.stop());
const call = anyCaller(server);
const s3 = s3Caller(server);
const ACCOUNT = '000000000000';
const IAM = `arn:aws:iam::${ACCOUNT}`;
const ALL = { Effect: 'Allow', Action: '*', Resource: '*' };
const TRUST = { Effect: 'Allow', Action: '*', Principal: { AWS: ACCOUNT } };
const RoleName = 'app';
const UserName = 'app';

succeeded(await s3('PUT', '/limits'));
succeeded(await call('iam:CreateUser', { UserName }));
succeeded(await call('iam:CreateRole', { RoleName, AssumeRolePolicyDocument: policyOf(TRUST) }));
const { KeyId } = JSON.parse(succeeded(await call('kms:CreateKey'))).KeyMetadata;
const credentials = credentialsIn(succeeded(await call('iam:CreateAccessKey', { UserName })));

const putInline = (more: object) =>
  call('iam:PutUserPolicy', { UserName, PolicyName: 'p', PolicyDocument: policyOf({ ...ALL, ...more }) });
const trust = {
  put: (more: object) =>
    call('iam:UpdateAssumeRolePolicy', { RoleName, PolicyDocument: policyOf({ ...TRUST, ...more }) }),
  get: async () =>
    decodeURIComponent(element((await call('iam:GetRole', { RoleName })).text, 'AssumeRolePolicyDocument')),
};
const key = {
  put: (more: object) =>
    call('kms:PutKeyPolicy', {
      KeyId,
      Policy: policyOf({ ...ALL, ...TRUST, ...more }, { ...ALL, ...TRUST }),
    }),
  get: async () => JSON.parse((await call('kms:GetKeyPolicy', { KeyId })).text).Policy,
};
const bucket = {
  put: (more: object) => s3('PUT', '/limits?policy', { body: policyOf({ ...ALL, ...TRUST, ...more }) }),
  get: async () => (await s3('GET', '/limits?policy')).text,
};

test('a Sid must be alphanumeric in IAM and STS, but not in KMS and S3', async () => {
  const named = { Sid: 's3_read' };
  const Policy = policyOf({ ...ALL, ...named });
  for (const { text } of [
    await putInline(named),
    await trust.put(named),
    await call('iam:CreatePolicy', { PolicyName: 'p', PolicyDocument: Policy }),
    await call('sts:GetFederationToken', { Name: 'app', Policy }),
  ])
    assert.match(text, /MalformedPolicyDocument.*must be alpha-numeric/);
  succeeded(await key.put(named));
  succeeded(await bucket.put(named));
});

test('empty lists of principals, actions and resources are refused', async () => {
  for (const { put } of [trust, key, bucket])
    for (const empty of [{}, { AWS: [] }, { AWS: ACCOUNT, Service: [] }])
      for (const more of [
        { Principal: empty },
        { Effect: 'Deny', Principal: undefined, NotPrincipal: empty },
      ])
        assert.match((await put(more)).text, /MalformedPolicy.*nvalid principal/);
  for (const { put } of [trust, bucket]) assert.match((await put({ Action: [] })).text, /field Action/);
  assert.match((await bucket.put({ Resource: [] })).text, /field Resource/);
});

test('the evaluator, which also reads the policies of AWS accounts, does not apply these rules', () => {
  assert.equal(parsePolicy(policyOf({ ...ALL, Sid: 's3_read' }), 'identity').statements.length, 1);
  for (const kind of ['key', 'resource'] as const)
    assert.equal(parsePolicy(policyOf({ ...ALL, Principal: { AWS: [] } }), kind).statements.length, 1);
});

test('the root of an account is a valid resource', async () => {
  succeeded(await putInline({ Resource: 'arn:aws:iam::*:root' }));
  assert.equal((await putInline({ Resource: 'arn:aws:iam::*:roots' })).code, 'MalformedPolicyDocument');
});

test('resource policies are returned normalised, and init files see no difference', async () => {
  const sent = {
    Principal: { AWS: [ACCOUNT] },
    Action: ['*'],
    Condition: { Bool: { 'aws:SecureTransport': [true] }, StringEquals: { 'aws:userid': [ACCOUNT, 'b'] } },
  };
  const shown = {
    Principal: { AWS: `${IAM}:root` },
    Action: '*',
    Condition: { ...sent.Condition, Bool: { 'aws:SecureTransport': 'true' } },
  };
  for (const { put, get } of [trust, key, bucket]) {
    succeeded(await put(sent));
    const [{ Principal, Action, Condition }] = JSON.parse(await get()).Statement;
    assert.deepEqual({ Principal, Action, Condition }, shown);
  }
  assert.equal(isDifferentPolicy(JSON.parse(policyOf(sent)), policyOf(shown)), false);
});

test('policy decide agrees with the server where policies do not decide', async () => {
  const PolicyArn = 'arn:aws:iam::aws:policy/AdministratorAccess';
  const alias = `arn:aws:kms:us-east-1:${ACCOUNT}:alias/aws/s3`;
  const aliasInput = { AliasName: 'alias/aws/s3', TargetKeyId: KeyId };
  const linked = succeeded(
    await call('iam:CreateServiceLinkedRole', { AWSServiceName: 'rds.amazonaws.com' }),
  );
  for (const [Effect, action, resource, input, isAllowed] of [
    ['Deny', 'sts:GetCallerIdentity', '*', {}, true],
    ['Deny', 'sts:GetSessionToken', '*', {}, true],
    ['Allow', 'iam:GetPolicy', PolicyArn, { PolicyArn }, true],
    ['Allow', 'iam:ListPolicyTags', PolicyArn, { PolicyArn }, true],
    ['Allow', 'iam:DeletePolicy', PolicyArn, { PolicyArn }, false],
    ['Allow', 'iam:UntagPolicy', PolicyArn, { PolicyArn, TagKeys: ['a'] }, false],
    ['Allow', 'iam:DeleteRole', element(linked, 'Arn'), { RoleName: element(linked, 'RoleName') }, false],
    ['Allow', 'kms:ListKeys', '*', {}, true],
    ['Allow', 'kms:CreateAlias', alias.replace('aws/', ''), { ...aliasInput, AliasName: 'alias/s3' }, true],
    ['Allow', 'kms:UpdateAlias', alias, aliasInput, false],
    ['Allow', 'kms:DeleteAlias', alias, aliasInput, false],
  ] as const) {
    succeeded(await putInline({ Effect }));
    const { status } = await call(action, input, { credentials });
    const { decision } = decideCase({
      request: { principal: `${IAM}:user/app`, action, resource },
      policies: { identity: [{ Statement: { ...ALL, Effect } }] },
    });
    assert.deepEqual([action, status === 200, decision === 'allowed'], [action, isAllowed, isAllowed]);
  }
});

test('policy decide agrees with the server on what roots, sessions and federated users cannot call', async () => {
  const Policy = policyOf(ALL);
  const RoleArn = `${IAM}:role/app`;
  const assume = { RoleArn, RoleSessionName: 'app' };
  succeeded(await putInline({}));
  succeeded(await trust.put({}));
  succeeded(await call('iam:PutRolePolicy', { RoleName, PolicyName: 'p', PolicyDocument: Policy }));
  for (const session of [
    succeeded(await call('sts:AssumeRole', assume, { credentials })),
    succeeded(await call('sts:GetFederationToken', { Name: 'app', Policy }, { credentials })),
    undefined,
  ])
    for (const [action, resource, input] of [
      ['sts:GetCallerIdentity', '*', {}],
      ['sts:GetSessionToken', '*', {}],
      ['sts:GetFederationToken', '*', { Name: 'app' }],
      ['sts:AssumeRole', RoleArn, assume],
      ['iam:ListUsers', '*', {}],
      ['s3:ListAllMyBuckets', '*', undefined],
    ] as const) {
      const options = session === undefined ? {} : { credentials: credentialsIn(session) };
      const principal = session === undefined ? `${IAM}:root` : element(session, 'Arn');
      const { status } = await (input ? call(action, input, options) : s3('GET', '/', options));
      const { decision } = decideCase({
        request: { principal, action, resource },
        policies: {
          identity: [{ Statement: ALL }],
          session: [{ Statement: ALL }],
          ...(resource === RoleArn && { resource: { Statement: TRUST } }),
        },
      });
      assert.equal(decision === 'allowed', status === 200, `${principal} ${action}`);
    }
});

test('a returned policy can be put again, even if it needs escapes', async () => {
  const Condition = { StringNotEquals: { 'aws:PrincipalTag/city': 'CITY' } };
  for (const [{ get }, action, member, input, statement] of [
    [key, 'kms:PutKeyPolicy', 'Policy', { KeyId }, { ...ALL, ...TRUST }],
    [trust, 'iam:UpdateAssumeRolePolicy', 'PolicyDocument', { RoleName }, TRUST],
  ] as const) {
    const put = async (text: string) => succeeded(await call(action, { ...input, [member]: text }));
    await put(policyOf({ ...statement, Condition }).replace('CITY', '\\u6771\\u4eac'));
    await put(await get());
    assert.match(JSON.stringify(JSON.parse(await get())), /東京/);
  }
});
