/** The migration guide, from a real MinIO, which has neither KMS's nor IAM's API. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { after, test } from 'node:test';
import { describeBucket } from '../../support/migration.ts';
import { startMinio } from '../../support/minio.ts';
import { requirePrograms } from '../../support/programs.ts';
import { blockOf, blocksOf, EXAMPLE_KEY_ID, startReader, withArguments } from './guide.ts';
import { copyArguments, createEmptyBuckets, createLiveBuckets, LIVE_BUCKETS, s3Of } from './sides.ts';

await requirePrograms('minio', 'python-clients');

const minio = await startMinio();
after(() => minio.stop());
const old = s3Of(minio);

test("the guide copies MinIO's objects with their versions, tags and locks, under a key here", async () => {
  const Bucket = 'invoices';
  await old.createBucket({ Bucket, ObjectLockEnabledForBucket: true });
  for (const Key of ['a b+c', 'a/b', 'a-b', 'ü']) await old.putObject({ Bucket, Key, Body: Key });
  const upload = { Bucket, Key: 'in-parts' };
  const { UploadId } = await old.createMultipartUpload(upload);
  const { ETag } = await old.uploadPart({ ...upload, UploadId, PartNumber: 1, Body: randomBytes(1024 ** 2) });
  const MultipartUpload = { Parts: [{ PartNumber: 1, ETag }] };
  await old.completeMultipartUpload({ ...upload, UploadId, MultipartUpload });
  const ledger = { Bucket, Key: 'ledger' };
  const ObjectLockRetainUntilDate = new Date((Math.floor(Date.now() / 1000) + 86_400) * 1000);
  await old.putObject({ ...ledger, Body: 'first', Tagging: 'year=2025', Metadata: { by: 'ann' } });
  const { VersionId } = await old.deleteObject(ledger);
  await old.putObject({ ...ledger, Body: 'second', ObjectLockMode: 'COMPLIANCE', ObjectLockRetainUntilDate });
  for (const ServerSideEncryption of ['AES256', 'aws:kms'] as const)
    await old.putObject({ Bucket, Key: ServerSideEncryption, Body: 'x', ServerSideEncryption });

  await using reader = await startReader(minio);
  const { administrator, follow } = reader;
  const [createKey = '', , createAlias = ''] = blockOf('3.', 'create-key').script.split('\n');
  const kmsKey = (await reader.run(createKey.replace(/\\$/, ''))).trim();
  reader.names.set(EXAMPLE_KEY_ID, kmsKey.split('/')[1] ?? '').set('minio-key', 'test-key');
  for (const block of [{ script: createAlias, sample: '' }, ...['4.', '5.'].flatMap(blocksOf)])
    await follow(block);

  reader.useProfiles(minio, await reader.createUser(administrator, 'WriteCopies'));
  const copy = blockOf('Other sources', 'minio-key');
  // The objects without a key of MinIO gain the bucket's default key, which needs a confirmation.
  assert.match(await follow(copy, {}, 2), /--yes/);
  await follow(withArguments(copy, '--yes'));
  await old.deleteObject({ ...ledger, VersionId });
  await old.deleteObject({ Bucket, Key: 'a-b' });
  await follow(withArguments(copy, '--delete --yes'));

  const expected = (await describeBucket(old, Bucket)).map((each) =>
    'kmsKey' in each ? { ...each, kmsKey } : each,
  );
  assert.deepEqual(await describeBucket(s3Of(administrator), Bucket), expected);
  reader.useProfiles(minio, administrator);
  assert.match(await follow(blockOf('8.', 'who-can')), /:user\/billing +directly/);
  const report = await follow(blockOf('8.', 'custody report'));
  assert.ok(report.includes(new URL(minio.endpoint).host), report);
});

test('random changes and deletions are copied, and a repeated run copies nothing', async () => {
  await using reader = await startReader(minio);
  const here = s3Of(reader.administrator);
  await createEmptyBuckets(here);
  const change = await createLiveBuckets(old);
  const migrate = async (bucket: string) =>
    JSON.parse(await reader.run(`lockholm ${copyArguments(bucket).join(' ')} --json 2> /dev/null`)).copied;

  for (const bucket of LIVE_BUCKETS) await migrate(bucket);
  await change();
  for (const bucket of LIVE_BUCKETS) {
    await migrate(bucket);
    assert.deepEqual(await describeBucket(here, bucket), await describeBucket(old, bucket));
    assert.deepEqual(await migrate(bucket), { versions: 0, markers: 0, bytes: 0 });
  }
});
