/** What a backup in a folder shows to someone who lacks the seal. */
import assert from 'node:assert/strict';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { element, policyOf, succeeded } from '../support/any-service.ts';
import { lockholm } from '../support/command-line.ts';
import { runApproved } from '../support/custodians.ts';
import { fileNeedsOneServer } from '../support/one-server.ts';
import { waitForSuccess } from '../support/polling.ts';
import { allowOnDemandBackups } from '../support/server.ts';
import { unpackFixture } from '../system/fixtures/open.ts';
import { fixturesOf } from '../system/fixtures/releases.ts';
import { startSite as startFixture } from '../system/fixtures/site.ts';
import { readWithoutSeal } from './clear-text.ts';
import { filesIn, type Site, startSite } from './site.ts';

// Subjects: src/backup/ src/cli/commands/backup/ src/cli/doctor/
await fileNeedsOneServer('reads the repository of one server');
allowOnDemandBackups();

/** The rows that are meant to be readable. No user chooses any of their text. */
const UNENCRYPTED_ROW = /^(?:domain state|setting theft|volume-capture [\w-]+)$/;
const tag = (where: string) => ({ Key: `planted-${where}-tag`, Value: `planted-${where}-value` });
const allow = (Sid: string, more = {}) => policyOf({ Sid, Effect: 'Allow', ...more });
const anything = { Action: '*', Resource: '*' };
const root = { Principal: { AWS: 'arn:aws:iam::000000000000:root' } };

async function plantInKms({ kms }: Site): Promise<void> {
  const { KeyMetadata } = await kms('CreateKey', {
    Description: 'planted-description',
    Policy: allow('plantedKeyPolicy', { ...anything, ...root }),
    Tags: [{ TagKey: 'planted-key-tag', TagValue: 'planted-key-value' }],
  });
  const { KeyId } = KeyMetadata;
  await kms('CreateAlias', { AliasName: 'alias/planted-alias', TargetKeyId: KeyId });
  await kms('CreateGrant', {
    KeyId,
    Name: 'planted-grant',
    GranteePrincipal: root.Principal.AWS,
    Operations: ['Decrypt'],
    Constraints: { EncryptionContextSubset: { 'planted-constraint': 'planted-constraint-value' } },
  });
  const EncryptionContext = { 'planted-context': 'planted-context-value' };
  await kms('Encrypt', { KeyId, Plaintext: btoa('planted-plaintext'), EncryptionContext });
}

async function plantInIam({ call }: Site): Promise<void> {
  const [UserName, PolicyDocument] = ['planted-user', allow('plantedPolicy', anything)];
  const AssumeRolePolicyDocument = allow('plantedTrust', { Action: 'sts:AssumeRole', ...root });
  const calls = {
    CreateUser: { UserName, Path: '/planted-path/', Tags: [tag('user')] },
    PutUserPolicy: { UserName, PolicyName: 'planted-inline', PolicyDocument },
    CreateGroup: { GroupName: 'planted-group' },
    CreatePolicy: { PolicyName: 'planted-managed', Description: 'planted-purpose', PolicyDocument },
    CreateRole: { RoleName: 'planted-role', Description: 'planted-duty', AssumeRolePolicyDocument },
  };
  for (const [name, input] of Object.entries(calls)) succeeded(await call(`iam:${name}`, input));
  // The audit log has refused calls too.
  await call('sts:AssumeRole', {
    RoleArn: 'arn:aws:iam::000000000000:role/planted-role',
    RoleSessionName: 'planted-session',
  });
}

async function plantInS3({ s3, putMultipart }: Site): Promise<void> {
  const policy = allow('plantedBucketPolicy', {
    Action: 's3:GetObject',
    Resource: 'arn:aws:s3:::planted-bucket/*',
    ...root,
  });
  const headers = {
    'user-agent': 'planted-agent',
    'content-type': 'text/planted-type',
    'x-amz-meta-planted-name': 'planted-metadata',
    'x-amz-tagging': 'planted-object-tag=planted-object-value',
  };
  succeeded(await s3('PUT', '/planted-bucket'));
  succeeded(await s3('PUT', '/planted-bucket?policy', { body: policy }));
  succeeded(await s3('PUT', '/planted-bucket/planted-small', { body: 'planted-content', headers }));
  succeeded(await s3('PUT', '/planted-bucket/planted-large', { body: 'planted-content'.repeat(100_000) }));
  succeeded(await s3('POST', '/planted-bucket/planted-upload?uploads', { headers }));
  await putMultipart('/planted-bucket/planted-multipart');
}

