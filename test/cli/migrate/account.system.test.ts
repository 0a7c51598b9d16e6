/** `lockholm migrate` between two servers. Each test has an account with the same number on both. */
import assert from 'node:assert/strict';
import { createPublicKey, generateKeyPairSync, publicEncrypt } from 'node:crypto';
import { appendFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import type { KMS } from '@aws-sdk/client-kms';
import { waitFor } from '../../support/cloudhsm.ts';
import { accepting, allow, env, folder, newAccount, policy, servers, signIn } from './two-accounts.ts';

test('an application keeps its rights, its objects and its ciphertexts', async () => {
  const { from, to, migrate, cutOver, arn } = await newAccount('100000000001');
  const Bucket = 'papers';
  const UserName = 'app';
  await from.iam.createPolicy({ PolicyName: 'limit', PolicyDocument: policy(allow('s3:*'), allow('kms:*')) });
  await from.iam.createUser({ UserName, PermissionsBoundary: arn('policy/limit') });
  await from.iam.createGroup({ GroupName: 'readers' });
  const PolicyDocument = policy(allow('s3:GetObject'));
  await from.iam.putGroupPolicy({ GroupName: 'readers', PolicyName: 'read', PolicyDocument });
  await from.iam.addUserToGroup({ GroupName: 'readers', UserName });
  const trust = policy({ Effect: 'Allow', Action: 'sts:AssumeRole', Principal: { AWS: arn('user/app') } });
  await from.iam.createRole({ RoleName: 'job', AssumeRolePolicyDocument: trust, MaxSessionDuration: 7200 });

  const Policy = policy(
    allow('kms:*', { Principal: { AWS: arn('root') } }),
    allow('kms:Decrypt', { Principal: { AWS: [arn('user/app'), '999999999999'] } }),
  );
  const KeyId = (await from.kms.createKey({ Policy, Tags: [{ TagKey: 'team', TagValue: 'a' }] })).KeyMetadata
    ?.Arn;
  await from.kms.createAlias({ AliasName: 'alias/papers', TargetKeyId: KeyId });
  await from.kms.createGrant({ KeyId, GranteePrincipal: arn('role/job'), Operations: ['Encrypt'] });
  await from.kms.enableKeyRotation({ KeyId, RotationPeriodInDays: 100 });
  const EncryptionContext = { row: '7' };
  const { CiphertextBlob = new Uint8Array() } = await from.kms.encrypt({
    KeyId,
    Plaintext: Buffer.from('secret'),
    EncryptionContext,
  });
  const onlyForS3 = (await from.kms.createKey({ MultiRegion: true })).KeyMetadata?.Arn;
  const disabled = (await from.kms.createKey({})).KeyMetadata?.Arn;
  await from.kms.scheduleKeyDeletion({ KeyId: disabled });

  await from.s3.createBucket({ Bucket, ObjectLockEnabledForBucket: true });
  const byDefault = { SSEAlgorithm: 'aws:kms', KMSMasterKeyID: KeyId } as const;
  await from.s3.putBucketEncryption({
    Bucket,
    ServerSideEncryptionConfiguration: { Rules: [{ ApplyServerSideEncryptionByDefault: byDefault }] },
  });
  for (const Body of ['old', 'new']) await from.s3.putObject({ Bucket, Key: 'a', Body });
  await from.s3.putObject({
    Bucket,
    Key: 'b',
    Body: 'b',
    ServerSideEncryption: 'aws:kms',
    SSEKMSKeyId: onlyForS3,
  });
  const Rule = { DefaultRetention: { Mode: 'GOVERNANCE', Days: 1 } } as const;
  await from.s3.putObjectLockConfiguration({
    Bucket,
    ObjectLockConfiguration: { ObjectLockEnabled: 'Enabled', Rule },
  });
  await from.s3.putBucketLifecycleConfiguration({
    Bucket,
    LifecycleConfiguration: {
      Rules: [{ ID: 'old', Status: 'Enabled', Filter: {}, Expiration: { Days: 9 } }],
    },
  });
  const deny = { Effect: 'Deny', Principal: '*', Action: 's3:GetObject', Resource: 'arn:aws:s3:::papers/c' };
  await from.s3.putBucketPolicy({ Bucket, Policy: policy(deny) });

  await migrate(0, ['--plan']);
  assert.deepEqual((await to.kms.listKeys({})).Keys, []);

  const blob = Buffer.from(CiphertextBlob).toString('base64');
  const first = await migrate(0, ['--stdin'], JSON.stringify({ CiphertextBlob: blob, EncryptionContext }));
  assert.equal(first.copied.versions, 3);
  assert.deepEqual(first.keysToKeep, [KeyId, onlyForS3, disabled].sort());
  assert.deepEqual(first.subjects('other-account'), [`${KeyId}#policy: arn:aws:iam::999999999999:root`]);

  const app = signIn(servers[1], 'app', (await to.iam.createAccessKey({ UserName })).AccessKey);
  await assert.rejects(app.s3.getObject({ Bucket, Key: 'a' }), { name: 'AccessDenied' });
  await assert.rejects(app.kms.decrypt({ CiphertextBlob, EncryptionContext }), { name: /^AccessDenied/ });
  await assert.rejects(to.s3.getBucketLifecycleConfiguration({ Bucket }), { name: /^NoSuchLifecycle/ });
  const { opened, subjects } = await cutOver(0);
  assert.deepEqual([opened.length, subjects('details-compared')], [4, ['arn:aws:s3:::papers: never']]);
  assert.equal(await (await app.s3.getObject({ Bucket, Key: 'a' })).Body?.transformToString(), 'new');
  await assert.rejects(app.s3.putObject({ Bucket, Key: 'a', Body: '' }), { name: 'AccessDenied' });
  const { Plaintext = [] } = await app.kms.decrypt({ CiphertextBlob, EncryptionContext });
  assert.equal(Buffer.from(Plaintext).toString(), 'secret');

  const settingsOf = async ({ iam, kms, s3 }: typeof from) => [
    (await iam.getUser({ UserName })).User?.PermissionsBoundary,
    await iam
      .getRole({ RoleName: 'job' })
      .then(({ Role }) => [
        Role?.MaxSessionDuration,
        Role?.AssumeRolePolicyDocument,
        Role?.PermissionsBoundary,
      ]),
    (await kms.describeKey({ KeyId: 'alias/papers' })).KeyMetadata?.Arn,
    (await kms.listResourceTags({ KeyId })).Tags,
    (await kms.listGrants({ KeyId })).Grants?.map((each) => [each.GranteePrincipal, each.Operations]),
    (await kms.getKeyRotationStatus({ KeyId })).RotationPeriodInDays,
    (await s3.getBucketEncryption({ Bucket })).ServerSideEncryptionConfiguration,
    (await s3.getObjectLockConfiguration({ Bucket })).ObjectLockConfiguration,
    (await s3.getBucketLifecycleConfiguration({ Bucket })).Rules,
    JSON.parse((await s3.getBucketPolicy({ Bucket })).Policy ?? ''),
    // The default retention came after the objects, and so did not lock this one.
    (await s3.headObject({ Bucket, Key: 'a' })).ObjectLockMode,
  ];
  assert.deepEqual(await settingsOf(to), await settingsOf(from));
  assert.doesNotMatch((await to.kms.getKeyPolicy({ KeyId })).Policy ?? '', /999999999999/);
  assert.equal((await to.kms.describeKey({ KeyId: disabled })).KeyMetadata?.KeyState, 'Disabled');

  await from.s3.putObject({ Bucket, Key: 'late', Body: 'x' });
  await to.s3.deleteObject({ Bucket, Key: 'b' });
  const after = await migrate(3);
  assert.deepEqual([after.copied.versions, after.decisions], [0, []]);
  assert.deepEqual(after.subjects('written-after-cutover'), ['s3://papers/late']);
});

test('identities follow the source until the cutover, and afterwards changes are only reported', async () => {
  const { from, to, migrate, cutOver, arn } = await newAccount('100000000002');
  const read = { PolicyName: 'read', PolicyDocument: policy(allow('s3:GetObject')) };
  for (const UserName of ['revoked', 'left', 'promoted', 'changed-here']) {
    await from.iam.createUser({ UserName });
    await from.iam.putUserPolicy({ UserName, ...read });
  }
  await from.iam.createUser({ UserName: 'deleted-here' });
  const KeyId = (await from.kms.createKey({})).KeyMetadata?.Arn;
  const grant = { KeyId, GranteePrincipal: arn('user/revoked'), Operations: ['Decrypt' as const] };
  const { GrantId } = await from.kms.createGrant(grant);
  const rights = async () => {
    const { UserDetailList = [] } = await to.iam.getAccountAuthorizationDetails({ Filter: ['User'] });
    const users = UserDetailList.filter(({ UserName }) => UserName !== 'administrator').map(
      ({ UserName, UserPolicyList = [] }) =>
        [UserName, ...UserPolicyList.map((each) => each.PolicyName).sort()].join(' '),
    );
    return [...users, (await to.kms.listGrants({ KeyId })).Grants?.length];
  };
  await migrate(0);

  await from.iam.deleteUserPolicy({ UserName: 'left', PolicyName: 'read' });
  await from.iam.deleteUser({ UserName: 'left' });
  await to.iam.createAccessKey({ UserName: 'left' });
  await to.iam.deleteUser({ UserName: 'deleted-here' });
  await to.iam.putUserPolicy({ UserName: 'changed-here', ...read, PolicyName: 'ours' });
  await cutOver(0);
  assert.deepEqual(await rights(), ['changed-here read', 'deleted-here', 'promoted read', 'revoked read', 1]);

  await from.iam.deleteUserPolicy({ UserName: 'revoked', PolicyName: 'read' });
  await from.iam.putUserPolicy({ UserName: 'promoted', ...read, PolicyName: 'more' });
  await from.kms.revokeGrant({ KeyId, GrantId });
  await to.iam.deleteUser({ UserName: 'deleted-here' });
  const reported = await migrate(3);
  assert.equal(reported.decisions.length, 2);
  assert.deepEqual(reported.subjects('not-applied'), [arn('user/promoted')]);
  assert.deepEqual(reported.subjects('removed-here'), [arn('user/deleted-here')]);
  await migrate(0, accepting(reported));
  assert.deepEqual(await rights(), ['changed-here read', 'promoted read', 'revoked read', 1]);
});

test('a bucket whose policy cannot be read stays closed, and a signing key gets no new material', async () => {
  const { from, to, cutOver, arn } = await newAccount('100000000004');
  const Bucket = 'unknown';
  await from.s3.createBucket({ Bucket });
  await from.s3.putObject({ Bucket, Key: 'a', Body: 'a' });
  await from.iam.createUser({ UserName: 'reader' });
  const read = { UserName: 'reader', PolicyName: 'read', PolicyDocument: policy(allow('s3:*')) };
  await from.iam.putUserPolicy(read);
  const Resource = `arn:aws:s3:::${Bucket}`;
  const deny = {
    Effect: 'Deny',
    Action: 's3:GetBucketPolicy',
    Resource,
    Principal: { AWS: arn('user/administrator') },
  };
  await from.s3.putBucketPolicy({ Bucket, Policy: policy(deny) });
  const signing = { KeySpec: 'ECC_NIST_P256', KeyUsage: 'SIGN_VERIFY' } as const;
  const KeyId = (await from.kms.createKey(signing)).KeyMetadata?.Arn;

  const first = await cutOver(3);
  assert.match(first.subjects('unreadable')?.[0] ?? '', /^arn:aws:s3:::unknown#policy/);
  assert.deepEqual(first.subjects('key-cannot-move'), [KeyId]);
  await assert.rejects(to.kms.describeKey({ KeyId }), { name: 'NotFoundException' });
  const reader = signIn(
    servers[1],
    'reader',
    (await to.iam.createAccessKey({ UserName: 'reader' })).AccessKey,
  );
  await assert.rejects(reader.s3.getObject({ Bucket, Key: 'a' }), { name: 'AccessDenied' });

  await from.s3.deleteBucketPolicy({ Bucket });
  await cutOver(0, ['--except', 'kind:kms-key']);
  assert.equal(await (await reader.s3.getObject({ Bucket, Key: 'a' })).Body?.transformToString(), 'a');
});

test('an imported signing key is complete only with its original material', async () => {
  const { from, to, migrate, cutOver } = await newAccount('100000000005');
  const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const request = { KeySpec: 'ECC_NIST_P256', KeyUsage: 'SIGN_VERIFY', Origin: 'EXTERNAL' } as const;
  const KeyId = (await from.kms.createKey(request)).KeyMetadata?.Arn;
  const importInto = async (kms: KMS) => {
    const { ImportToken, PublicKey = [] } = await kms.getParametersForImport({
      KeyId,
      WrappingAlgorithm: 'RSAES_OAEP_SHA_256',
      WrappingKeySpec: 'RSA_2048',
    });
    const key = createPublicKey({ key: Buffer.from(PublicKey), format: 'der', type: 'spki' });
    const material = privateKey.export({ format: 'der', type: 'pkcs8' });
    await kms.importKeyMaterial({
      KeyId,
      ImportToken,
      EncryptedKeyMaterial: publicEncrypt({ key, oaepHash: 'sha256' }, material),
      ExpirationModel: 'KEY_MATERIAL_DOES_NOT_EXPIRE',
    });
  };
  await importInto(from.kms);

  assert.deepEqual((await migrate(3)).subjects('key-needs-material'), [KeyId]);
  await importInto(to.kms);
  await cutOver(0);
  assert.deepEqual(
    await to.kms.getKeyPolicy({ KeyId }).then(({ Policy = '' }) => JSON.parse(Policy).Id),
    'key-default-1',
  );
});

test('a login that is no longer valid gives one line', async () => {
  const { from, migrate } = await newAccount('100000000006');
  const AccessKeyId = (await from.iam.listAccessKeys({})).AccessKeyMetadata?.[0]?.AccessKeyId;
  await from.iam.deleteAccessKey({ AccessKeyId });
  assert.match((await migrate(1)).stderr, /^lockholm: [^\n]*from-100000000006[^\n]*\n$/);
});

test("a role's session is renewed, and a setting that changes at the source during the cutover stops it", async () => {
  const { from, to, migrate, arn } = await newAccount('100000000007');
  const RoleName = 'administrators';
  const trust = policy({ Effect: 'Allow', Action: 'sts:AssumeRole', Principal: { AWS: arn('root') } });
  for (const { iam } of [from, to]) {
    await iam.createRole({ RoleName, AssumeRolePolicyDocument: trust });
    await iam.attachRolePolicy({ RoleName, PolicyArn: 'arn:aws:iam::aws:policy/AdministratorAccess' });
    const provider = { Url: 'https://login.example.com', ClientIDList: ['lockholm'] };
    await iam.createOpenIDConnectProvider(provider);
  }
  await to.iam.createUser({ UserName: 'local' });
  const file = join(folder, 'session');
  const openSession = async (RoleSessionName: string) => {
    const { Credentials } = await to.sts.assumeRole({ RoleArn: arn(`role/${RoleName}`), RoleSessionName });
    writeFileSync(file, JSON.stringify({ ...Credentials, Version: 1, Expiration: new Date() }));
    return signIn(servers[1], RoleSessionName, Credentials);
  };
  const person = await openSession('first');
  appendFileSync(
    env.AWS_CONFIG_FILE,
    `[profile person]\nendpoint_url = ${servers[1].endpoint}\nregion = us-east-1\ncredential_process = cat ${file}\n`,
  );
  const KeyId = (await from.kms.createKey({})).KeyMetadata?.Arn;
  const buckets = ['blocked-there', 'plain'];
  for (const Bucket of buckets) {
    await from.s3.createBucket({ Bucket });
    await from.s3.putObject({
      Bucket,
      Key: 'a',
      Body: 'a',
      ServerSideEncryption: 'aws:kms',
      SSEKMSKeyId: KeyId,
    });
  }
  await from.s3.deletePublicAccessBlock({ Bucket: 'blocked-there' });
  // The command reads its standard input after the objects, and before the policies.
  const meanwhile = async () => {
    for (const Bucket of buckets)
      await waitFor('the copy', () => person.s3.headObject({ Bucket, Key: 'a' }).catch(() => false));
    await assert.rejects(to.s3.getObject({ Bucket: 'plain', Key: 'a' }), { name: 'AccessDenied' });
    const PublicAccessBlockConfiguration = { BlockPublicPolicy: true };
    await from.s3.putPublicAccessBlock({ Bucket: 'blocked-there', PublicAccessBlockConfiguration });
    await openSession('second');
    const Condition = { StringLike: { 'aws:userid': '*:first' } };
    const PolicyDocument = policy(allow('*', { Effect: 'Deny', Condition }));
    await to.iam.putRolePolicy({ RoleName, PolicyName: 'revoked', PolicyDocument });
    return '';
  };
  const changes = meanwhile();
  const [result] = await Promise.all([
    migrate(3, ['--cutover', '--profile', 'person', '--stdin'], changes),
    changes,
  ]);

  assert.deepEqual(result.decisions, []);
  assert.deepEqual(result.subjects('only-here'), [arn('user/local')]);
  assert.deepEqual(result.subjects('changed-meanwhile'), ['arn:aws:s3:::blocked-there#block']);
  for (const Bucket of buckets)
    await assert.rejects(to.s3.getObject({ Bucket, Key: 'a' }), { name: 'AccessDenied' });
});

test('a later cutover opens nothing to a user who lacks a new Deny, and no replica unasked', async () => {
  const { from, to, cutOver, arn } = await newAccount('100000000008');
  const UserName = 'reader';
  await from.iam.createUser({ UserName });
  await from.iam.putUserPolicy({ UserName, PolicyName: 'read', PolicyDocument: policy(allow('s3:*')) });
  const KeyId = (await from.kms.createKey({ MultiRegion: true })).KeyMetadata?.Arn;
  await cutOver(0);
  const reader = signIn(servers[1], 'limited', (await to.iam.createAccessKey({ UserName })).AccessKey);

  const object = { Bucket: 'salaries', Key: 'a' };
  const PolicyDocument = policy(allow('s3:*', { Effect: 'Deny', Resource: 'arn:aws:s3:::salaries/*' }));
  await from.iam.putUserPolicy({ UserName, PolicyName: 'limit', PolicyDocument });
  await from.s3.createBucket({ Bucket: object.Bucket });
  await from.s3.putObject({ ...object, Body: 'a' });
  const replica = (await from.kms.replicateKey({ KeyId, ReplicaRegion: 'eu-west-1' })).ReplicaKeyMetadata
    ?.Arn;
  const flags = ['--region', 'eu-west-1'];
  const undecided = await cutOver(3, flags);
  await assert.rejects(reader.s3.getObject(object), { name: 'AccessDenied' });
  assert.deepEqual(
    undecided.decisions.map(({ subject }) => subject),
    [arn('user/reader'), replica],
  );

  await to.iam.putUserPolicy({ UserName, PolicyName: 'limit', PolicyDocument });
  await cutOver(0, [...flags, ...accepting(undecided)]);
  await assert.rejects(reader.s3.getObject(object), { name: 'AccessDenied' });
  await to.s3.headObject(object);
});

test('an unmanageable key stops the plan, and a revoked grant counts where grants are hidden', async () => {
  const { from, to, migrate, cutOver, arn } = await newAccount('100000000009');
  const Policy = policy(
    allow('kms:*', { Principal: { AWS: arn('root') } }),
    allow('kms:Decrypt', { Principal: { AWS: '999999999999' } }),
  );
  const KeyId = (await from.kms.createKey({ Policy })).KeyMetadata?.Arn;
  const { GrantId } = await from.kms.createGrant({
    KeyId,
    GranteePrincipal: arn('root'),
    Operations: ['Decrypt'],
  });
  await from.iam.createUser({ UserName: 'keeper' });
  const reads = {
    ...allow(''),
    Action: ['kms:Describe*', 'kms:Get*', 'kms:List*'],
    Principal: { AWS: arn('root') },
  };
  const { KeyMetadata: orphan } = await from.kms.createKey({
    Policy: policy(reads, allow('kms:*', { Principal: { AWS: arn('user/keeper') } })),
    BypassPolicyLockoutSafetyCheck: true,
  });
  await from.s3.createBucket({ Bucket: 'stays' });
  await from.s3.putObject({
    Bucket: 'stays',
    Key: 'a',
    Body: 'a',
    ServerSideEncryption: 'aws:kms',
    SSEKMSKeyId: KeyId,
  });
  const flags = ['--except', arn('user/keeper'), '--except', 'kind:s3-bucket'];
  const stopped = await migrate(1, flags);
  assert.deepEqual(
    stopped.decisions.map(({ subject }) => subject),
    [`${orphan?.Arn}#policy`],
  );
  const { keysToKeep, subjects } = await cutOver(0, [...flags, ...accepting(stopped)]);
  for (const cause of ['blocks-adoption', 'blocks-buckets']) assert.deepEqual(subjects(cause), [orphan?.Arn]);
  assert.deepEqual(keysToKeep, [KeyId, orphan?.Arn].sort());

  await from.kms.revokeGrant({ KeyId, GrantId });
  const hidden = allow('kms:ListGrants', { Effect: 'Deny', Principal: '*' });
  await to.kms.putKeyPolicy({ KeyId, Policy: policy(...JSON.parse(Policy).Statement, hidden) });
  assert.equal((await migrate(3, flags)).subjects('unreadable-here')?.length, 1);
});

test('a run that fails midway warns that the copy is incomplete', async () => {
  const { migrate } = await newAccount('909090909090');
  assert.match((await migrate(1, ['--version-ids', '/dev/full'])).stderr, /left behind.*Do not switch/s);
});
