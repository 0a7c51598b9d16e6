/**
 * What Terraform and scanners need: service-linked roles, the tags of S3 Control, and the credential report.
 */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { type S3Options, s3Caller, send } from '../../s3/s3-raw.ts';
import { anyCaller, credentialsIn, element, policyOf, succeeded } from '../../support/any-service.ts';
import { lockholm } from '../../support/command-line.ts';
import { startServer } from '../../support/server.ts';

// Subjects: src/iam/ src/kms/ src/s3/
// Subjects: src/cloudtrail/ src/ebs/

const server = await startServer();
after(() => server.stop());
const call = anyCaller(server);
const s3 = s3Caller(server);
const iam = async (name: string, input = {}) => succeeded(await call(`iam:${name}`, input));
const refusal = async (name: string, input: object) => (await call(`iam:${name}`, input)).code;
const ACCOUNT = '000000000000';
const TRUST = policyOf({ Effect: 'Allow', Action: 'sts:AssumeRole', Principal: { AWS: ACCOUNT } });

test('a service-linked role is named after its service, and its deletion has a status', async () => {
  for (const [service, CustomSuffix, RoleName] of [
    ['autoscaling', 'blue', 'AWSServiceRoleForAutoScaling_blue'],
    ['acm', undefined, 'AWSServiceRoleForCertificateManager'],
    ['access-analyzer', undefined, 'AWSServiceRoleForAccessAnalyzer'],
  ]) {
    const input = { AWSServiceName: `${service}.amazonaws.com`, CustomSuffix };
    const arn = element(await iam('CreateServiceLinkedRole', input), 'Arn');
    assert.equal(arn, `arn:aws:iam::${ACCOUNT}:role/aws-service-role/${service}.amazonaws.com/${RoleName}`);
    assert.equal(await refusal('CreateServiceLinkedRole', input), 'InvalidInput');
    const id = element(await iam('DeleteServiceLinkedRole', { RoleName }), 'DeletionTaskId');
    assert.match(await iam('GetServiceLinkedRoleDeletionStatus', { DeletionTaskId: id }), /SUCCEEDED/);
    assert.equal(
      await refusal('GetServiceLinkedRoleDeletionStatus', { DeletionTaskId: `${id}0` }),
      'NoSuchEntity',
    );
    assert.equal(await refusal('GetRole', { RoleName }), 'NoSuchEntity');
  }
  assert.equal(
    await refusal('CreateServiceLinkedRole', { AWSServiceName: 'RDS.amazonaws.com' }),
    'InvalidInput',
  );
});

test('a service-linked role cannot be taken over', async () => {
  await iam('CreateServiceLinkedRole', { AWSServiceName: 'rds.amazonaws.com' });
  const RoleName = 'awsserviceroleforrds';
  const PolicyArn = 'arn:aws:iam::aws:policy/AdministratorAccess';
  for (const [name, input] of Object.entries({
    UpdateAssumeRolePolicy: { PolicyDocument: TRUST },
    AttachRolePolicy: { PolicyArn },
    PutRolePermissionsBoundary: { PermissionsBoundary: PolicyArn },
    AddRoleToInstanceProfile: { InstanceProfileName: 'any' },
    UpdateRole: { MaxSessionDuration: 7200 },
    DeleteRole: {},
  }))
    assert.equal(await refusal(name, { RoleName, ...input }), 'UnmodifiableEntity', name);
  await iam('UpdateRole', { RoleName, Description: 'databases' });
});

test('most services refuse a suffix for their role', async () => {
  const input = { AWSServiceName: 'ses.amazonaws.com', CustomSuffix: 'blue' };
  assert.equal(await refusal('CreateServiceLinkedRole', input), 'InvalidInput');
});

test('an ordinary role cannot have a path that AWS reserves', async () => {
  for (const Path of ['/aws-service-role/a/', '/aws-reserved/sso.amazonaws.com/', '/AWS-Reserved/']) {
    const role = { RoleName: 'fake', Path, AssumeRolePolicyDocument: TRUST };
    assert.equal(await refusal('CreateRole', role), 'InvalidInput');
  }
});

test('DeleteServiceLinkedRole does not delete an ordinary role', async () => {
  await iam('CreateRole', { RoleName: 'plain', AssumeRolePolicyDocument: TRUST });
  assert.equal(await refusal('DeleteServiceLinkedRole', { RoleName: 'plain' }), 'NoSuchEntity');
});

