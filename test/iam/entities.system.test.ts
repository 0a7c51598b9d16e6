/** IAM's rules for entities and their policies: quotas, conflicts, repeated calls, lists and simulations. */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { callUnchecked } from '../../src/cli/client/operator-client.ts';
import { anyCaller, credentialsIn, element, policyOf } from '../support/any-service.ts';
import { startServer } from '../support/server.ts';
import { ALLOW, ARN, callsOf, numbered, roleNamed, TRUST, tagsNamed } from './calls.ts';

const server = await startServer();
after(() => server.stop());
const send = anyCaller(server);
const { call, read, refuses } = callsOf(send, 'iam');

const AWS_POLICY = 'arn:aws:iam::aws:policy/AdministratorAccess';
const PolicyDocument = policyOf(ALLOW);
const policyOfSize = (size: number) => policyOf({ ...ALLOW, Sid: 'a'.repeat(size) });
const createPolicy = async (PolicyName: string, more = {}) =>
  element(await call('CreatePolicy', { PolicyName, PolicyDocument, ...more }), 'Arn');

/** Creates an entity, and returns the member that names it in other calls. */
async function create(kind: string, name: string, more = {}) {
  const named = { [`${kind}Name`]: name };
  await call(`Create${kind}`, { ...(kind === 'Role' ? roleNamed(name) : named), ...more });
  return named;
}

for (const [kind, limit] of Object.entries({ User: 2048, Group: 5120, Role: 10_240 })) {
  test(`an attachment to a ${kind.toLowerCase()} counts once, and prevents both deletions`, async () => {
    const named = await create(kind, 'attached');
    const policy = { PolicyArn: await createPolicy(`attached${kind}`) };
    const both = { ...named, ...policy };
    await refuses('NoSuchEntity', `Detach${kind}Policy`, both);
    await call(`Attach${kind}Policy`, both);
    await call(`Attach${kind}Policy`, both);
    assert.deepEqual(await read('AttachmentCount', 'GetPolicy', policy), ['1']);
    assert.deepEqual(await read('PolicyArn', `ListAttached${kind}Policies`, named), [policy.PolicyArn]);
    await refuses('DeleteConflict', `Delete${kind}`, named);
    await refuses('DeleteConflict', 'DeletePolicy', policy);
    await call(`Detach${kind}Policy`, both);
    await call(`Delete${kind}`, named);
    await call('DeletePolicy', policy);
  });

  test(`the inline policies of a ${kind.toLowerCase()} share a quota, and prevent its deletion`, async () => {
    const named = await create(kind, 'inline');
    const first = { ...named, PolicyName: 'first' };
    const second = (PolicyDocument: string) => ({ ...named, PolicyName: 'second', PolicyDocument });
    const put = `Put${kind}Policy`;
    await refuses('NoSuchEntity', `Get${kind}Policy`, first);
    await refuses('NoSuchEntity', `Delete${kind}Policy`, first);
    await call(put, { ...first, PolicyDocument: policyOfSize(limit / 2) });
    await refuses('LimitExceeded', put, second(policyOfSize(limit / 2)));
    await refuses('MalformedPolicyDocument', put, second('{}'));
    await refuses('DeleteConflict', `Delete${kind}`, named);
    await call(`Delete${kind}Policy`, first);
    await call(`Delete${kind}`, named);
  });
}

test('the white space of inline policies is limited too', async () => {
  const padded = { ...(await create('User', 'padded')), PolicyDocument: PolicyDocument.padEnd(100_000) };
  for (const PolicyName of ['a', 'b']) await call('PutUserPolicy', { ...padded, PolicyName });
  await refuses('LimitExceeded', 'PutUserPolicy', { ...padded, PolicyName: 'c' }, /white space/);
});

