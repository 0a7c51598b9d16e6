/** A rival or a fault gets in the way of work on objects and uploads. The operations run in this process. */

import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { DAY_MS } from '../../src/base/clock.ts';
import { ServiceError } from '../../src/base/errors.ts';
import type { RowsChange } from '../../src/platform/database/rows-contract.ts';
import { MissingObject } from '../../src/s3/envelope/object-errors.ts';
import { EarlyReply } from '../../src/s3/model/early-reply.ts';
import { runLifecycles } from '../../src/s3/model/lifecycle/lifecycle-runner.ts';
import { startUploadExpiry } from '../../src/s3/model/multipart/abandoned-uploads.ts';
import { partTable } from '../../src/s3/model/multipart/upload-rows.ts';
import { getBucket } from '../../src/s3/model/rows.ts';
import { openObject, useObject } from '../../src/s3/model/stored-object.ts';
import { writeObject } from '../../src/s3/model/writing/write.ts';
import { completeMultipartUpload } from '../../src/s3/operations/complete-multipart-upload.ts';
import { internalRequest } from '../../src/s3/requests/internal-request.ts';
import { element } from '../support/any-service.ts';
import { newCall } from '../support/calls.ts';
import { withFaults } from '../support/faults.ts';
import { ACCOUNT } from '../support/kms.ts';
import {
  clock,
  countFiles,
  deletionGuard,
  files,
  keyArn,
  keyOf,
  LARGE,
  LOCKABLE,
  rekey,
  roots,
  rows,
  send,
  shared,
} from './in-process.ts';

const s3 = shared;
const call = newCall({ account: ACCOUNT });
/** Markers that start a rekey at its uploads, or at its versions. */
const [AT_UPLOADS, AT_VERSIONS] = [':', '0:'].map((text) => Buffer.from(text).toString('base64url'));

async function createBucket(name: string, headers = {}) {
  await send('PUT', `/${name}`, '', headers);
  return (await getBucket(rows, name)) ?? assert.fail();
}

/** Begins an upload, and sends its only part. */
async function beginUpload(object: string) {
  const path = `${object}?uploadId=${element((await send('POST', `${object}?uploads`)).xml, 'UploadId')}`;
  const putPart = () => send('PUT', `${path}&partNumber=1`, LARGE);
  const part = `<Part><PartNumber>1</PartNumber><ETag>${(await putPart()).headerOf('etag')}</ETag></Part>`;
  const body = `<CompleteMultipartUpload>${part}</CompleteMultipartUpload>`;
  return { path, body, putPart, complete: () => send('POST', path, body) };
}

/** Runs the rival once, when the next call lists the parts of an upload. */
function atScanOfParts(t: TestContext, moment: 'before' | 'after', rival: () => Promise<unknown>): void {
  const scan: typeof rows.scan = async (table, ...range) => {
    if (table.name !== partTable.name) return rows.scan(table, ...range);
    faults.scan = rows.scan.bind(rows);
    const earlier = await rows.scan(table, ...range);
    await rival();
    await files.finishRemovals();
    return moment === 'after' ? earlier : rows.scan(table, ...range);
  };
  const faults = { scan };
  t.mock.property(shared, 'rows', withFaults(rows, faults));
}

type Commit = (_: unknown, __: unknown, change: RowsChange) => Promise<void>;
const later = { clock: { now: () => clock.time + 3 * DAY_MS }, mayDestroy: async () => true };
const expiries = {
  rule: (commit: Commit, areDeletionsHeld = () => false) =>
    runLifecycles({ ...later, s3, areDeletionsHeld, commit }),
  age(commit: Commit, areDeletionsHeld = () => false) {
    const { promise, resolve } = Promise.withResolvers<unknown>();
    const reclaimer = withFaults(shared.reclaimer, { runInBackground: (work) => resolve(work(shared.rows)) });
    startUploadExpiry({ deletionGuard, ...shared, ...later, reclaimer, days: 1, areDeletionsHeld, commit })();
    return promise;
  },
};
const ABORT_RULE =
  '<LifecycleConfiguration><Rule><Status>Enabled</Status><Filter/><AbortIncompleteMultipartUpload>' +
  '<DaysAfterInitiation>1</DaysAfterInitiation></AbortIncompleteMultipartUpload></Rule></LifecycleConfiguration>';

for (const [name, expire] of Object.entries(expiries)) {
  test(`expiry by ${name} keeps the parts if the account is suspended or the commit fails`, async () => {
    await send('PUT', `/kept-${name}`);
    await send('PUT', `/kept-${name}?lifecycle`, ABORT_RULE);
    const upload = await beginUpload(`/kept-${name}/key`);
    await expire(
      (_, __, change) => rows.commit(change),
      () => true,
    );
    await assert.rejects(
      expire(() => Promise.reject(new Error('the database failed'))),
      /database failed|rules of bucket kept-rule failed/,
    );
    assert.match((await upload.complete()).xml, /<ETag>/);
  });

  test(`expiry by ${name} skips an upload that has just changed, and ends the next`, async () => {
    await send('PUT', `/${name}`);
    await send('PUT', `/${name}?lifecycle`, ABORT_RULE);
    const [first, second] = [await beginUpload(`/${name}/a`), await beginUpload(`/${name}/b`)];
    await expire(async (_, __, change) => {
      await send('POST', `/${name}?rekey&key-id=${keyArn}&prefix=a&marker=${AT_UPLOADS}`);
      await rows.commit(change);
    });
    assert.match((await first.complete()).xml, /<ETag>/);
    await assert.rejects(second.complete(), { code: 'NoSuchUpload' });
  });
}