test('the credential report shows the access keys of the root and of users', async () => {
  const UserName = 'doe,jane';
  await iam('CreateUser', { UserName });
  const AccessKeyId = credentialsIn(await iam('CreateAccessKey', { UserName })).accessKeyId;
  await iam('UpdateAccessKey', { UserName, AccessKeyId, Status: 'Inactive' });
  assert.match(await iam('GenerateCredentialReport'), /COMPLETE/);
  const report = atob(element(await iam('GetCredentialReport'), 'Content'));
  const [header = '', root = '', ...users] = report
    .replaceAll(/[\d-]{10}T[\d:]{8}\+00:00/g, 'TIME')
    .split('\n');
  const ofRoot = new Map(header.split(',').map((name, i) => [name, root.split(',')[i]]));
  assert.equal(ofRoot.size, 22);
  assert.deepEqual(
    ['user', 'access_key_1_active', 'access_key_2_active'].map((name) => ofRoot.get(name)),
    ['<root_account>', 'true', 'false'],
  );
  assert.equal(
    users.at(-1),
    `"doe,jane","arn:aws:iam::${ACCOUNT}:user/doe,jane",TIME,false,N/A,N/A,N/A,false,` +
      'false,TIME,N/A,N/A,N/A,false,N/A,N/A,N/A,N/A,false,N/A,false,N/A',
  );
  assert.match(await iam('GetAccountSummary'), /AccountAccessKeysPresent<\/key><value>1</);
});

const TAGS = '/v20180820/tags/arn%3Aaws%3As3%3A%3A%3A';
const headers = { 'x-amz-account-id': ACCOUNT };
const control = (method: string, target: string, options: S3Options = {}) =>
  s3(method, TAGS + target, { headers, ...options });
const tags = (...keys: string[]) =>
  keys.map((key) => `<Tag><Key>${key}</Key><Value>v</Value></Tag>`).join('');

test('S3 Control lists no batch jobs and no multi-Region access points', async () => {
  assert.match(succeeded(await s3('GET', '/v20180820/jobs?maxResults=5', { headers })), /<Jobs/);
  assert.match(succeeded(await s3('GET', '/v20180820/mrap/instances', { headers })), /<AccessPoints/);
});

test('S3 Control adds, lists and removes the tags of a bucket', async () => {
  const tag = (...keys: string[]) =>
    control('POST', 'tagged', {
      body: `<TagResourceRequest><Tags>${tags(...keys)}</Tags></TagResourceRequest>`,
    });
  assert.match((await tag('a')).text, /<ErrorResponse><Error><Code>NoSuchBucket</);
  succeeded(await s3('PUT', '/tagged'));
  assert.equal(element(succeeded(await control('GET', 'tagged')), 'Tags'), '');
  (await Promise.all([tag('a', 'b c'), tag('d')])).forEach(succeeded);
  // aws4 signs only the first value of a repeated parameter. Terraform's test sends several.
  for (const key of ['a', 'b%20c']) succeeded(await control('DELETE', `tagged?tagKeys=${key}`));
  assert.equal(element((await control('GET', 'tagged')).text, 'Tags'), tags('d'));
  assert.equal(element((await s3('GET', '/tagged?tagging')).text, 'TagSet'), tags('d'));
  assert.equal((await tag('aws:a')).code, 'InvalidTag');
  assert.equal((await control('GET', 'tagged%2Fobject')).code, 'InvalidRequest');
});

test('S3 Control refuses anonymous callers and other accounts, even for a public bucket', async () => {
  succeeded(await s3('PUT', '/open'));
  succeeded(await s3('DELETE', '/open?publicAccessBlock'));
  const body = policyOf({ Effect: 'Allow', Principal: '*', Action: 's3:*', Resource: 'arn:aws:s3:::open' });
  succeeded(await s3('PUT', '/open?policy', { body }));
  const { hostname, port } = new URL(server.endpoint);
  assert.equal((await send({ hostname, port, path: `${TAGS}open`, headers }, '')).code, 'AccessDenied');
  const other = '222233334444';
  const { stdout } = await lockholm(['account', 'create', '--id', other, '--data', server.data]);
  const [, accessKeyId = '', secretAccessKey = ''] = /_id = (\S+)\n.* = (\S+)/.exec(stdout) ?? [];
  for (const account of [ACCOUNT, other]) {
    const options = {
      credentials: { accessKeyId, secretAccessKey },
      headers: { 'x-amz-account-id': account },
    };
    assert.equal((await control('GET', 'open', options)).code, 'AccessDenied');
  }
});

