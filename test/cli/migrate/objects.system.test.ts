/** `lockholm migrate objects` between two servers. test/migration/copier/ tests the copy in detail. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import type { KMS } from '@aws-sdk/client-kms';
import { S3 } from '@aws-sdk/client-s3';
import { isIncluded, parseFilters } from '../../../src/cli/commands/migrate/objects/selection.ts';
import { isAwsService } from '../../../src/migration/source.ts';
import { readSection } from '../../support/documents.ts';
import { describeBucket } from '../../support/migration.ts';
import { folder, newAccount, servers, signIn } from './two-accounts.ts';

const keysIn = async (s3: S3, Bucket: string) =>
  (await describeBucket(s3, Bucket)).map(({ key }) => key).join(' ');

async function createKey(kms: KMS, name: string): Promise<string> {
  const TargetKeyId = (await kms.createKey()).KeyMetadata?.Arn ?? '';
  await kms.createAlias({ AliasName: `alias/${name}`, TargetKeyId });
  return TargetKeyId;
}

/** Creates the profile `name` for a user who is allowed only these actions. */
async function createUser(
  side: ReturnType<typeof signIn>,
  index: 0 | 1,
  name: string,
  Action: readonly string[],
) {
  const UserName = name;
  await side.iam.createUser({ UserName });
  const Statement = [{ Effect: 'Allow', Action, Resource: '*' }];
  const PolicyDocument = JSON.stringify({ Version: '2012-10-17', Statement });
  await side.iam.putUserPolicy({ UserName, PolicyName: 'copy', PolicyDocument });
  signIn(servers[index], name, (await side.iam.createAccessKey({ UserName })).AccessKey);
}

test('a bucket that cannot hold versions or locks is refused, and the printed commands repair it', async () => {
  const { from, to, migrate } = await newAccount('200000000001');
  const Bucket = 'records';
  await from.s3.createBucket({ Bucket, ObjectLockEnabledForBucket: true });
  await from.s3.putObject({ Bucket, Key: 'a', Body: 'a', Tagging: 'a=1' });
  await from.s3.deleteObject({ Bucket, Key: 'a' });
  const { VersionId } = await from.s3.putObject({
    Bucket,
    Key: 'z',
    Body: 'z',
    ObjectLockLegalHoldStatus: 'ON',
  });
  const reads = ['s3:ListBucket*', 's3:GetBucketObjectLockConfiguration', 's3:GetObject*'];
  await createUser(from, 0, 'reader', reads);
  await createUser(to, 1, 'writer', [
    ...reads,
    ...['s3:GetBucketVersioning', 's3:GetEncryptionConfiguration', 's3:PutObject*', 's3:DeleteObject'],
    ...['s3:GetLifecycleConfiguration', 'lockholm:StateObjectDate', 'lockholm:ListCopyMarks'],
  ]);
  const line = 's3://records s3://records --source-profile reader --profile writer';

  assert.match((await migrate(1, line)).text, /Create it first: aws s3 mb s3:\/\/records/);
  await to.s3.createBucket({ Bucket });
  assert.match((await migrate(1, line)).text, /put-bucket-versioning --bucket records .* Status=Enabled/);
  await to.s3.putBucketVersioning({ Bucket, VersioningConfiguration: { Status: 'Enabled' } });
  assert.match((await migrate(1, line)).text, /put-object-lock-configuration .* ObjectLockEnabled=Enabled/);
  await to.s3.putObjectLockConfiguration({
    Bucket,
    ObjectLockConfiguration: { ObjectLockEnabled: 'Enabled' },
  });
  assert.match((await migrate(0, `${line} --dryrun`)).text, /To copy: versions: 2, delete markers: 1/);
  assert.equal(await keysIn(to.s3, Bucket), '');

  assert.match(
    (await migrate(0, `${line} --version-ids ids.csv`)).text,
    /that the source lists are in s3:\/\/records/,
  );
  assert.deepEqual(await describeBucket(to.s3, Bucket), await describeBucket(from.s3, Bucket));
  const copy = await to.s3.headObject({ Bucket, Key: 'z' });
  assert.ok(
    readFileSync(join(folder, 'ids.csv'), 'utf8').includes(`"z","${VersionId}","${copy.VersionId}"\n`),
  );

  await to.s3.putObjectTagging({ Bucket, Key: 'z', Tagging: { TagSet: [{ Key: 'b', Value: '2' }] } });
  assert.match((await migrate(0, line)).text, /Updated: 1\./);
  await from.s3.putObjectLegalHold({ Bucket, Key: 'z', LegalHold: { Status: 'OFF' } });
  assert.match((await migrate(3, line)).text, /never weakens a lock/);
});