test('an upload is completed although a rekey replaces its key meanwhile', async (t) => {
  await send('PUT', '/rekeyed');
  const upload = await beginUpload('/rekeyed/key');
  atScanOfParts(t, 'before', () => rekey('rekeyed', {}));
  await upload.complete();
  assert.equal(await keyOf('/rekeyed/key'), keyArn);
});

test('an upload is completed although a retry sends its part again meanwhile', async (t) => {
  await send('PUT', '/resent');
  const upload = await beginUpload('/resent/key');
  atScanOfParts(t, 'after', upload.putPart);
  assert.match((await upload.complete()).xml, /<ETag>/);
});

test('a repeated completion fails if it has already sent the id of another version', async () => {
  const bucket = await createBucket('repeated', LOCKABLE);
  const { path, body, complete } = await beginUpload('/repeated/key');
  const version = (await complete()).headerOf('x-amz-version-id') ?? '';
  const early = new EarlyReply();
  early.offer([], version.slice(0, -1) + (version.endsWith('0') ? '1' : '0'));
  early.send();
  const { input } = (await internalRequest('POST', path, Buffer.from(body))).input;
  const target = { name: bucket.id, key: 'key', bucket, early, may: async () => true };
  await assert.rejects(async () => completeMultipartUpload.run(input as never, target, call, s3), {
    code: 'SlowDown',
  });
});

test('a deleted multipart object is not opened, although another reader still keeps its parts', async (t) => {
  const bucket = await createBucket('deleted');
  await (await beginUpload('/deleted/key')).complete();
  const found = await useObject(bucket, { key: 'key' }, s3, (object) => object);
  const first = await openObject(bucket, 'key', found, call, s3);
  t.after(() => first.close());
  await send('DELETE', '/deleted/key');
  await assert.rejects(openObject(bucket, 'key', found, call, s3), MissingObject);
});

test('a read gives up on an object that is overwritten five times in a row', async () => {
  const bucket = await createBucket('busy');
  await send('PUT', '/busy/key', LARGE);
  let overwrites = 0;
  const read = useObject(bucket, { key: 'key' }, s3, async (found) => {
    assert.ok(++overwrites <= 5);
    await send('PUT', '/busy/key', LARGE);
    await files.finishRemovals();
    return openObject(bucket, 'key', found, call, s3);
  });
  await assert.rejects(read, { code: 'conflict', message: /keeps being overwritten/ });
});

test('a body that ends early is refused under one layer or two, and leaves no file', async () => {
  const bucket = await createBucket('short');
  const before = await countFiles();
  for (const algorithm of ['AES256', 'aws:kms:dsse'] as const) {
    const payload = {
      length: LARGE.length + 1,
      trailers: new Map<string, string>(),
      async *[Symbol.asyncIterator]() {
        yield Buffer.from(LARGE);
      },
    };
    // The length must be blamed, and not the digest.
    const content = {
      payload,
      checks: { md5: 'of the whole body' },
      encryption: { algorithm, key: keyArn },
      context: undefined,
    };
    await assert.rejects(writeObject(content, 'key', bucket, call, s3), { code: 'IncompleteBody' });
  }
  assert.equal(await countFiles(), before);
});

test('a rekey changes the default key only with the permission for that', async (t) => {
  await send('PUT', '/denied');
  t.mock.method(shared.authorizer, 'authorize', (_: unknown, { action }: { action: string }) => {
    if (action === 's3:PutEncryptionConfiguration') throw new ServiceError('AccessDeniedException', 'denied');
  });
  await assert.rejects(rekey('denied', {}), /needs the permission s3:PutEncryptionConfiguration/);
  assert.equal(element((await send('GET', '/denied?encryption')).xml, 'SSEAlgorithm'), 'AES256');
});

test('a rekey of one name leaves the uploads of longer names alone', async () => {
  await send('PUT', '/exact');
  const upload = await beginUpload('/exact/key2');
  await send('POST', `/exact?rekey&key-id=${keyArn}&prefix=key&exact&marker=${AT_UPLOADS}`);
  await upload.complete();
  assert.equal(await keyOf('/exact/key2'), undefined);
});

test('a rekey moves an object whose root key has been replaced, once', async () => {
  await send('PUT', '/rooted');
  await send('PUT', '/rooted/key', 'text');
  const moved = async () =>
    element((await send('POST', `/rooted?rekey&marker=${AT_VERSIONS}`)).xml, 'Rekeyed');
  assert.equal(await moved(), '0');
  await roots.renew(ACCOUNT, 2);
  assert.deepEqual([await moved(), await moved()], ['1', '0']);
});
