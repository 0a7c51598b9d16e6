/** The probe and the choice of checksums. client.system.test.ts changes uploads to real stores. */
import assert from 'node:assert/strict';
import type { IncomingMessage } from 'node:http';
import { type TestContext, test } from 'node:test';
import { probeChecksums } from '../../../src/platform/bucket/checksums.ts';
import { BucketClient } from '../../../src/platform/bucket/client.ts';
import type { Checksum } from '../../../src/platform/bucket/payload.ts';
import { PART_BYTES } from '../../../src/platform/bucket/upload.ts';
import { isChecksumProbe } from '../../support/faulty-proxy.ts';
import {
  type Behaviour,
  both,
  errorDocument,
  forbidProbe,
  type Reply,
  startChecksumStore,
} from './checksum-store.ts';

const answerCrc32 =
  (...reply: Reply) =>
  ({ headers }: IncomingMessage) =>
    headers['x-amz-checksum-crc32'] !== undefined && reply;

type Case = readonly [Behaviour, verified: Checksum | undefined | 'unknown', sent: string];

const stores: Record<string, Case> = {
  'verifies every checksum': [both('crc32', 'md5', 'sha256'), 'crc32', 'crc32 sha256'],
  'verifies only MD5': [both('md5'), 'md5', 'md5 sha256'],
  'has TLS and verifies every checksum': [
    { ...both('crc32', 'md5', 'sha256'), hasTls: true },
    'crc32',
    'crc32',
  ],
  'has TLS and verifies only MD5': [{ ...both('md5'), hasTls: true }, 'md5', 'md5'],
  'has TLS and verifies only SHA-256': [{ ...both('sha256'), hasTls: true }, 'sha256', 'md5 sha256'],
  'verifies only SHA-256': [both('sha256'), 'sha256', 'md5 sha256'],
  'verifies no checksum': [both(), undefined, 'md5 sha256'],
  'verifies CRC32 only for objects': [{ objects: ['crc32', 'md5'], parts: ['md5'] }, 'md5', 'md5 sha256'],
  'verifies CRC32 only for parts': [{ objects: ['md5'], parts: ['crc32', 'md5'] }, 'md5', 'md5 sha256'],
  'verifies nothing for parts': [{ objects: ['crc32'], parts: [] }, undefined, 'crc32 md5 sha256'],
  'does not implement CRC32': [
    { ...both(), intercept: answerCrc32(501, errorDocument('NotImplemented')) },
    undefined,
    'md5 sha256',
  ],
  'refuses even a right CRC32': [
    { ...both('md5'), intercept: answerCrc32(400, errorDocument('BadDigest')) },
    'md5',
    'md5 sha256',
  ],
  'forbids the probe': [{ ...both('crc32'), intercept: forbidProbe }, 'unknown', 'md5 sha256'],
  'answers a mismatch with a plain 400': [{ ...both('crc32'), mismatch: [400, ''] }, 'unknown', 'md5 sha256'],
  'answers a mismatch with another error': [
    { ...both('crc32'), mismatch: [400, errorDocument('InvalidRequest')] },
    'unknown',
    'md5 sha256',
  ],
  'answers a mismatch with a 503': [
    { ...both('crc32'), mismatch: [503, errorDocument('BadDigest')] },
    'unknown',
    'md5 sha256',
  ],
};

for (const [name, [behaviour, verified, checksums]] of Object.entries(stores))
  test(`a store that ${name} gets ${checksums}, and keeps nothing of the probe`, async (t) => {
    const { settings, kept, sent } = await startChecksumStore(t, behaviour);
    const bucket = new BucketClient(settings);
    await bucket.put('a', Buffer.from('first'));
    await bucket.waitForProbe(120_000);
    await bucket.put('a', Buffer.from('second'));
    assert.deepEqual(sent, ['md5 sha256', checksums]);
    const result = await probeChecksums(settings).catch(() => ({ verified: 'unknown' }));
    assert.equal(result.verified, verified);
    assert.deepEqual([...kept], ['/bucket/p/a']);
  });

/** Returns a client whose probe has chosen CRC32. */
async function startWithCrc32(t: TestContext, behaviour: Behaviour) {
  const { settings, sent } = await startChecksumStore(t, behaviour);
  const bucket = new BucketClient(settings, { attempts: 2 });
  await bucket.put('a', Buffer.from('first'));
  await bucket.waitForProbe(120_000);
  sent.length = 0;
  return { bucket, sent };
}

test('a multipart upload declares CRC32, and lists it for each part', async (t) => {
  const { bucket, sent } = await startWithCrc32(t, both('crc32'));
  assert.ok(await bucket.put('large', Buffer.alloc(PART_BYTES + 1)));
  assert.deepEqual(sent, ['crc32 sha256', 'crc32 sha256']);
});

test('a store that begins to refuse CRC32 gets MD5 again', async (t) => {
  let isReplaced = false;
  const refuse = answerCrc32(501, errorDocument('NotImplemented'));
  const intercept = (request: IncomingMessage) => isReplaced && refuse(request);
  const { bucket, sent } = await startWithCrc32(t, { ...both('crc32'), intercept });
  isReplaced = true;
  await assert.rejects(bucket.put('a', Buffer.from('second')), /NotImplemented/);
  await bucket.put('a', Buffer.from('third'));
  assert.deepEqual(sent, ['md5 sha256']);
});

test('a store that begins to ignore CRC32 gets MD5 again', async (t) => {
  const behaviour = both('crc32');
  const { bucket, sent } = await startWithCrc32(t, behaviour);
  Object.assign(behaviour, both('md5'));
  for (const key of ['b', 'c']) await bucket.put(key, Buffer.from(key));
  assert.deepEqual(sent, ['crc32 sha256', 'md5 sha256']);
});

test('uploads do not wait for a probe that stalls, and start no second one', async (t) => {
  const probes = new Set<string | undefined>();
  const { promise: stalled, resolve } = Promise.withResolvers<void>();
  function intercept(request: IncomingMessage) {
    if (!isChecksumProbe(request)) return false;
    probes.add(request.url);
    resolve();
    return 'stall';
  }
  const { settings, sent } = await startChecksumStore(t, { ...both('crc32'), intercept });
  const bucket = new BucketClient(settings);
  for (const key of ['a', 'b', 'c']) await Promise.all([bucket.put(key, Buffer.from(key)), stalled]);
  assert.deepEqual([sent.length, probes.size], [3, 1]);
});

test('a client that is closed during the probe still aborts its upload', async (t) => {
  const { settings, kept } = await startChecksumStore(t, both('crc32'));
  const bucket = new BucketClient(settings);
  await bucket.put('a', Buffer.from('first'));
  bucket.close();
  await bucket.waitForProbe(120_000);
  assert.deepEqual([...kept], ['/bucket/p/a']);
});