for (const kind of ['User', 'Role'])
  test(`the boundary of a ${kind.toLowerCase()} counts once, until it is replaced`, async () => {
    const PolicyArn = await createPolicy(`boundary${kind}`);
    const named = await create(kind, 'bounded', { PermissionsBoundary: AWS_POLICY });
    const put = (PermissionsBoundary: string) =>
      call(`Put${kind}PermissionsBoundary`, { ...named, PermissionsBoundary });
    await put(PolicyArn);
    await put(PolicyArn);
    assert.deepEqual(await read('PermissionsBoundaryUsageCount', 'GetPolicy', { PolicyArn }), ['1']);
    await refuses('DeleteConflict', 'DeletePolicy', { PolicyArn });
    await put(AWS_POLICY);
    await call('DeletePolicy', { PolicyArn });
    assert.deepEqual(await read('PermissionsBoundaryUsageCount', 'GetPolicy', { PolicyArn: AWS_POLICY }), [
      '1',
    ]);
    await call(`Delete${kind}PermissionsBoundary`, named);
    await refuses('NoSuchEntity', `Delete${kind}PermissionsBoundary`, named);
  });

test('a membership counts once, and prevents the deletion of the user and the group', async () => {
  const [user, group] = [await create('User', 'member'), await create('Group', 'team')];
  const both = { ...user, ...group };
  for (const operation of ['RemoveUserFromGroup', 'AddUserToGroup', 'AddUserToGroup'])
    await call(operation, both);
  assert.deepEqual(await read('GroupName', 'ListGroupsForUser', user), ['team']);
  assert.deepEqual(await read('UserName', 'GetGroup', group), ['member']);
  await refuses('DeleteConflict', 'DeleteUser', user);
  await refuses('DeleteConflict', 'DeleteGroup', group);
  await call('RemoveUserFromGroup', both);
  await call('DeleteUser', user);
  await call('DeleteGroup', group);
  await refuses('NoSuchEntity', 'UpdateGroup', { ...group, NewGroupName: 'other' });
});

test('a user has at most 10 groups, 20 attached policies, 50 tags and two access keys', async () => {
  const user = await create('User', 'full');
  const quotas: [string, number, (name: string) => object][] = [
    ['AddUserToGroup', 10, (name) => create('Group', name)],
    ['AttachUserPolicy', 20, async (name) => ({ PolicyArn: await createPolicy(name) })],
    ['TagUser', 2, (name) => ({ Tags: tagsNamed(...numbered(name, 25)) })],
    ['CreateAccessKey', 2, () => ({})],
  ];
  for (const [operation, calls, inputFor] of quotas) {
    for (const name of numbered('full', calls)) await call(operation, { ...user, ...(await inputFor(name)) });
    await refuses('LimitExceeded', operation, { ...user, ...(await inputFor('extra')) });
  }
});

test('an access key is changed only through its own user, and prevents its deletion', async () => {
  const user = await create('User', 'keyed');
  const credentials = credentialsIn(await call('CreateAccessKey', user));
  const key = { AccessKeyId: credentials.accessKeyId };
  await refuses('NoSuchEntity', 'DeleteAccessKey', key);
  await refuses('InvalidInput', 'UpdateAccessKey', { ...user, ...key, Status: 'Expired' });
  await refuses('DeleteConflict', 'DeleteUser', user);
  await call('PutUserPolicy', {
    ...user,
    PolicyName: 'p',
    PolicyDocument: policyOf({ ...ALLOW, Action: '*' }),
  });
  assert.deepEqual(await callsOf(send, 'iam', { credentials }).read('UserName', 'GetUser'), ['keyed']);
  await call('DeleteAccessKey', { ...user, ...key });
  await refuses('NoSuchEntity', 'GetAccessKeyLastUsed', key);
  const [AccessKeyId] = await read('AccessKeyId', 'ListAccessKeys');
  assert.deepEqual(await read('UserName', 'GetAccessKeyLastUsed', { AccessKeyId }), ['root']);
  await refuses('NoSuchEntity', 'GetLoginProfile');
  await refuses('NoSuchEntity', 'GetAccountPasswordPolicy');
});

