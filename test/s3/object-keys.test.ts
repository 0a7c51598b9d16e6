/** Reads that run at the same time share the unwrapping of a data key. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { mock, test } from 'node:test';
import type { AccountId } from '../../src/base/ids.ts';
import { DataKeys } from '../../src/platform/service/data-keys.ts';
import { ObjectKeys, type Wrap } from '../../src/s3/envelope/key-wrapping.ts';
import { ObjectKey } from '../../src/s3/envelope/object-key.ts';
import { newCall } from '../support/calls.ts';

const dataKey = randomBytes(32);
const binding = { bucket: 'papers', key: 'a', version: 'null', generation: randomBytes(16) };
const objectKey = ObjectKey.generate().wrap(dataKey, binding).toString('base64');
const underRoot = { by: 's3-root', dataKey: 'AAAA', objectKey } as const;

function createKeys() {
  const unwrap = mock.fn(async () => Buffer.from(dataKey));
  const keys = new ObjectKeys(
    { unwrap, current: assert.fail, generate: assert.fail },
    new DataKeys(async () => ({ Plaintext: await unwrap() })),
  );
  const open = (wrap: Exclude<Wrap, { by: 'customer' }> = underRoot, account = '1', arn = 'papers') =>
    keys.open(binding, account as AccountId, wrap, { arn }, newCall());
  return { open, unwrap: unwrap.mock };
}

test('concurrent reads share one call of the engine, and its answer is erased and not kept', async () => {
  const { open, unwrap } = createKeys();
  await Promise.all([open(), open(), open()]);
  assert.equal(unwrap.callCount(), 1);
  assert.deepEqual(await unwrap.calls[0]?.result, Buffer.alloc(32));
  await open();
  assert.equal(unwrap.callCount(), 2);
});

test('another account, context or data key gets a call of its own, and so does each read under KMS', async () => {
  const { open, unwrap } = createKeys();
  const underKms = { ...underRoot, by: 'kms', keyArn: 'key', materialId: 'material' } as const;
  const reads = [
    open(),
    open(underRoot, '2'),
    open(underRoot, '1', 'other'),
    open({ ...underRoot, dataKey: 'BBBB' }),
    open(underKms),
    open(underKms),
  ];
  await Promise.all(reads);
  assert.equal(unwrap.callCount(), reads.length);
});

test('a failure reaches every waiting read, but no later one', async () => {
  const { open, unwrap } = createKeys();
  unwrap.mockImplementationOnce(() => Promise.reject(new Error('the engine has stopped')));
  await Promise.all([open(), open()].map((read) => assert.rejects(read, /the engine has stopped/)));
  assert.ok((await open()) instanceof ObjectKey);
});
