/** The real SeaweedFS keeps its objects under a key of Lockholm, as the guide says. */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { S3 } from '@aws-sdk/client-s3';
import { startSeaweedFs } from '../../support/buckets.ts';
import { reservePorts } from '../../support/free-address.ts';
import { requirePrograms } from '../../support/programs.ts';
import { readCredentials } from '../clients/environment.ts';
import { followPage } from './vault-and-seaweedfs.ts';

// Subjects: src/kms/operations/
await requirePrograms('weed', 'python-clients', 'bash');

const page = await followPage('seaweedfs', 'json');
const folder = join(page.folder, 'store');
const port = await reservePorts();
const store = await startSeaweedFs({ folder, port }, { s3Config: page.configuration, env: page.env });
after(() => store.stop());
const s3 = new S3({
  endpoint: `http://127.0.0.1:${port}`,
  region: 'us-east-1',
  credentials: readCredentials(join(folder, 'credentials')),
  maxAttempts: 1,
});
const Bucket = 'papers';
await s3.createBucket({ Bucket });

const underKey = { ServerSideEncryption: 'aws:kms', SSEKMSKeyId: 'alias/seaweedfs' } as const;
const contents = { plain: randomUUID(), named: randomUUID(), default: randomUUID() };
const get = async (Key: string) => (await s3.getObject({ Bucket, Key })).Body?.transformToString();
const isOnDisk = (text: string) =>
  globSync('**/*.dat', { cwd: folder }).some((file) => readFileSync(join(folder, file)).includes(text));

test('objects under the key are encrypted on the disk, and earlier ones are not', async () => {
  await s3.putObject({ Bucket, Key: 'plain', Body: contents.plain });
  await s3.putObject({ Bucket, Key: 'named', Body: contents.named, ...underKey });
  const byDefault = { SSEAlgorithm: underKey.ServerSideEncryption, KMSMasterKeyID: underKey.SSEKMSKeyId };
  const Rules = [{ ApplyServerSideEncryptionByDefault: byDefault }];
  await s3.putBucketEncryption({ Bucket, ServerSideEncryptionConfiguration: { Rules } });
  await s3.putObject({ Bucket, Key: 'default', Body: contents.default });
  for (const [key, text] of Object.entries(contents))
    assert.deepEqual([await get(key), isOnDisk(text)], [text, key === 'plain'], key);
});

test('a disabled key stops reads and writes at once, until it is enabled', async () => {
  await page.disableKey();
  // SeaweedFS may have sent the status 200 before it asks for the key.
  for (const key of ['named', 'default']) await assert.rejects(get(key), /aborted|InternalError/);
  for (const how of [underKey, {}])
    await assert.rejects(s3.putObject({ Bucket, Key: 'later', Body: 'x', ...how }), {
      name: 'InternalError',
    });
  assert.equal(await get('plain'), contents.plain);
  await page.enableKey();
  assert.equal(await get('named'), contents.named);
});