test('an instance profile has one role, which prevents both deletions', async () => {
  const [role, profile] = [await create('Role', 'machine'), await create('InstanceProfile', 'machine')];
  const both = { ...role, ...profile };
  await refuses('NoSuchEntity', 'RemoveRoleFromInstanceProfile', both);
  await call('AddRoleToInstanceProfile', both);
  await refuses('LimitExceeded', 'AddRoleToInstanceProfile', both);
  assert.deepEqual(await read('InstanceProfileName', 'ListInstanceProfilesForRole', role), ['machine']);
  const roles = { Filter: ['Role'] };
  assert.deepEqual(await read('InstanceProfileName', 'GetAccountAuthorizationDetails', roles), ['machine']);
  await refuses('DeleteConflict', 'DeleteRole', role);
  await refuses('DeleteConflict', 'DeleteInstanceProfile', profile);
  await call('RemoveRoleFromInstanceProfile', both);
  await call('DeleteRole', role);
  await call('DeleteInstanceProfile', profile);
});

test('a role can be in 100 instance profiles', async () => {
  const role = await create('Role', 'shared');
  const profiles = await Array.fromAsync({ length: 101 }, (_, i) => create('InstanceProfile', `shared-${i}`));
  for (const profile of profiles.slice(1)) await call('AddRoleToInstanceProfile', { ...role, ...profile });
  await refuses('LimitExceeded', 'AddRoleToInstanceProfile', { ...role, ...profiles[0] });
});

test('listings of several kinds have the same entities in pages of one as in one page', async () => {
  const PolicyArn = await createPolicy('Paged');
  for (const kind of ['Group', 'Role', 'User'])
    for (const name of ['paged-b', 'Paged-C', 'paged-a']) {
      const named = await create(kind, name);
      for (const each of [PolicyArn, AWS_POLICY])
        await call(`Attach${kind}Policy`, { ...named, PolicyArn: each });
    }
  const idsIn = (text: string): readonly string[] => text.match(/(?<=Id>)A[A-Z0-9]{16,}/g) ?? [];
  const listings = {
    GetAccountAuthorizationDetails: {},
    ListEntitiesForPolicy: { PolicyArn },
    ListPolicies: {},
  };
  for (const [operation, input] of Object.entries(listings)) {
    const paged: string[] = [];
    let Marker: string | undefined;
    do {
      const page = await call(operation, { ...input, MaxItems: 1, Marker });
      paged.push(...idsIn(page));
      Marker = element(page, 'Marker') || undefined;
    } while (Marker !== undefined);
    assert.ok(paged.length >= 9, operation);
    assert.deepEqual(paged.sort(), idsIn(await call(operation, { ...input, MaxItems: 1000 })).toSorted());
  }
});

test('a managed policy has up to five valid versions, and keeps its default one', async () => {
  const PolicyArn = await createPolicy('versioned');
  const version = (VersionId: string) => ({ PolicyArn, VersionId });
  for (const [code, PolicyDocument] of [
    ['LimitExceeded', policyOfSize(6144)],
    ['MalformedPolicyDocument', '{}'],
  ] as const) {
    await refuses(code, 'CreatePolicy', { PolicyName: 'invalid', PolicyDocument });
    await refuses(code, 'CreatePolicyVersion', { PolicyArn, PolicyDocument });
  }
  for (const SetAsDefault of [false, true, false, false])
    await call('CreatePolicyVersion', { PolicyArn, PolicyDocument, SetAsDefault });
  await refuses('LimitExceeded', 'CreatePolicyVersion', { PolicyArn, PolicyDocument });
  await refuses('DeleteConflict', 'DeletePolicy', { PolicyArn });
  await refuses('DeleteConflict', 'DeletePolicyVersion', version('v3'));
  await call('SetDefaultPolicyVersion', version('v2'));
  await call('DeletePolicyVersion', version('v3'));
  await refuses('NoSuchEntity', 'GetPolicyVersion', version('v3'));
  assert.deepEqual(await read('IsDefaultVersion', 'GetPolicyVersion', version('v2')), ['true']);
  assert.deepEqual(await read('VersionId', 'ListPolicyVersions', { PolicyArn }), ['v5', 'v4', 'v2', 'v1']);
});

