/** What callers of S3 see if content is lost, a part of the server fails, or two calls race. */
import assert from 'node:assert/strict';
import { rmSync } from 'node:fs';
import { test } from 'node:test';
import { ServiceError } from '../../src/base/errors.ts';
import { EngineError } from '../../src/keys/engine/protocol/messages.ts';
import { BucketError } from '../../src/platform/bucket/errors.ts';
import { ItemDamaged } from '../../src/platform/service/disclosure.ts';
import { AlteredObject, MissingObject } from '../../src/s3/envelope/object-errors.ts';
import { translateKmsErrors } from '../../src/s3/model/kms-errors.ts';
import { partTable } from '../../src/s3/model/multipart/upload-rows.ts';
import { getBucket, getObject, objectTable } from '../../src/s3/model/rows.ts';
import { contentsOf } from '../../src/s3/model/stored-object.ts';
import { placeOfVersion, versionTable } from '../../src/s3/model/versions/version-rows.ts';
import { bucketDisclosure } from '../../src/s3/operator/disclosure.ts';
import { bucketKeyRenewer } from '../../src/s3/operator/seal-rotation.ts';
import { clientErrorOf } from '../../src/s3/requests/client-errors.ts';
import { element } from '../support/any-service.ts';
import { ACCOUNT, root } from '../support/kms.ts';
import {
  dataKeys,
  files,
  keyArn,
  keyOf,
  LARGE,
  LOCKABLE,
  type Rivals,
  rekey,
  roots,
  rows,
  send,
  shared,
} from './in-process.ts';

const s3 = shared;
const SSE = 'x-amz-server-side-encryption';
const fault = new Error('the disk failed');
const fail = (): never => {
  throw fault;
};
const bucketNamed = async (name: string) => (await getBucket(rows, name)) ?? assert.fail(name);
const objectIn = async (bucket: string) => (await getObject(rows, bucket, 'key')) ?? assert.fail(bucket);

/** Creates a bucket with the object `key`. */
async function createObject(bucket: string, headers = {}, ofBucket = {}): Promise<void> {
  await send('PUT', `/${bucket}`, '', ofBucket);
  await send('PUT', `/${bucket}/key`, LARGE, headers);
}

/** Creates a bucket with an upload of one part. */
async function createUpload(bucket: string) {
  await send('PUT', `/${bucket}`);
  const path = `/${bucket}/key?uploadId=${element((await send('POST', `/${bucket}/key?uploads`)).xml, 'UploadId')}`;
  const putPart = (rivals?: Rivals) => send('PUT', `${path}&partNumber=1`, 'text', {}, rivals);
  const part = `<Part><PartNumber>1</PartNumber><ETag>${(await putPart()).headerOf('etag')}</ETag></Part>`;
  const [row = assert.fail()] = await rows.scan(partTable, `${bucket}/`, { limit: 1 });
  const complete = () => send('POST', path, `<CompleteMultipartUpload>${part}</CompleteMultipartUpload>`);
  return { path, putPart, complete, file: files.path(row.value.generation) };
}

await createObject('checked', {}, LOCKABLE);
await send('DELETE', '/checked/key');
const call = { caller: root(ACCOUNT), region: (await bucketNamed('checked')).value.region };

test('a legal order lists versions with their keys but no delete markers, and reports lost content', async () => {
  await createObject('ordered', { [SSE]: 'aws:kms', [`${SSE}-aws-kms-key-id`]: keyArn }, LOCKABLE);
  rmSync(files.path((await objectIn('ordered')).value.generation));
  await send('DELETE', '/ordered/key');
  const bucket = await bucketNamed('ordered');
  const [item = assert.fail(), ...others] = await Array.fromAsync(bucketDisclosure.items(bucket, '', { s3 }));
  assert.deepEqual([item.protection.by, others], ['kms', []]);
  await assert.rejects(
    Array.fromAsync(bucketDisclosure.read(bucket, item, { dataKeys, call }, { s3 })),
    ItemDamaged,
  );
});

test('an object with a lost part is refused before any byte is sent, and a rekey names it', async () => {
  const { complete, file } = await createUpload('lost');
  await complete();
  rmSync(file);
  await assert.rejects(send('GET', '/lost/key'), MissingObject);
  assert.match(await rekey('lost', {}), /damaged or missing/);
});

test('an object whose outer layer has the wrong wrapped key is refused as altered', async () => {
  await createObject('layers', { [SSE]: 'aws:kms:dsse', [`${SSE}-aws-kms-key-id`]: keyArn });
  const row = await objectIn('layers');
  const { wrap } = row.value;
  assert.ok(wrap.by === 'kms' && wrap.outer);
  const outer = { ...wrap.outer, objectKey: wrap.objectKey };
  await rows.commit(objectTable.update(row, { ...row.value, wrap: { ...wrap, outer } }));
  await assert.rejects(send('GET', '/layers/key'), AlteredObject);
});

