/**
 * Every place from which the server reads a policy, with the requests to which that policy applies. Each
 * user, group and role has several policies of each kind, so that most of them are not the first.
 */
import type { S3Options, S3Reply } from '../../../s3/s3-raw.ts';
import { policyOf, succeeded } from '../../../support/any-service.ts';
import {
  ALLOW_ALL,
  BOTH_ACCOUNTS,
  call,
  createKey,
  createPolicy,
  createRole,
  createUser,
  exchange,
  IAM,
  otherRoot,
  providerArn,
  run,
  s3,
  signedBy,
  TRUST,
} from './site.ts';

interface Source {
  readonly name: string;
  /** The action of the requests. */
  readonly action: string;
  /** Replaces the policy by one that allows the requests, and then has these statements. */
  store(statements: readonly object[]): Promise<unknown>;
  /** The requests, by a description of their caller. */
  readonly requests: Readonly<Record<string, () => Promise<S3Reply>>>;
}
type Requests = Source['requests'];

const ORDINALS = ['first', 'second', 'third'];
const listKeys = (caller: S3Options) => call('kms:ListKeys', {}, caller);
const listingKeys = (callers: Readonly<Record<string, S3Options>>): Requests =>
  Object.fromEntries(Object.entries(callers).map(([name, caller]) => [name, () => listKeys(caller)]));

const identitySource = (
  name: string,
  requests: Requests,
  put: (document: string) => Promise<unknown>,
): Source => ({
  name,
  action: 'kms:ListKeys',
  requests,
  store: (statements) => put(policyOf(ALLOW_ALL, ...statements.map((each) => ({ ...each, Resource: '*' })))),
});

/** The Deny is in a new default version, and not in the first. */
const managedSource = (name: string, PolicyArn: string, requests: Requests): Source =>
  identitySource(name, requests, (PolicyDocument) =>
    run('iam:CreatePolicyVersion', { PolicyArn, PolicyDocument, SetAsDefault: true }),
  );

/** Gives a user, group or role two inline policies, an AWS managed policy and two customer managed ones. */
async function addPolicies(kind: 'User' | 'Group' | 'Role', holder: string, requests: Requests) {
  const named = { [`${kind}Name`]: holder };
  const attach = (PolicyArn: string) => run(`iam:Attach${kind}Policy`, { ...named, PolicyArn });
  await attach('arn:aws:iam::aws:policy/AdministratorAccess');
  const found: Source[] = [];
  for (const PolicyName of ORDINALS.slice(0, 2)) {
    const put = (PolicyDocument: string) =>
      run(`iam:Put${kind}Policy`, { ...named, PolicyName, PolicyDocument });
    await put(policyOf(ALLOW_ALL));
    const arn = await createPolicy(`${holder}-${PolicyName}`);
    await attach(arn);
    found.push(
      identitySource(`the ${PolicyName} inline policy of the ${holder}`, requests, put),
      managedSource(`the ${PolicyName} attached policy of the ${holder}`, arn, requests),
    );
  }
  return found;
}

const [userBoundary, roleBoundary] = [
  await createPolicy('user-boundary'),
  await createPolicy('role-boundary'),
];
const user = await createUser('user', { PermissionsBoundary: userBoundary });
const role = await createRole('role', { PermissionsBoundary: roleBoundary });
const assumed = { RoleArn: role.arn, RoleSessionName: 'session' };
const unlimited = { Policy: policyOf(ALLOW_ALL) };

async function userSources(): Promise<Source[]> {
  const requests = listingKeys({
    'an access key': user.key,
    'a session': signedBy(await run('sts:GetSessionToken', {}, user.key)),
    'a federated user': signedBy(
      await run('sts:GetFederationToken', { Name: 'name', ...unlimited }, user.key),
    ),
  });
  const found = [managedSource('the boundary of the user', userBoundary, requests)];
  found.push(...(await addPolicies('User', 'user', requests)));
  for (const GroupName of ORDINALS.map((ordinal) => `${ordinal}-group`)) {
    await run('iam:CreateGroup', { GroupName });
    await run('iam:AddUserToGroup', { GroupName, UserName: 'user' });
    found.push(...(await addPolicies('Group', GroupName, requests)));
  }
  return found;
}

async function roleSources(): Promise<Source[]> {
  const requests = listingKeys({
    'a session': signedBy(await run('sts:AssumeRole', assumed, user.key)),
    'a session with a policy': signedBy(await run('sts:AssumeRole', { ...assumed, ...unlimited }, user.key)),
    'a web identity': signedBy(succeeded(await exchange(role.arn))),
  });
  return [
    managedSource('the boundary of the role', roleBoundary, requests),
    ...(await addPolicies('Role', 'role', requests)),
  ];
}

