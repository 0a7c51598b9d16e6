/** Which earlier keys of an object count, on a running server. */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { CreateKeyCommand } from '@aws-sdk/client-kms';
import { S3 } from '@aws-sdk/client-s3';
import { callOperator } from '../../src/cli/client/operator-client.ts';
import { readCredentials } from '../system/clients/environment.ts';
import { startRunning } from './running.ts';

const server = await startRunning();
after(() => server.stop());
const s3 = new S3({
  endpoint: server.endpoint,
  region: 'us-east-1',
  forcePathStyle: true,
  credentials: readCredentials(server.credentialsFile),
});
const underNewKey = async () =>
  ({
    ServerSideEncryption: 'aws:kms',
    SSEKMSKeyId: (await server.kms.send(new CreateKeyCommand({}))).KeyMetadata?.Arn,
  }) as const;

async function countedAfterErasure(name: string): Promise<string> {
  await callOperator(server.data, 'EraseStorage', {});
  return (
    (await server.report(name)).subjects[0]?.notes
      .filter((note) => note.startsWith('It also counts'))
      .join() ?? ''
  );
}

test('a copy, even a multipart one, counts under the key of its source until the source is deleted and erased', async () => {
  const Bucket = 'copies';
  const CopySource = 'copies/source';
  const under = await underNewKey();
  await s3.createBucket({ Bucket });
  await s3.putObject({ Bucket, Key: 'source', Body: 'text' });
  await s3.copyObject({ Bucket, Key: 'whole', CopySource, ...under });
  const { UploadId } = await s3.createMultipartUpload({ Bucket, Key: 'parts', ...under });
  const upload = { Bucket, Key: 'parts', UploadId };
  const ETag = (await s3.uploadPartCopy({ ...upload, PartNumber: 1, CopySource })).CopyPartResult?.ETag;
  await s3.completeMultipartUpload({ ...upload, MultipartUpload: { Parts: [{ PartNumber: 1, ETag }] } });
  for (const key of ['whole', 'parts'])
    assert.match(await countedAfterErasure(`s3://copies/${key}`), /sse-s3/);
  await s3.deleteObject({ Bucket, Key: 'source' });
  assert.equal(await countedAfterErasure('s3://copies'), '');
});

test('overwrites cannot push a key out of the history', async () => {
  await s3.createBucket({ Bucket: 'many' });
  for (let i = 0; i < 10; i++)
    await s3.putObject({ Bucket: 'many', Key: 'a', Body: 'text', ...(await underNewKey()) });
  assert.match(
    (await server.report('s3://many')).subjects[0]?.notes.join() ?? '',
    /a key that is not on record/,
  );
  assert.equal(await countedAfterErasure('s3://many'), '');
});