test('a part is refused if its upload got a new key while it was sent', async () => {
  const { putPart, complete } = await createUpload('rekeyed');
  await assert.rejects(putPart({ read: () => rekey('rekeyed', {}) }), { code: 'SlowDown' });
  await complete();
});

test('an object is not stored if its bucket was deleted while it was sent', async () => {
  await send('PUT', '/deleted');
  const read = () => send('DELETE', '/deleted');
  await assert.rejects(send('PUT', '/deleted/key', 'text', {}, { read }), { code: 'NoSuchBucket' });
});

for (const moment of ['read', 'commit'] as const) {
  test(`a rekey fails if the server fails at the ${moment}, and moves nothing`, async () => {
    await createObject(`object-${moment}`);
    await createUpload(`upload-${moment}`);
    for (const kind of ['object', 'upload'])
      await assert.rejects(rekey(`${kind}-${moment}`, { [moment]: fail }), fault);
    assert.equal(await keyOf(`/object-${moment}/key`), undefined);
  });

  test(`an upload that is aborted before the ${moment} of a rekey counts as changed`, async () => {
    const { path } = await createUpload(`aborted-${moment}`);
    const abort = () => send('DELETE', path).then(() => files.finishRemovals());
    assert.match(await rekey(`aborted-${moment}`, { [moment]: abort }), /<Changed>1</);
  });
}

test('a renewal gives a bucket one new key, after which its objects are due for a rekey', async () => {
  await createObject('renewed');
  await rekey('renewed', {});
  const renew = async () =>
    bucketKeyRenewer.renew(
      await bucketNamed('renewed'),
      { sealGeneration: 2, isStolen: false },
      { s3, roots },
    );
  await renew();
  const current = await roots.current(ACCOUNT);
  assert.match(await rekey('renewed', {}), /<Rekeyed>1</);
  await renew();
  await roots.renew(ACCOUNT, 2);
  assert.equal(await roots.current(ACCOUNT), current);
  assert.match(await rekey('renewed', {}), /<Unchanged>1</);
});

test('a failure to read the policies is not reported as a refusal', async (t) => {
  t.mock.method(shared.authorizer, 'authorize', fail);
  await assert.rejects(send('HEAD', '/checked/none'), fault);
  await assert.rejects(
    send('POST', '/checked?delete', '<Delete><Object><Key>a</Key></Object></Delete>'),
    fault,
  );
});

test('clients get errors that they can retry if KMS is busy, or KMS or the storage fails', async () => {
  for (const [error, code] of [
    [new ServiceError('ThrottlingException'), 'ThrottlingException'],
    [new ServiceError('KMSInternalException', 'It failed.', 'server'), 'ServiceUnavailable'],
  ] as const)
    await assert.rejects(translateKmsErrors(() => Promise.reject(error))('Decrypt', call, {}), { code });
  const codeFor = (cause: Error) =>
    clientErrorOf(new ServiceError('InternalError', 'It failed.', 'server', cause)).code;
  assert.equal(codeFor(new BucketError('unavailable', 'The store does not answer.')), 'ServiceUnavailable');
  assert.equal(codeFor(Object.assign(new Error('no space'), { code: 'ENOSPC' })), 'InsufficientStorage');
});

test('the name of content cannot lead out of its folder', () => {
  assert.throws(() => files.path('../lockholm.db'), TypeError);
  assert.throws(() => s3.content.packs?.path({ pack: '../lockholm.db' }), TypeError);
});

test('a version that a listing finds both as current and as noncurrent is listed once', async () => {
  await createObject('moving', {}, LOCKABLE);
  const { value } = await objectIn('moving');
  await rows.commit(versionTable.insert(placeOfVersion('moving', 'key', value), value));
  assert.deepEqual((await send('GET', '/moving?versions')).xml.match(/<Version>/g), ['<Version>']);
});

test('with content in a bucket, only the deletion of an object with parts needs the engine', async (t) => {
  await createObject('whole');
  await (await createUpload('parts')).complete();
  t.mock.method(s3.keys, 'bucketKey', () => Promise.reject(new EngineError('unavailable', 'it has ended')));
  const inBucket = { ...s3, content: { ...s3.content, packs: undefined } };
  const toDelete = async (name: string) =>
    contentsOf(await bucketNamed(name), 'key', await objectIn(name), inBucket);
  assert.equal((await toDelete('whole')).generation, (await objectIn('whole')).value.generation);
  await assert.rejects(toDelete('parts'), EngineError);
});