test('the error for an AWS managed policy that Lockholm lacks points to the list of those that it has', async () => {
  await iam('CreateRole', { RoleName: 'managed', AssumeRolePolicyDocument: TRUST });
  for (const name of ['AttachRolePolicy', 'GetPolicy', 'PutRolePermissionsBoundary'])
    for (const owner of ['aws', ACCOUNT]) {
      const arn = `arn:aws:iam::${owner}:policy/AmazonSageMakerFullAccess`;
      const input = { RoleName: 'managed', PolicyArn: arn, PermissionsBoundary: arn };
      const { code, text } = await call(`iam:${name}`, input);
      assert.equal(code, 'NoSuchEntity');
      assert.equal(text.includes('compatibility.md#aws-managed-policies'), owner === 'aws', text);
    }
});

test('a key policy can test kms:PolicyName, which is "default" if the request names no policy', async () => {
  const statement = { Principal: { AWS: ACCOUNT }, Action: 'kms:*', Resource: '*' };
  const Policy = policyOf({
    ...statement,
    Effect: 'Allow',
    Condition: { StringEquals: { 'kms:PolicyName': 'default' } },
  });
  const { KeyId } = JSON.parse(succeeded(await call('kms:CreateKey', { Policy }))).KeyMetadata;
  succeeded(await call('kms:GetKeyPolicy', { KeyId }));
  succeeded(await call('kms:PutKeyPolicy', { KeyId, Policy }));
  assert.match((await call('kms:GetKeyPolicy', { KeyId, PolicyName: 'AWS_RAM' })).text, /AccessDenied/);
  assert.match((await call('kms:DescribeKey', { KeyId })).text, /AccessDenied/);
});

test('a key has no AWS_RAM policy, and an account has no trail', async () => {
  const { KeyId } = JSON.parse(succeeded(await call('kms:CreateKey'))).KeyMetadata;
  assert.match((await call('kms:GetKeyPolicy', { KeyId, PolicyName: 'AWS_RAM' })).text, /NotFoundException/);
  for (const name of ['GetTrail', 'GetTrailStatus', 'GetEventSelectors', 'GetInsightSelectors'])
    assert.match(
      (await call(`cloudtrail:${name}`, { Name: 'a', TrailName: 'a' })).text,
      /TrailNotFoundException/,
    );
});

test('absent features of EBS, IAM and CloudTrail are reported as not in use', async () => {
  const volume = await call('ec2:CreateVolume', { AvailabilityZone: 'us-east-1a', Size: 1 });
  const VolumeId = element(succeeded(volume), 'volumeId');
  const trail = `arn:aws:cloudtrail:us-east-1:${ACCOUNT}:trail/a`;
  for (const [action, input, expected] of [
    ['ec2:DescribeVolumeAttribute', { VolumeId, Attribute: 'autoEnableIO' }, /<autoEnableIO><value>false/],
    ['ec2:DescribeVolumeAttribute', { VolumeId, Attribute: 'productCodes' }, /<productCodes/],
    ['ec2:DescribeVolumeAttribute', { VolumeId: 'vol-00000001', Attribute: 'productCodes' }, /NotFound/],
    ['ec2:DescribeFastSnapshotRestores', {}, /<fastSnapshotRestoreSet/],
    ['ec2:DescribeLockedSnapshots', {}, /<snapshotSet/],
    ['ec2:ListSnapshotsInRecycleBin', {}, /<snapshotSet/],
    ['ec2:ListVolumesInRecycleBin', {}, /<volumeSet/],
    ['ec2:GetSnapshotBlockPublicAccessState', {}, /<state>block-all-sharing/],
    ['iam:GetOutboundWebIdentityFederationInfo', {}, /<Code>FeatureDisabled</],
    ['iam:ListOrganizationsFeatures', {}, /<Code>OrganizationNotFoundException</],
    ['cloudtrail:ListPublicKeys', {}, /"PublicKeyList":\[\]/],
    ['cloudtrail:ListTags', { ResourceIdList: [trail] }, /ResourceNotFoundException/],
  ] as const)
    assert.match((await call(action, input)).text, expected, action);
});