test('a policy of AWS has one version and no tags, and cannot be changed', async () => {
  const PolicyArn = AWS_POLICY;
  assert.deepEqual(await read('VersionId', 'ListPolicyVersions', { PolicyArn }), ['v1']);
  assert.match(await call('GetPolicyVersion', { PolicyArn, VersionId: 'v1' }), /<Document>/);
  assert.deepEqual(await read('Key', 'ListPolicyTags', { PolicyArn }), []);
  await refuses('NoSuchEntity', 'GetPolicyVersion', { PolicyArn, VersionId: 'v2' });
  await refuses('NoSuchEntity', 'GetPolicy', { PolicyArn: `${PolicyArn}2` });
  await refuses('AccessDenied', 'DeletePolicy', { PolicyArn });
});

test('lists of policies and of their users are filtered by the kind of use', async () => {
  const Path = '/listed/';
  const PolicyArn = await createPolicy('granting', { Path });
  const PermissionsBoundary = await createPolicy('limiting', { Path });
  await createPolicy('unused', { Path });
  await call('AttachUserPolicy', { ...(await create('User', 'listed', { PermissionsBoundary })), PolicyArn });
  for (const [filter, names] of [
    [{}, ['granting', 'limiting', 'unused']],
    [{ Scope: 'AWS' }, []],
    [{ Scope: 'Local', OnlyAttached: true }, ['granting']],
    [{ PolicyUsageFilter: 'PermissionsPolicy' }, ['granting']],
    [{ PolicyUsageFilter: 'PermissionsBoundary' }, ['limiting']],
  ])
    assert.deepEqual(await read('PolicyName', 'ListPolicies', { PathPrefix: Path, ...filter }), names);
  for (const [filter, names] of [
    [{ PolicyArn, EntityFilter: 'User' }, ['listed']],
    [{ PolicyArn, EntityFilter: 'Role' }, []],
    [{ PolicyArn, PolicyUsageFilter: 'PermissionsBoundary' }, []],
    [{ PolicyArn: PermissionsBoundary }, ['listed']],
    [{ PolicyArn: PermissionsBoundary, PolicyUsageFilter: 'PermissionsPolicy' }, []],
  ])
    assert.deepEqual(await read('UserName', 'ListEntitiesForPolicy', filter), names);
  await refuses('InvalidInput', 'ListPolicies', { Marker: '!' });
});

test('a role needs a valid trust policy and a path that is not reserved', async () => {
  const role = await create('Role', 'trusting');
  const github = { Federated: `${ARN}:oidc-provider/token.actions.githubusercontent.com` };
  for (const [code, ...changes] of [
    ['LimitExceeded', { Sid: 'a'.repeat(4096) }],
    ['MalformedPolicyDocument', { Sid: 'same' }, { Sid: 'same' }],
    ['MalformedPolicyDocument', { Action: 'kms:Decrypt' }],
    ['MalformedPolicyDocument', { Action: [] }],
    ['MalformedPolicyDocument', { Principal: github }],
  ] as const) {
    const PolicyDocument = policyOf(...changes.map((change) => ({ ...TRUST, ...change })));
    await refuses(code, 'UpdateAssumeRolePolicy', { ...role, PolicyDocument });
  }
  for (const Path of ['/aws-service-role/a/', '/AWS-reserved/'])
    await refuses('InvalidInput', 'CreateRole', { ...roleNamed('reserved'), Path });
});

