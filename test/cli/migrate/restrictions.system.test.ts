/** `lockholm migrate` never drops a restriction. What it cannot translate stays closed. */
import assert from 'node:assert/strict';
import { copyFileSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { accepting, allow, folder, newAccount, policy, servers, signIn } from './two-accounts.ts';

const deny = (Action: string, more = {}) => allow(Action, { Effect: 'Deny', ...more });
const outsideVpc = { Condition: { StringNotEquals: { 'aws:SourceVpce': 'vpce-1' } } };
const denied = { name: /^AccessDenied/ };

test('what has an untranslatable Deny stays closed until the user supplies its policy', async () => {
  const { from, to, migrate, cutOver, arn } = await newAccount('100000000011');
  const object = { Bucket: 'inside', Key: 'a' };
  const everybody = { Principal: '*', Resource: 'arn:aws:s3:::inside/*' };
  await from.s3.createBucket({ Bucket: 'inside' });
  await from.s3.deletePublicAccessBlock({ Bucket: 'inside' });
  await from.s3.putObject({ ...object, Body: 'a' });
  const administrator = { ArnNotEquals: { 'aws:PrincipalArn': arn('user/administrator') } };
  const Condition = { ...outsideVpc.Condition, ...administrator };
  await from.s3.putBucketPolicy({
    Bucket: 'inside',
    Policy: policy(allow('s3:GetObject', everybody), deny('s3:GetObject', { ...everybody, Condition })),
  });

  const limited = policy(allow('*'), deny('s3:PutObject', outsideVpc));
  await from.iam.createPolicy({ PolicyName: 'limited', PolicyDocument: limited });
  await from.iam.createGroup({ GroupName: 'staff' });
  await from.iam.putGroupPolicy({ GroupName: 'staff', PolicyName: 'limited', PolicyDocument: limited });
  const names = ['bounded', 'member', 'app', 'other'];
  const ids = [(await from.sts.getCallerIdentity()).UserId];
  for (const UserName of names) {
    const PermissionsBoundary = UserName === 'bounded' ? arn('policy/limited') : undefined;
    const { User } = await from.iam.createUser({ UserName, PermissionsBoundary });
    if (UserName === 'app') ids.push(User?.UserId);
    const PolicyDocument = policy(allow('*'), allow('s3:*', outsideVpc));
    await from.iam.putUserPolicy({ UserName, PolicyName: 'all', PolicyDocument });
  }
  await from.iam.addUserToGroup({ GroupName: 'staff', UserName: 'member' });
  const assume = { Action: 'sts:AssumeRole', Principal: { AWS: arn('root') } };
  await from.iam.createRole({
    RoleName: 'inside',
    AssumeRolePolicyDocument: policy(
      { Effect: 'Allow', ...assume },
      { Effect: 'Deny', ...assume, ...outsideVpc },
    ),
  });
  const lambda = { Effect: 'Allow', ...assume, Principal: { Service: 'lambda.amazonaws.com' } };
  await from.iam.createRole({ RoleName: 'function', AssumeRolePolicyDocument: policy(lambda) });
  const Policy = policy(
    allow('kms:*', { Principal: { AWS: arn('root') } }),
    deny('kms:*', { Principal: '*', Condition: { StringNotLike: { 'aws:userId': ids } } }),
  );
  const KeyId = (await from.kms.createKey({ Policy })).KeyMetadata?.Arn;
  const Constraints = { EncryptionContextEquals: {} };
  await from.kms.createGrant({
    KeyId,
    GranteePrincipal: arn('user/app'),
    Operations: ['Encrypt'],
    Constraints,
  });

  const first = await cutOver(3);
  assert.deepEqual([first.decisions, first.copied.versions], [[], 1]);
  assert.equal(first.subjects('needs-policy')?.length, 5);
  assert.equal(first.subjects('allow-left-out')?.length, names.length);
  assert.deepEqual(first.subjects('service-role'), [arn('role/function')]);
  const signInAs = async (UserName: string) =>
    signIn(servers[1], UserName, (await to.iam.createAccessKey({ UserName })).AccessKey);
  const [bounded, member] = [await signInAs('bounded'), await signInAs('member')];
  const [app, other] = [await signInAs('app'), await signInAs('other')];
  const readAnonymously = async () => (await fetch(`${servers[1].endpoint}/inside/a`)).status;
  const encryption = { KeyId, Plaintext: Buffer.from('a') };
  const session = { RoleArn: arn('role/inside'), RoleSessionName: 'test' };
  assert.equal(await readAnonymously(), 403);
  for (const user of [bounded, member]) await assert.rejects(user.s3.listBuckets({}), denied);
  await assert.rejects(app.s3.getObject(object), denied);
  await assert.rejects(app.kms.encrypt(encryption), denied);
  await assert.rejects(app.sts.assumeRole(session), denied);

  // A proposal is never applied, and one that still has a placeholder is rejected.
  const policies = join(folder, 'migrate-policies');
  const flags = ['--policies', policies];
  const proposals = readdirSync(policies).map((name) => join(policies, name));
  const suppliedPath = (path: string) => path.replace('.proposed', '');
  for (const path of proposals) copyFileSync(path, suppliedPath(path));
  assert.match((await migrate(2, flags)).stderr, /REPLACE_ME/);

  const edit = (range: string, change = (text: string) => text) => {
    for (const path of proposals) {
      const text = readFileSync(path, 'utf8').replace(/REPLACE_ME[^"]*/, range);
      writeFileSync(suppliedPath(path), change(text));
    }
  };
  edit('127.0.0.0/8', (text) => (text.includes('kms:*') ? text.replace('user/administrator', 'root') : text));
  const lockedOut = await cutOver(3, flags);
  assert.deepEqual(lockedOut.decisions, []);
  assert.match(lockedOut.subjects('not-written')?.join() ?? '', /^arn:aws:kms:/);
  await assert.rejects(app.kms.encrypt(encryption), denied);
  for (const user of [bounded, member]) await user.s3.listBuckets({});

  edit('127.0.0.0/8');
  await cutOver(0, flags);
  assert.equal(await readAnonymously(), 200);
  await app.sts.assumeRole(session);
  await app.kms.encrypt(encryption);
  await assert.rejects(other.kms.encrypt(encryption), denied);
  assert.deepEqual((await to.kms.listGrants({ KeyId })).Grants?.[0]?.Constraints, Constraints);
  await assert.rejects(to.s3.getPublicAccessBlock({ Bucket: 'inside' }), { name: /^NoSuchPublic/ });
});

test('a Deny that is added after a bucket has opened is reported', async () => {
  const { from, to, migrate, cutOver } = await newAccount('100000000012');
  const Bucket = 'opened';
  await from.s3.createBucket({ Bucket });
  await cutOver(0);
  const statement = deny('s3:GetObject', {
    Principal: '*',
    Resource: 'arn:aws:s3:::opened/*',
    ...outsideVpc,
  });
  await from.s3.putBucketPolicy({ Bucket, Policy: policy(statement) });

  const undecided = await migrate(3);
  assert.equal(undecided.subjects('needs-policy-in-use')?.length, 1);
  await assert.rejects(to.s3.getBucketPolicy({ Bucket }), { name: 'NoSuchBucketPolicy' });
});

test("a name that is taken needs a decision, and does not stand in without the source's Denies", async () => {
  const { from, to, migrate, arn } = await newAccount('100000000013');
  const Bucket = 'taken';
  for (const { iam, s3 } of [from, to]) {
    await iam.createUser({ UserName: 'taken' });
    await iam.createGroup({ GroupName: 'staff' });
    await s3.createBucket({ Bucket });
  }
  await from.iam.putUserPolicy({ UserName: 'taken', PolicyName: 'all', PolicyDocument: policy(allow('*')) });
  const limit = { GroupName: 'staff', PolicyName: 'limit', PolicyDocument: policy(deny('kms:Decrypt')) };
  await from.iam.putGroupPolicy(limit);
  await from.iam.createUser({ UserName: 'member' });
  await from.iam.addUserToGroup({ GroupName: 'staff', UserName: 'member' });
  const trust = { Effect: 'Allow', Action: 'sts:AssumeRole', Principal: { AWS: arn('root') } };
  await from.iam.createRole({ RoleName: 'job', AssumeRolePolicyDocument: policy(trust) });
  const readTrust = async () =>
    (await to.iam.getRole({ RoleName: 'job' })).Role?.AssumeRolePolicyDocument ?? '';
  await from.s3.putObject({ Bucket, Key: 'a', Body: 'a' });
  const Policy = policy(deny('s3:DeleteObject', { Principal: '*', Resource: 'arn:aws:s3:::taken/*' }));
  await from.s3.putBucketPolicy({ Bucket, Policy });

  const stopped = await migrate(1);
  assert.equal(stopped.decisions.length, 3);
  const accepted = await migrate(3, accepting(stopped));
  assert.deepEqual(accepted.subjects('lacks-restriction')?.sort(), [
    arn('group/staff'),
    'arn:aws:s3:::taken',
  ]);
  assert.equal(accepted.copied.versions, 0);
  await assert.rejects(to.iam.getUser({ UserName: 'member' }), { name: 'NoSuchEntityException' });
  // The missing Deny could be one that keeps the group's members from assuming the role.
  assert.doesNotMatch(await readTrust(), /Allow/);

  await to.iam.putGroupPolicy(limit);
  const hidden = { UserName: 'administrator', PolicyName: 'hidden' };
  await from.iam.putUserPolicy({ ...hidden, PolicyDocument: policy(deny('s3:GetBucketPolicy')) });
  assert.equal((await migrate(3, ['--except', 'kind:iam-*'])).copied.versions, 0);
  await from.iam.deleteUserPolicy(hidden);

  await to.s3.putBucketPolicy({ Bucket, Policy });
  assert.equal((await migrate(0)).copied.versions, 1);
  assert.deepEqual((await to.iam.listUserPolicies({ UserName: 'taken' })).PolicyNames, []);
  assert.match(await readTrust(), /Allow/);
});
