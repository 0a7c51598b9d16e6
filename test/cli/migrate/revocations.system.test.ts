/** A cutover does not restore access that the source has revoked since an earlier run. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { accepting, allow, newAccount, policy, servers, signIn } from './two-accounts.ts';

test('a copy follows its original to another key, or prevents the cutover', async () => {
  const { from, to, migrate, cutOver } = await newAccount('400000000001');
  const createKey = async () => (await from.kms.createKey({})).KeyMetadata?.Arn;
  const [retired, next] = [await createKey(), await createKey()];
  const Bucket = 'moved';
  await from.s3.createBucket({ Bucket, ObjectLockEnabledForBucket: true });
  const put = (Key: string, SSEKMSKeyId?: string) =>
    from.s3.putObject({ Bucket, Key, Body: Key, ServerSideEncryption: 'aws:kms', SSEKMSKeyId });
  const move = (Key: string, BucketKeyEnabled = false) =>
    from.s3.updateObjectEncryption({
      Bucket,
      Key,
      ObjectEncryption: { SSEKMS: { KMSKeyArn: next, BucketKeyEnabled } },
    });
  const hold = ({ s3 }: typeof to, Key: string, Status: 'ON' | 'OFF') =>
    s3.putObjectLegalHold({ Bucket, Key, LegalHold: { Status } });
  const assertSame = async (Key: string) => {
    const [here, there] = [
      await to.s3.headObject({ Bucket, Key }),
      await from.s3.headObject({ Bucket, Key }),
    ];
    assert.deepEqual([here.SSEKMSKeyId, here.BucketKeyEnabled], [there.SSEKMSKeyId, there.BucketKeyEnabled]);
  };
  for (const key of ['rescued', 'abandoned']) await put(key, retired);
  for (const key of ['held-here', 'held-there', 'unchanged']) await put(key);
  await put('bucket-key', next);
  await migrate(0);

  // An ordinary run compares too, because it is about to disable the key that the copy needs.
  await move('rescued');
  await from.kms.disableKey({ KeyId: retired });
  await migrate(0);
  await assertSame('rescued');

  await from.kms.enableKey({ KeyId: retired });
  for (const key of ['held-here', 'held-there']) await move(key);
  await move('bucket-key', true);
  await hold(to, 'held-here', 'ON');
  await hold(from, 'held-there', 'ON');
  const blocked = await cutOver(3);
  assert.deepEqual([blocked.subjects('encryption-differs'), blocked.opened], [['s3://moved/held-here'], []]);
  await hold(to, 'held-here', 'OFF');
  await cutOver(0);
  for (const key of ['held-here', 'held-there', 'bucket-key']) await assertSame(key);

  await move('abandoned');
  const late = await cutOver(3, ['--except', 'kind:kms-key']);
  assert.deepEqual(late.subjects('differs-after-cutover'), ['s3://moved/abandoned']);
  assert.equal((await to.s3.headObject({ Bucket, Key: 'abandoned' })).SSEKMSKeyId, retired);
});

test('a copied identity that is no longer selected is removed or kept, and keeps its restrictions', async () => {
  const { from, to, migrate, cutOver, arn } = await newAccount('400000000002');
  const [GroupName, PolicyArn] = ['guests', arn('policy/limit')];
  const PolicyDocument = policy(allow('kms:*'), allow('s3:*', { Effect: 'Deny' }));
  await from.iam.createPolicy({ PolicyName: 'limit', PolicyDocument });
  await from.iam.createGroup({ GroupName });
  await from.iam.attachGroupPolicy({ GroupName, PolicyArn });
  for (const UserName of ['kept', 'revoked']) {
    await from.iam.createUser({ UserName });
    await from.iam.addUserToGroup({ GroupName, UserName });
    await from.iam.attachUserPolicy({ UserName, PolicyArn: 'arn:aws:iam::aws:policy/AmazonS3FullAccess' });
  }
  const trust = policy({ Effect: 'Allow', Action: 'sts:AssumeRole', Principal: { AWS: arn('root') } });
  await from.iam.createRole({ RoleName: 'deleted', AssumeRolePolicyDocument: trust });
  const Policy = policy(
    allow('kms:*', { Principal: { AWS: ['root', 'user/kept', 'user/revoked'].map(arn) } }),
  );
  const KeyId = (await from.kms.createKey({ Policy })).KeyMetadata?.Arn;
  await from.kms.createAlias({ AliasName: 'alias/guests', TargetKeyId: KeyId });
  await migrate(0);
  const kept = signIn(servers[1], 'kept', (await to.iam.createAccessKey({ UserName: 'kept' })).AccessKey);

  await from.iam.deleteRole({ RoleName: 'deleted' });
  const TargetKeyId = (await from.kms.createKey({})).KeyMetadata?.Arn ?? '';
  await from.kms.updateAlias({ AliasName: 'alias/guests', TargetKeyId });
  const flags = ['--except', 'kind:iam-*', '--except', TargetKeyId];
  const asked = await cutOver(3, flags);
  assert.deepEqual(
    [asked.decisions.map(({ subject }) => subject).sort(), asked.opened],
    [['group/guests', 'policy/limit', 'role/deleted', 'user/kept', 'user/revoked'].map(arn), []],
  );

  // The user accepts every removal but one. The group and its policy still restrict the user that stays.
  const answers = asked.decisions.flatMap(({ subject, id, keepId = '' }) => [
    '--accept',
    subject === arn('user/kept') ? keepId : id,
  ]);
  const inUse = await cutOver(3, [...flags, ...answers]);
  assert.deepEqual(inUse.decisions.map(({ subject }) => subject).sort(), [arn('group/guests'), PolicyArn]);
  const done = await cutOver(0, [...flags, ...accepting(inUse)]);
  assert.deepEqual(done.subjects('no-longer-selected')?.sort(), [
    arn('group/guests'),
    PolicyArn,
    arn('user/kept'),
  ]);
  await assert.rejects(kept.s3.listBuckets({}), /explicit deny/);
  await assert.rejects(to.iam.getUser({ UserName: 'revoked' }), { name: 'NoSuchEntityException' });
  await assert.rejects(to.iam.getRole({ RoleName: 'deleted' }), { name: 'NoSuchEntityException' });
  assert.deepEqual((await to.kms.getKeyPolicy({ KeyId })).Policy?.match(/user\/\w+/g), ['user/kept']);
  assert.deepEqual((await to.kms.listAliases({ KeyId })).Aliases, []);
});

test('an AWS managed policy is copied without a decision, even if it is large or its name is taken', async () => {
  const { from, to, cutOver, arn } = await newAccount('400000000003');
  const GroupName = 'staff';
  await from.iam.createGroup({ GroupName });
  for (const name of ['AdministratorAccess', 'PowerUserAccess', 'job-function/ViewOnlyAccess'])
    await from.iam.attachGroupPolicy({ GroupName, PolicyArn: `arn:aws:iam::aws:policy/${name}` });
  await from.iam.createPolicy({ PolicyName: 'poweruseraccess', PolicyDocument: policy(allow('s3:*')) });
  await cutOver(0);
  const { AttachedPolicies = [] } = await to.iam.listAttachedGroupPolicies({ GroupName });
  assert.deepEqual(AttachedPolicies.map(({ PolicyArn }) => PolicyArn).sort(), [
    arn('policy/from-aws/PowerUserAccess-from-aws'),
    arn('policy/from-aws/ViewOnlyAccess'),
    'arn:aws:iam::aws:policy/AdministratorAccess',
  ]);
});

test('the copy of an AWS managed policy gives no user more access without a decision', async () => {
  const { from, to, migrate, cutOver, arn } = await newAccount('400000000004');
  const PolicyArn = 'arn:aws:iam::aws:policy/AmazonS3FullAccess';
  const deny = (action: string, more = {}) => allow(action, { Effect: 'Deny', ...more });
  const users = {
    bounded: [allow('*')],
    editor: [allow('iam:Create*', { Resource: arn('policy/*') })],
    team: [allow('iam:*', { Resource: arn('policy/team/*') })],
    unrestricted: [allow('iam:*')],
    delegate: [
      allow('iam:*'),
      deny('iam:*PolicyVersion', { Resource: 'arn:*:iam::*:policy/from-aws/*' }),
      deny('iam:Attach*', { Condition: { ArnEquals: { 'iam:PolicyARN': PolicyArn } } }),
    ],
  };
  for (const [UserName, statements] of Object.entries(users)) {
    const PermissionsBoundary = UserName === 'bounded' ? 'arn:aws:iam::aws:policy/IAMFullAccess' : undefined;
    await from.iam.createUser({ UserName, PermissionsBoundary });
    await from.iam.putUserPolicy({ UserName, PolicyName: 'p', PolicyDocument: policy(...statements) });
  }
  await from.iam.attachUserPolicy({ UserName: 'team', PolicyArn });
  const asked = await migrate(1);
  assert.deepEqual(
    asked.decisions.map(({ subject }) => subject).sort(),
    ['user/bounded', 'user/editor'].map(arn),
  );
  await migrate(0, accepting(asked));

  // The copy stays although no identity uses it any more, so the Deny must still cover it.
  await from.iam.detachUserPolicy({ UserName: 'team', PolicyArn });
  await cutOver(0);
  const UserName = 'delegate';
  const { iam } = signIn(servers[1], UserName, (await to.iam.createAccessKey({ UserName })).AccessKey);
  await assert.rejects(
    iam.attachUserPolicy({ UserName, PolicyArn: arn('policy/from-aws/AmazonS3FullAccess') }),
    /explicit deny/,
  );
});