/** Each request creates its session, because a session's inline policy cannot be replaced. */
async function sessionSources(): Promise<Source[]> {
  const arns = [await createPolicy('session-first'), await createPolicy('session-second')];
  const limits = { ...unlimited, PolicyArns: arns.map((arn) => ({ arn })) };
  const form = Object.fromEntries(arns.map((arn, index) => [`PolicyArns.member.${index + 1}.arn`, arn]));
  const inSession = (create: () => Promise<S3Reply>) => async () =>
    listKeys(signedBy(succeeded(await create())));
  const federate = (caller: S3Options) => call('sts:GetFederationToken', { Name: 'name', ...limits }, caller);
  const requests = {
    'a session of a role': inSession(() => call('sts:AssumeRole', { ...assumed, ...limits }, user.key)),
    'a web identity': inSession(() => exchange(role.arn, {}, { Policy: limits.Policy, ...form })),
    "a user's federated user": inSession(() => federate(user.key)),
    "a root user's federated user": inSession(() => federate({})),
  };
  return [
    identitySource('an inline session policy', requests, async (Policy) => Object.assign(limits, { Policy })),
    ...arns.map((arn, index) =>
      managedSource(`the ${ORDINALS[index]} managed session policy`, arn, requests),
    ),
  ];
}

/** The policy of a CloudHSM backup needs an HSM. test/cloudhsm/sharing.system.test.ts tests its Deny. */
async function resourceSources(): Promise<Source[]> {
  const foreign = (await createUser('foreign', {}, otherRoot)).key;
  const grantee = (await createUser('grantee')).key;
  await run('iam:DeleteUserPolicy', { UserName: 'grantee', PolicyName: 'main' });
  const KeyId = await createKey();
  await run('kms:CreateGrant', {
    KeyId,
    GranteePrincipal: `${IAM}:user/grantee`,
    Operations: ['GenerateDataKey'],
  });
  const generate = (caller: S3Options) => () =>
    call('kms:GenerateDataKey', { KeyId, NumberOfBytes: 1 }, caller);
  const underKey = {
    'x-amz-server-side-encryption': 'aws:kms',
    'x-amz-server-side-encryption-aws-kms-key-id': KeyId,
  };
  for (const path of ['/source', '/source/object', '/destination']) succeeded(await s3('PUT', path));
  const get = (caller: S3Options) => () => s3('GET', '/source/object', caller);
  const { arn: RoleArn } = await createRole('trusted');
  const assume = (caller: S3Options) => () => call('sts:AssumeRole', { ...assumed, RoleArn }, caller);
  const policyFor = (Resource: string, Action: string, statements: readonly object[]) =>
    policyOf(
      { Effect: 'Allow', Principal: BOTH_ACCOUNTS, Action, Resource },
      ...statements.map((each) => ({ ...each, Principal: '*', Resource })),
    );
  const putTrust = (Principal: object) => (statements: readonly object[]) =>
    run('iam:UpdateAssumeRolePolicy', {
      RoleName: 'trusted',
      PolicyDocument: policyOf(...TRUST, ...statements.map((each) => ({ ...each, Principal }))),
    });
  return [
    {
      name: 'a key policy',
      action: 'kms:GenerateDataKey',
      store: (statements) => run('kms:PutKeyPolicy', { KeyId, Policy: policyFor('*', 'kms:*', statements) }),
      requests: {
        'the root user': generate({}),
        'a user': generate(user.key),
        'a grantee': generate(grantee),
        'another account': generate(foreign),
        S3: () => s3('PUT', '/destination/object', { ...user.key, headers: underKey }),
      },
    },
    {
      name: 'a bucket policy',
      action: 's3:GetObject',
      store: async (statements) =>
        succeeded(
          await s3('PUT', '/source?policy', { body: policyFor('arn:aws:s3:::source/*', 's3:*', statements) }),
        ),
      requests: {
        'the root user': get({}),
        'a user': get(user.key),
        'another account': get(foreign),
        'a copy': () =>
          s3('PUT', '/destination/copy', { ...user.key, headers: { 'x-amz-copy-source': 'source/object' } }),
      },
    },
    {
      name: 'a trust policy for accounts',
      action: 'sts:AssumeRole',
      store: putTrust(BOTH_ACCOUNTS),
      requests: { 'a user': assume(user.key), 'another account': assume(foreign) },
    },
    {
      name: 'a trust policy for an issuer',
      action: 'sts:AssumeRoleWithWebIdentity',
      store: putTrust({ Federated: providerArn }),
      requests: { 'a token': () => exchange(RoleArn) },
    },
  ];
}

export const sources: readonly Source[] = [
  ...(await userSources()),
  ...(await roleSources()),
  ...(await sessionSources()),
  ...(await resourceSources()),
];
