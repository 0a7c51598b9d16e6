/** Buckets come from a real MinIO, which has neither KMS's nor IAM's API. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { test } from 'node:test';
import { lockholm } from '../../support/command-line.ts';
import { describeBucket } from '../../support/migration.ts';
import { startMinio } from '../../support/minio.ts';
import { requirePrograms } from '../../support/programs.ts';
import { startServer } from '../../support/server.ts';
import { readCredentials } from '../clients/environment.ts';
import { createHome, createLiveBuckets, createMigrator, LIVE_BUCKETS, MIGRATE, s3Of } from './sides.ts';

await requirePrograms('minio');

test("MinIO's buckets arrive with their versions, tags and locks, and the cutover mirrors only what has changed", async (t) => {
  const minio = await startMinio();
  t.after(() => minio.stop());
  const server = await startServer();
  t.after(() => server.stop());
  const root = { endpoint: server.endpoint, credentials: readCredentials(server.credentialsFile) };
  using home = createHome(minio, await createMigrator(root));
  const migrate = async (...flags: readonly string[]) => {
    const { code, stdout, stderr } = await lockholm([...MIGRATE, ...flags], home);
    assert.equal(code, 0, stdout + stderr);
    const { versions, markers } = JSON.parse(stdout).copied;
    return versions + markers;
  };

  const old = s3Of(minio);
  await old.createBucket({ Bucket: 'plain' });
  for (const Key of ['a b+c', 'a/b', 'a-b', 'ü']) await old.putObject({ Bucket: 'plain', Key, Body: Key });
  const upload = { Bucket: 'plain', Key: 'in-parts' };
  const { UploadId } = await old.createMultipartUpload(upload);
  const { ETag } = await old.uploadPart({ ...upload, UploadId, PartNumber: 1, Body: randomBytes(1024 ** 2) });
  await old.completeMultipartUpload({
    ...upload,
    UploadId,
    MultipartUpload: { Parts: [{ PartNumber: 1, ETag }] },
  });
  await old.createBucket({ Bucket: 'locked', ObjectLockEnabledForBucket: true });
  const ledger = { Bucket: 'locked', Key: 'ledger' };
  const ObjectLockRetainUntilDate = new Date((Math.floor(Date.now() / 1000) + 86_400) * 1000);
  await old.putObject({ ...ledger, Body: 'first', Tagging: 'year=2025', Metadata: { by: 'ann' } });
  const { VersionId } = await old.deleteObject(ledger);
  await old.putObject({ ...ledger, Body: 'second', ObjectLockMode: 'COMPLIANCE', ObjectLockRetainUntilDate });

  // MinIO's own key becomes the AWS managed key, which the cutover must not take for a difference.
  await old.createBucket({ Bucket: 'encrypted' });
  for (const ServerSideEncryption of ['AES256', 'aws:kms'] as const)
    await old.putObject({ Bucket: 'encrypted', Key: ServerSideEncryption, Body: 'x', ServerSideEncryption });

  const change = await createLiveBuckets(old);
  const buckets = ['plain', 'locked', ...LIVE_BUCKETS];
  /** Returns a name for each version and delete marker of the source. An overwrite changes the date. */
  const listSource = async () => {
    const listings = await Promise.all(
      [...buckets, 'encrypted'].map((Bucket) => old.listObjectVersions({ Bucket })),
    );
    const names = listings.flatMap(({ Name, Versions = [], DeleteMarkers = [] }) =>
      [...Versions, ...DeleteMarkers].map((each) => [Name, each.Key, each.VersionId, each.LastModified]),
    );
    return new Set(names.map((name) => JSON.stringify(name)));
  };

  const first = await listSource();
  assert.equal(await migrate(), first.size);
  await change();
  await old.putObject({ Bucket: 'plain', Key: 'a/b', Body: 'overwritten' });
  await old.deleteObject({ Bucket: 'plain', Key: 'a-b' });
  await old.deleteObject({ ...ledger, VersionId });
  const added = (await listSource()).difference(first);
  assert.equal(await migrate('--cutover', '--compare-details'), added.size);
  for (const bucket of buckets)
    assert.deepEqual(await describeBucket(s3Of(root), bucket), await describeBucket(old, bucket));
});