async function plantInEbs({ call }: Site): Promise<void> {
  const volume = { AvailabilityZone: 'us-east-1a', Size: 1 };
  const VolumeId = element(succeeded(await call('ec2:CreateVolume', volume)), 'volumeId');
  succeeded(await call('ec2:CreateTags', { Resources: [VolumeId], Tags: [tag('volume')] }));
  await waitForSuccess('a snapshot', async () =>
    succeeded(await call('ec2:CreateSnapshot', { VolumeId, Description: 'planted-snapshot' })),
  );
}

async function assertRevealsNothing(folder: string, secret: RegExp): Promise<void> {
  const { text, events, rows } = await readWithoutSeal(folder);
  assert.deepEqual([...new Set(text.match(secret))], [], folder);
  assert.deepEqual(
    rows.filter((row) => !UNENCRYPTED_ROW.test(row)),
    [],
  );
  assert.equal(events, '');
}

test('a repository and an on-demand backup have no text of users, and are verified without the seal', async () => {
  await using site = await startSite();
  const { path } = site;
  const run = (...args: readonly string[]) => lockholm(args, { cwd: path('.') });
  for (const plant of [plantInKms, plantInIam, plantInS3, plantInEbs]) await plant(site);
  await site.saved();
  // The index of the on-demand backup names an object whose content the server has lost.
  for (const [name, content] of await filesIn(path('data/objects')))
    if (content.length > 1_000_000) await rm(join(path('data/objects'), name));
  const created = await run('backup', 'create', path('on-demand'), '--data', 'data');
  assert.equal(created.code, 3, created.stderr);
  await site.server().stop();
  for (const name of ['repo', 'on-demand']) await assertRevealsNothing(path(name), /planted[\w-]*/gi);

  const verified = await run('backup', 'verify', 'repo');
  assert.equal(verified.code, 0, verified.stderr);
  const unnamed = await run('backup', 'verify', 'on-demand');
  assert.equal(unnamed.code, 3, unnamed.stderr);
  assert.match(unnamed.stderr, /lacks the content of an item whose name is encrypted/);
  const named = await run('backup', 'verify', 'on-demand', '--seal', 'seal');
  assert.match(named.stderr, /lacks the content of object planted-bucket\/planted-large/);

  const refused = await run('backup', 'restore', 'repo', '--data', 'restored');
  assert.equal(refused.code, 1, refused.stderr);
  assert.match(refused.stderr, /The backup is encrypted.*--seal/);
  const restored = await run('backup', 'restore', 'repo', '--data', 'restored', '--seal', 'seal');
  assert.equal(restored.code, 0, restored.stderr);
  assert.match((await filesIn(path('restored'))).get('lockholm.db') ?? '', /planted-description/);
});

test('the repository of an upgraded server has no readable row or event once its old points are pruned', async () => {
  await using fixture = await unpackFixture(fixturesOf('0.10.0'), 'single');
  const [repository, onDemand] = [join(fixture.folder, 'repository'), join(fixture.folder, 'snapshot')];
  const before = await readWithoutSeal(repository);
  assert.match(before.events, /CreateKey/);
  const oldBackup = await filesIn(onDemand);

  await using site = await startFixture(fixture.folder, 'data', ['--backup', repository]);
  const examine = async () =>
    (await lockholm(['doctor', '--data', site.data], { env: { LOCKHOLM_BACKUP: repository } })).stdout;
  const findingsBefore = await examine();
  await waitForSuccess('the pruning', () => runApproved(site.data, 'PruneBackup', { AllowIncomplete: true }));
  const findingsAfter = await examine();
  await site.server().stop();
  await assertRevealsNothing(repository, /fixtures|arn:aws/g);
  const finding = `${repository} has recovery points of an earlier release`;
  assert.ok(findingsBefore.includes(finding), findingsBefore);
  assert.ok(!findingsAfter.includes(finding), findingsAfter);
  assert.match((await filesIn(repository)).get('repository.json') ?? '', /"format":5/);
  assert.deepEqual(await filesIn(onDemand), oldBackup);
});