test('a plan in which objects lose, gain or share a KMS key needs a confirmation', async () => {
  const { from, to, migrate } = await newAccount('200000000002');
  const Bucket = 'secrets';
  const [a, b] = [await createKey(from.kms, 'a'), await createKey(from.kms, 'b')];
  const [first, second] = [await createKey(to.kms, 'first'), await createKey(to.kms, 'second')];
  for (const { s3 } of [from, to]) await s3.createBucket({ Bucket });
  const put = (Key: string, SSEKMSKeyId?: string) =>
    from.s3.putObject({
      Bucket,
      Key,
      Body: Key,
      ...(SSEKMSKeyId && { ServerSideEncryption: 'aws:kms', SSEKMSKeyId }),
    });
  const keyOf = async (Key: string) => (await to.s3.headObject({ Bucket, Key })).SSEKMSKeyId;
  const line = 's3://secrets s3://secrets';
  await put('a', a);

  const { text } = await migrate(2, line);
  for (const part of [
    `${a} -> SSE-S3`,
    'Encryption contexts are not copied',
    'lose their KMS key',
    'add --yes',
  ])
    assert.ok(text.includes(part), text);
  assert.match((await migrate(1, `${line} --map-key ${a}=alias/none`)).text, /NotFoundException/);
  await migrate(2, `${line} --map-key ${a}=${first} --map-key alias/a=${second}`);
  assert.equal(await keysIn(to.s3, Bucket), '');
  await migrate(0, `${line} --map-key alias/a=alias/first`);
  assert.equal(await keyOf('a'), first);

  // The key of an earlier run counts for a merge.
  await put('b', b);
  assert.match((await migrate(2, `${line} --map-key ${b}=${first}`)).text, /Several KMS keys become one/);
  await migrate(0, `${line} --map-key ${b.split('/')[1]}=${second}`);
  assert.equal(await keyOf('b'), second);

  const Rules = [{ ApplyServerSideEncryptionByDefault: { SSEAlgorithm: 'aws:kms' as const } }];
  await to.s3.putBucketEncryption({ Bucket, ServerSideEncryptionConfiguration: { Rules } });
  await put('plain');
  assert.match((await migrate(2, line)).text, /gain the bucket’s default KMS key/);
  const { plan } = (await migrate(0, `${line} --yes --json`)).json();
  assert.deepEqual(plan.encryption, [{ source: 'SSE-S3', destination: await keyOf('plain'), versions: 1 }]);
});

test('a prefix and patterns select the objects to copy and to delete, in any Region', async () => {
  const { from, to, migrate } = await newAccount('200000000003');
  await from.s3.createBucket({ Bucket: 'old' });
  const { credentials } = to.s3.config;
  const settings = { endpoint: servers[1].endpoint, region: 'eu-west-1', credentials, forcePathStyle: true };
  const s3 = new S3(settings);
  await s3.createBucket({ Bucket: 'new', CreateBucketConfiguration: { LocationConstraint: 'eu-west-1' } });
  for (const Key of ['logs/a', 'logs/b.tmp', 'logs/keep.tmp', 'logs/taken', 'logs-old/a'])
    await from.s3.putObject({ Bucket: 'old', Key, Body: 'x' });
  await s3.putObject({ Bucket: 'new', Key: 'logs/taken', Body: 'ours' });
  const line = 's3://old/logs s3://new --exclude *.tmp --include keep*';

  const { problems } = (await migrate(3, `${line} --json`)).json();
  const { advice, subjects } = problems[0] ?? assert.fail('no conflict');
  assert.partialDeepStrictEqual(problems, [{ cause: 'conflict', subjects: ['s3://old/logs/taken'] }]);
  assert.doesNotMatch(advice, /delete/i);
  await migrate(0, `${line} --exclude ${subjects[0]}`);
  assert.match((await migrate(2, `${line} --exclude s3://new/logs/taken`)).text, /not in s3:\/\/old\/logs\//);
  assert.equal(await keysIn(s3, 'new'), 'logs/a logs/keep.tmp logs/taken');
  for (const Key of ['logs/a', 'logs/keep.tmp']) await from.s3.deleteObject({ Bucket: 'old', Key });
  assert.match((await migrate(0, `${line} --exclude taken`)).text, /To delete them, add --delete/);
  await migrate(2, `${line} --exclude taken --delete`);
  await migrate(0, `${line} --exclude taken --exclude a --delete --yes`);
  assert.equal(await keysIn(s3, 'new'), 'logs/a logs/taken');

  assert.match((await migrate(2, 's3://old/logs s3://new/other')).text, /keep their full keys/);
  const same = await migrate(2, 's3://new s3://new --source-profile to-200000000003');
  assert.match(same.text, /The source is the destination/);
});

// At AWS, only ListObjectAnnotations shows the annotations of a version. So to the command, a source with
// annotations looks like this one.
test('every summary says that annotations are not copied', async () => {
  const { from, to, migrate } = await newAccount('200000000005');
  const Bucket = 'annotated';
  for (const { s3 } of [from, to]) await s3.createBucket({ Bucket });
  await from.s3.putObject({ Bucket, Key: 'a', Body: 'a' });
  // The third run has nothing left to copy, like the last run before the source is retired.
  for (const flags of [' --dryrun', '', '', ' --json']) {
    const { text } = await migrate(0, `s3://annotated s3://annotated${flags}`);
    assert.match(text, /^S3 annotations are not copied/m);
  }
  assert.match(readSection('docs/deployment/migrating-from-aws.md', '10. Retire the source'), /annotations/);
});

test('patterns have the wildcards of the AWS CLI', () => {
  const excludes = (pattern: string, path: string) =>
    !isIncluded(parseFilters([{ text: pattern, includes: false }], { bucket: 'old', prefix: '' }), path);
  for (const pattern of ['*', 'a/*', '?/b.(1)', '[a-c]*', '[!b]*'])
    assert.ok(excludes(pattern, 'a/b.(1)'), pattern);
  for (const pattern of ['a', 'b.(1)', 'a.b*', '[!a]*', '['])
    assert.ok(!excludes(pattern, 'a/b.(1)'), pattern);
  for (const pattern of ['s3://old/a[1]', 's3://old/a*']) assert.ok(excludes(pattern, 'a[1]'), pattern);
});

test('a server that a customer runs at AWS is not AWS', () => {
  for (const host of ['s3.amazonaws.com', 'bucket.vpce-1a.s3.eu-west-1.vpce.amazonaws.com'])
    assert.ok(isAwsService(host), host);
  for (const host of ['ceph.example', 's3-1.eu-west-1.elb.amazonaws.com', 'ec2-1.compute-1.amazonaws.com'])
    assert.ok(!isAwsService(host), host);
});