test('a service-linked role is created, changed and deleted only by the calls for it', async () => {
  const AWSServiceName = 'autoscaling.amazonaws.com';
  const [RoleName] = await read('RoleName', 'CreateServiceLinkedRole', { AWSServiceName });
  for (const input of [
    { AWSServiceName },
    { AWSServiceName: 'example.com' },
    { AWSServiceName: 'ecs.amazonaws.com', CustomSuffix: 'a' },
    { AWSServiceName, CustomSuffix: 'a'.repeat(64) },
  ])
    await refuses('InvalidInput', 'CreateServiceLinkedRole', input);
  await call('UpdateRole', { RoleName, Description: 'Scales.' });
  await refuses('UnmodifiableEntity', 'UpdateRole', { RoleName, MaxSessionDuration: 7200 });
  await refuses('UnmodifiableEntity', 'DeleteRole', { RoleName });
  await refuses('NoSuchEntity', 'DeleteServiceLinkedRole', await create('Role', 'ordinary'));
  const [task] = await read('DeletionTaskId', 'DeleteServiceLinkedRole', { RoleName });
  await refuses('NoSuchEntity', 'GetServiceLinkedRoleDeletionStatus', { DeletionTaskId: `${task}x` });
  await refuses('InvalidInput', 'GetServiceLinkedRoleDeletionStatus', { DeletionTaskId: 'task' });
});

test('an identity provider has an HTTPS URL and at most 100 client ids', async () => {
  for (const Url of ['http://a.example', 'https://a.example?b', 'https://['])
    await refuses('ValidationError', 'CreateOpenIDConnectProvider', { Url });
  const withClients = (count: number) => ({ Url: 'https://a.example', ClientIDList: numbered('c', count) });
  await refuses('LimitExceeded', 'CreateOpenIDConnectProvider', withClients(101));
  await call('CreateOpenIDConnectProvider', withClients(100));
  const provider = { OpenIDConnectProviderArn: `${ARN}:oidc-provider/a.example` };
  await call('AddClientIDToOpenIDConnectProvider', { ...provider, ClientID: 'c0' });
  await refuses('LimitExceeded', 'AddClientIDToOpenIDConnectProvider', { ...provider, ClientID: 'extra' });
  const foreign = { OpenIDConnectProviderArn: 'arn:aws:iam::111122223333:oidc-provider/a.example' };
  await refuses('NoSuchEntity', 'GetOpenIDConnectProvider', foreign);
  await refuses('InvalidInput', 'DeleteOpenIDConnectProvider', foreign);
  await call('DeleteOpenIDConnectProvider', provider);
  await call('DeleteOpenIDConnectProvider', provider);
  await refuses('NoSuchEntity', 'GetOpenIDConnectProvider', provider);
});

test('an account has one alias, which another account can take only after it is released', async () => {
  type Created = { AccessKey: { AccessKeyId: string; SecretAccessKey: string } };
  const { AccessKey } = await callUnchecked<Created>(server.data, 'CreateAccount', {});
  const credentials = { accessKeyId: AccessKey.AccessKeyId, secretAccessKey: AccessKey.SecretAccessKey };
  const other = callsOf(send, 'iam', { credentials });
  for (const AccountAlias of ['first', 'second', 'second'])
    await call('CreateAccountAlias', { AccountAlias });
  await other.call('CreateAccountAlias', { AccountAlias: 'first' });
  await other.refuses('EntityAlreadyExists', 'CreateAccountAlias', { AccountAlias: 'second' });
  await other.refuses('NoSuchEntity', 'DeleteAccountAlias', { AccountAlias: 'second' });
  assert.deepEqual(await read('member', 'ListAccountAliases'), ['second']);
  await call('DeleteAccountAlias', { AccountAlias: 'second' });
  assert.deepEqual(await read('member', 'ListAccountAliases'), []);
});

