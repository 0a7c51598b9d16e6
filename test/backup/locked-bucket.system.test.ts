/** A bucket with default retention, in a Lockholm. Like AWS, that refuses an upload without a checksum. */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { CreateBucketCommand, PutObjectLockConfigurationCommand } from '@aws-sdk/client-s3';
import { PART_BYTES } from '../../src/platform/bucket/upload.ts';
import { succeeded } from '../support/any-service.ts';
import { bucketFlags, startLockholmStore } from '../support/buckets.ts';
import { lockholm } from '../support/command-line.ts';
import { startSite } from './site.ts';

const store = await startLockholmStore();
after(() => store.stop());

test('a locked bucket takes the backup and the objects, and the report says that deleted keys remain', async () => {
  const Bucket = 'locked';
  await store.s3.send(new CreateBucketCommand({ Bucket, ObjectLockEnabledForBucket: true }));
  const Rule = { DefaultRetention: { Mode: 'COMPLIANCE', Days: 30 } } as const;
  const ObjectLockConfiguration = { ObjectLockEnabled: 'Enabled', Rule } as const;
  await store.s3.send(new PutObjectLockConfigurationCommand({ Bucket, ObjectLockConfiguration }));
  const place = (prefix: string) => ({ ...store.newPrefix(), url: `s3://${Bucket}/${prefix}` });
  const objects = place('objects');
  const flags = ['--objects', objects.url, ...bucketFlags('objects', objects)];
  await using site = await startSite(flags, place('backup'));

  succeeded(await site.s3('PUT', '/files/parts', { body: 'x'.repeat(PART_BYTES + 1) }));
  succeeded(await site.s3('PUT', '/files/small', { body: 'x' }));
  const pruned = await lockholm(['backup', 'prune', '--now', '--yes', '--data', site.path('data')]);
  assert.equal(pruned.code, 0, pruned.stderr);
  assert.deepEqual((await site.restore('restored')).losses, []);

  const { stdout } = await lockholm([
    'custody',
    'report',
    's3://files',
    '--json',
    '--data',
    site.path('data'),
  ]);
  assert.match(stdout, /keeps earlier versions, so deleted keys remain/);
});
