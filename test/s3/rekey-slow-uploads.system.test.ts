/** An upload that begins before a rekey and ends after it must not be stored under the old key. */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { MAX_MOVES } from '../../src/s3/model/objects/superseded-write.ts';
import { anyCaller, element, succeeded } from '../support/any-service.ts';
import { startServer } from '../support/server.ts';
import { s3Caller } from './s3-raw.ts';

const server = await startServer();
after(() => server.stop());
const [s3, call] = [s3Caller(server), anyCaller(server)];

const KEY_ID = 'x-amz-server-side-encryption-aws-kms-key-id';
const under = (key: string) => ({ 'x-amz-server-side-encryption': 'aws:kms', [KEY_ID]: key });
const createKey = async (): Promise<string> =>
  JSON.parse(succeeded(await call('kms:CreateKey'))).KeyMetadata.Arn;
const [old, next] = [await createKey(), await createKey()];

async function rekey(bucket: string, query = ''): Promise<void> {
  let marker = '';
  do marker = element(succeeded(await s3('POST', `/${bucket}?rekey${query}&marker=${marker}`)), 'NextMarker');
  while (marker !== '');
}

/** The server asks for a body of this size only once it has wrapped the object's key. */
const body = 'x'.repeat(100_000);

async function uploadAround(bucket: string, beforeBody: () => Promise<unknown>, headers = {}) {
  succeeded(await s3('PUT', `/${bucket}`));
  return (await s3('PUT', `/${bucket}/folder/a`, { body, headers, beforeBody })).code;
}

test('an upload under the earlier default is refused, and its retry gets the new key', async () => {
  assert.equal(await uploadAround('default', () => rekey('default', `&key-id=${next}`)), 'SlowDown');
  assert.equal((await s3('HEAD', '/default/folder/a')).status, 404);
  assert.equal((await s3('PUT', '/default/folder/a', { body })).headers[KEY_ID], next);
});

test('an upload that names the old key is refused if its folder has moved, but not if another has', async () => {
  const move = (bucket: string, prefix: string) => () => rekey(bucket, `&key-id=${next}&prefix=${prefix}`);
  assert.equal(await uploadAround('inside', move('inside', 'folder'), under(old)), 'SlowDown');
  assert.equal(await uploadAround('outside', move('outside', 'other'), under(old)), undefined);
});

test('a later rekey does not hide that the folder of an upload has moved', async () => {
  const moves =
    (bucket: string, ...prefixes: string[]) =>
    async () => {
      for (const prefix of prefixes) await rekey(bucket, `&key-id=${next}&prefix=${prefix}`);
      await rekey(bucket);
    };
  assert.equal(await uploadAround('first', moves('first', 'folder', 'other'), under(old)), 'SlowDown');
  assert.equal(await uploadAround('neither', moves('neither', 'one', 'two'), under(old)), undefined);
  const many = Array.from({ length: MAX_MOVES }, (_, index) => `other-${index}`);
  assert.equal(await uploadAround('many', moves('many', 'folder', ...many), under(old)), 'SlowDown');
  const beforeBody = () => rekey('many');
  succeeded(await s3('PUT', '/many/folder/b', { body, headers: under(old), beforeBody }));
});

test('an upload under material that was rotated away is refused after a rekey, but not without one', async () => {
  const rotate = async () => succeeded(await call('kms:RotateKeyOnDemand', { KeyId: old }));
  const renew = () => rotate().then(() => rekey('renewed'));
  assert.equal(await uploadAround('renewed', renew, under(old)), 'SlowDown');
  assert.equal(await uploadAround('rotated', rotate, under(old)), undefined);
});

test('after a move to SSE-S3, an upload under a KMS key is refused, and one under SSE-S3 is stored', async () => {
  const move = (bucket: string) => () => rekey(bucket, '&key-id=AES256');
  assert.equal(await uploadAround('back', move('back'), under(old)), 'SlowDown');
  assert.equal(await uploadAround('stays', move('stays')), undefined);
});

test('an upload that has the right key already is stored', async () => {
  assert.equal(await uploadAround('right', () => rekey('right', `&key-id=${next}`), under(next)), undefined);
  assert.equal(await uploadAround('plain', () => rekey('plain')), undefined);
});
