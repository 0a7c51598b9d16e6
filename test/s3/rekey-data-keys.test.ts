/**
 * An object key is wrapped with a fixed nonce, under a key that is derived from the data key and a
 * generation. A data key that wrapped two keys for one generation would therefore reuse an AES-GCM nonce.
 * That could happen in a rekey, because SSE-S3 data keys are shared for a moment, and an upload's generation
 * is its id.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { findUpload } from '../../src/s3/model/multipart/uploads.ts';
import { getBucket, getObject } from '../../src/s3/model/rows.ts';
import { bucketKeyRenewer } from '../../src/s3/operator/seal-rotation.ts';
import { element } from '../support/any-service.ts';
import { ACCOUNT } from '../support/kms.ts';
import { replaceBuiltin } from '../support/replace-builtin.ts';
import { keyArn, kms, rekey, roots, rows, send, shared } from './in-process.ts';

const TWO_LAYERS = {
  'x-amz-server-side-encryption': 'aws:kms:dsse',
  'x-amz-server-side-encryption-aws-kms-key-id': keyArn,
};

/** Returns the SSE-S3 data key of an object or an upload, and the generation for which it wrapped a key. */
async function wrappingOf(bucket: string, key: string, uploadId = '') {
  const object = (await getObject(rows, bucket, key))?.value;
  const { wrap } =
    object ?? (await findUpload({ name: bucket, key }, uploadId, rows))?.value ?? assert.fail(key);
  const byRoot = wrap.by === 'kms' ? wrap.outer : wrap;
  assert.equal(byRoot?.by, 's3-root');
  return { dataKey: byRoot.dataKey, generation: object?.parts?.upload ?? object?.generation ?? uploadId };
}

/** Creates a bucket whose shared data key does not expire during the test, and returns that data key. */
async function createBucket(bucket: string): Promise<string> {
  await send('PUT', `/${bucket}`);
  const schedule = setTimeout;
  using _ = replaceBuiltin(globalThis, 'setTimeout', (run: () => void, ms = 0) =>
    ms < 1000 ? schedule(run, ms) : schedule(run, 3_600_000).unref(),
  );
  await send('PUT', `/${bucket}/first`, 'text');
  const { dataKey } = await wrappingOf(bucket, 'first');
  await send('DELETE', `/${bucket}/first`);
  return dataKey;
}

/** Each writes to a path, and returns the id of its upload if it has one. */
const writes = {
  async 'an upload'(path: string, headers: object) {
    return element((await send('POST', `${path}?uploads`, '', headers)).xml, 'UploadId');
  },
  async 'a multipart object'(path: string, headers: object) {
    const uploadId = await writes['an upload'](path, headers);
    const etag = (await send('PUT', `${path}?uploadId=${uploadId}&partNumber=1`, 'text')).headerOf('etag');
    const parts = `<Part><PartNumber>1</PartNumber><ETag>${etag}</ETag></Part>`;
    await send(
      'POST',
      `${path}?uploadId=${uploadId}`,
      `<CompleteMultipartUpload>${parts}</CompleteMultipartUpload>`,
    );
    return uploadId;
  },
  async 'an object'(path: string, headers: object) {
    await send('PUT', path, 'text', headers);
    return undefined;
  },
};

/** Writes to a new bucket, and rekeys it twice. `outdate` makes the present key one that a rekey replaces. */
async function assertNoReuse(
  bucket: string,
  write: (path: string) => Promise<string | undefined>,
  outdate: () => Promise<unknown>,
): Promise<void> {
  const sharedKey = await createBucket(bucket);
  const uploadId = await write(`/${bucket}/key`);
  const wrappings = [await wrappingOf(bucket, 'key', uploadId)];
  assert.equal(wrappings[0]?.dataKey, sharedKey, 'the data key is shared');
  for (const pass of [1, 2]) {
    await outdate();
    assert.match(await rekey(bucket, {}, null), /<Rekeyed>1</);
    const wrapping = await wrappingOf(bucket, 'key', uploadId);
    for (const earlier of wrappings) assert.notDeepEqual(wrapping, earlier, `pass ${pass}`);
    wrappings.push(wrapping);
  }
}

let sealGeneration = 0;

for (const [subject, write] of Object.entries(writes)) {
  const name = subject.replaceAll(' ', '-');

  test(`a rekey of ${subject} under DSSE-KMS wraps no second key for a data key and generation`, () =>
    assertNoReuse(
      `layers-${name}`,
      (path) => write(path, TWO_LAYERS),
      () => kms.call('RotateKeyOnDemand', { KeyId: keyArn }),
    ));

  test(`a rekey of ${subject} under SSE-S3 wraps no second key for a data key and generation`, async () => {
    // A rotation of the seal renews the root key before the bucket's key. What is written between the two
    // is outdated, although the root key and its shared data key are current.
    await roots.renew(ACCOUNT, ++sealGeneration);
    let next = sealGeneration;
    await assertNoReuse(
      name,
      (path) => write(path, {}),
      async () => {
        sealGeneration = next++;
        const bucket = (await getBucket(rows, name)) ?? assert.fail(name);
        await bucketKeyRenewer.renew(bucket, { sealGeneration, isStolen: false }, { s3: shared, roots });
      },
    );
  });
}