test("a simulation applies a user's groups and boundary, and the policies in the request", async () => {
  const user = await create('User', 'simulated', { PermissionsBoundary: await createPolicy('decrypting') });
  const group = await create('Group', 'simulated');
  await call('AttachGroupPolicy', { ...group, PolicyArn: AWS_POLICY });
  await call('AddUserToGroup', { ...user, ...group });
  const asked = { PolicySourceArn: `${ARN}:user/simulated`, ActionNames: ['kms:Decrypt', 'kms:Sign'] };
  const denial = { ...ALLOW, Effect: 'Deny' };
  const signing = [policyOf({ ...ALLOW, Action: 'kms:Sign' })];
  for (const [more, decisions] of [
    [{}, ['allowed', 'implicitDeny']],
    [{ PolicySourceArn: `${ARN}:group/simulated` }, ['allowed', 'allowed']],
    [{ PermissionsBoundaryPolicyInputList: signing }, ['implicitDeny', 'allowed']],
    [{ PolicyInputList: [policyOf(denial)] }, ['explicitDeny', 'implicitDeny']],
    [{ ResourcePolicy: policyOf({ ...denial, Principal: '*' }) }, ['explicitDeny', 'implicitDeny']],
    [{ Marker: 'MA' }, ['implicitDeny']],
  ])
    assert.deepEqual(await read('EvalDecision', 'SimulatePrincipalPolicy', { ...asked, ...more }), decisions);
  for (const [code, more] of [
    ['NoSuchEntity', { PolicySourceArn: `${ARN}:user/elsewhere/simulated` }],
    ['InvalidInput', { PolicySourceArn: `${ARN}:policy/decrypting` }],
    ['InvalidInput', { CallerArn: 'simulated' }],
    ['InvalidInput', { ActionNames: ['kms:*'] }],
    ['InvalidInput', { Marker: 'YQ' }],
  ] as const)
    await refuses(code, 'SimulatePrincipalPolicy', { ...asked, ...more });
});

test('a simulation names each context key that it lacks once', async () => {
  const conditional = { ...ALLOW, Condition: { StringEquals: { 'aws:SourceVpc': 'vpc-1' } } };
  const asked = { PolicyInputList: [policyOf(conditional, conditional)], ActionNames: ['kms:Decrypt'] };
  assert.match(await call('SimulateCustomPolicy', asked), /Values><member>aws:SourceVpc<\/member><\/Missing/);
  const ContextEntries = [{ ContextKeyName: 'aws:SourceVpc', ContextKeyValues: ['vpc-1'] }];
  assert.deepEqual(await read('EvalDecision', 'SimulateCustomPolicy', { ...asked, ContextEntries }), [
    'allowed',
  ]);
});

test("each change to a role's policies applies to the next request of its session", async () => {
  const user = await create('User', 'application');
  await call('AttachUserPolicy', { ...user, PolicyArn: AWS_POLICY });
  const { accessKeyId, secretAccessKey } = credentialsIn(await call('CreateAccessKey', user));
  const role = await create('Role', 'application');
  const RoleArn = `${ARN}:role/application`;
  const sts = callsOf(send, 'sts', { credentials: { accessKeyId, secretAccessKey } });
  const credentials = credentialsIn(await sts.call('AssumeRole', { RoleArn, RoleSessionName: 'run' }));
  const session = callsOf(send, 'iam', { credentials });

  const documentOf = (Effect: string, Resource: string) => ({
    PolicyDocument: policyOf({ Effect, Action: 'iam:GetRole', Resource }),
  });
  const forOthers = documentOf('Allow', `${ARN}:role/other*`);
  const PolicyArn = await createPolicy('application', documentOf('Allow', RoleArn));
  const PermissionsBoundary = await createPolicy('for-others', forOthers);
  const inline = { ...role, PolicyName: 'inline' };
  for (const [change, input, isAllowed] of [
    ['AttachRolePolicy', { ...role, PolicyArn }, true],
    ['CreatePolicyVersion', { PolicyArn, ...forOthers, SetAsDefault: true }, false],
    ['SetDefaultPolicyVersion', { PolicyArn, VersionId: 'v1' }, true],
    ['PutRolePolicy', { ...inline, ...documentOf('Deny', `${ARN}:role/app*`) }, false],
    ['DeleteRolePolicy', inline, true],
    ['PutRolePermissionsBoundary', { ...role, PermissionsBoundary }, false],
    ['DeleteRolePermissionsBoundary', role, true],
    ['DetachRolePolicy', { ...role, PolicyArn }, false],
  ] as const) {
    await call(change, input);
    // The second request finds the session and its policies in the caches.
    for (let request = 0; request < 2; request++)
      await (isAllowed ? session.call('GetRole', role) : session.refuses('AccessDenied', 'GetRole', role));
  }
});
