/**
 * Interleavings that random calls rarely reach: a call reads, other calls commit, and then the first
 * continues.
 */

import assert from 'node:assert/strict';
import { after, beforeEach, test } from 'node:test';
import { HttpHead } from '../../src/base/net/http-head.ts';
import { openRows } from '../../src/platform/database/rows.ts';
import type { S3 } from '../../src/s3/dependencies.ts';
import { EarlyReply } from '../../src/s3/model/early-reply.ts';
import { ObjectReads } from '../../src/s3/model/object-reads.ts';
import { PinnedRows } from '../../src/s3/model/pinned-rows.ts';
import { bucketTable, type ObjectRow, type StoredBucket } from '../../src/s3/model/rows.ts';
import { requireObject, tagsOf } from '../../src/s3/model/stored-object.ts';
import { findVersion } from '../../src/s3/model/versions/find-version.ts';
import { predictVersion } from '../../src/s3/model/versions/predict-version.ts';
import { VersionChange } from '../../src/s3/model/versions/version-change.ts';
import { operationTable } from '../../src/s3/operations/index.ts';
import { createRequest, parseRequestTarget } from '../../src/s3/operations/shared/request.ts';
import { toPipelineDeclaration } from '../../src/s3/requests/authorization.ts';
import { findOperation } from '../../src/s3/requests/find-operation.ts';
import { HmacAuthenticator } from '../platform/database/hmac-authenticator.ts';
import { temporaryStore } from '../platform/database/temporary.ts';
import { newCall, US_EAST } from '../support/calls.ts';
import { overwriteRow } from '../support/rows.ts';
import { shared } from './in-process.ts';

const { store, destroy } = await temporaryStore();
after(destroy);
const rows = await openRows(store, new HmacAuthenticator());
const conflict = { code: 'conflict' };
const key = 'key';

let bucket: StoredBucket;
beforeEach(async () => {
  const name = crypto.randomUUID();
  await overwriteRow(rows, 'bucket', name, { region: US_EAST, versioning: 'Enabled' });
  bucket = (await rows.get(bucketTable, name)) ?? assert.fail();
});

const begin = () => VersionChange.begin(bucket, key, rows);
const find = async (version: string) => (await findVersion(bucket, key, version, rows)) ?? assert.fail();

async function prepareAddition(kind: 'object' | 'marker') {
  const versions = await begin();
  const name = await versions.nextName();
  if (kind === 'object') versions.put({ ...name, generation: '00', head: '' } as ObjectRow);
  else versions.putMarker({ ...name, marker: true, modified: 0 });
  return { change: versions.change, version: String(name.version) };
}
async function prepareRemoval(version: string) {
  const versions = await begin();
  await versions.remove([await find(version)]);
  return versions.change;
}
async function add(kind: 'object' | 'marker'): Promise<string> {
  const { change, version } = await prepareAddition(kind);
  await rows.commit(change);
  return version;
}
const remove = async (version: string) => rows.commit(await prepareRemoval(version));

test('a write conflicts with any newer delete marker, not only the next one', async () => {
  const { change } = await prepareAddition('object');
  const next = await add('marker');
  await add('marker');
  await remove(next);
  await assert.rejects(rows.commit(change), conflict);
});

test('removing the current version conflicts if the delete marker below it is gone', async () => {
  await add('object');
  const marker = await add('marker');
  const change = await prepareRemoval(await add('object'));
  await remove(marker);
  await assert.rejects(rows.commit(change), conflict);
});

test('removing a version that was briefly current does not remove its predecessor', async () => {
  const first = await add('object');
  const versions = await begin();
  const second = await add('object');
  const found = await find(second);
  // Behind a marker the current row is deleted, so the first version returns with the same row version and
  // MAC.
  const marker = await add('marker');
  await remove(second);
  await remove(marker);
  await versions.remove([found]);
  await assert.rejects(rows.commit(versions.change), conflict);
  await find(first);
});

for (const existed of [true, false])
  test(`a call authorized by tags does not get an object ${existed ? 'replaced' : 'created'} since`, async () => {
    if (existed) await add('object');
    const keys = { bucketKey: async () => ({ openMetadata: () => ({}) }) };
    const s3 = { rows, keys, objectReads: new ObjectReads() } as unknown as S3;
    await tagsOf(bucket, { key }, s3);
    await add('object');
    await assert.rejects(requireObject(bucket, { key }, s3), conflict);
  });

test('a version that changes tables before every read is found', async () => {
  const version = await add('object');
  let marker: string | undefined = await add('marker');
  const moving = new PinnedRows(rows);
  moving.get = async (table, id) => {
    const row = await rows.get(table, id);
    if (marker !== undefined) await remove(marker);
    marker = marker === undefined ? await add('marker') : undefined;
    return row;
  };
  assert.equal((await findVersion(bucket, key, version, moving))?.value.version, version);
});

for (const [method, target, copies] of [
  ['GET', '?delimiter=e'],
  ['GET', '?list-type=2'],
  ['GET', '?versions'],
  ['GET', '?uploads'],
  ['GET', '/key'],
  ['HEAD', '/key'],
  ['GET', '/key?tagging'],
  ['GET', '/key?acl'],
  ['DELETE', `/key?uploadId=${'0'.repeat(32)}`],
  ['PUT', '/key', true],
] as const)
  test(`${copies ? 'a copy' : `${method} ${target}`} does not read a new bucket of the same name`, async () => {
    await add('object');
    await overwriteRow(rows, 'bucket', 'copies', { region: US_EAST, encryption: { algorithm: 'AES256' } });
    const path = `/${copies ? 'copies' : bucket.id}${target}`;
    const head = new HttpHead(method, path, copies ? ['x-amz-copy-source', `${bucket.id}/key`] : [], '');
    const request = createRequest(head, parseRequestTarget(head), {});
    const row = findOperation(operationTable, method, request, copies);
    const input = { ...request, request, customerKeys: {}, input: await row.decode(request) };
    const { resolve, run } = toPipelineDeclaration(row).bind({ s3: { ...shared, rows } }, '');
    const call = newCall();
    const { resolved } = await resolve(input, call);
    await overwriteRow(rows, 'bucket', bucket.id, { ...bucket.value, key: 'of another tenant' });
    await assert.rejects(async () => run(input, call, resolved), { code: 'NoSuchBucket' });
  });

test('a long copy keeps the version id that it has sent, unless that is no longer the newest', async () => {
  const predicted = await predictVersion(bucket, key, rows);
  const sent = new EarlyReply();
  const unsent = new EarlyReply();
  assert.equal(sent.send(), undefined);
  for (const reply of [sent, unsent]) reply.offer([], predicted);
  assert.deepEqual(sent.send(), ['x-amz-version-id', predicted]);
  await add('object');
  const { version } = await prepareAddition('object');
  assert.deepEqual(
    [sent.settle(version), unsent.settle(version), unsent.send()],
    [predicted, version, undefined],
  );
  for (const next of [undefined, await predictVersion(bucket, key, rows)])
    assert.throws(() => sent.settle(next), { code: 'SlowDown' });
  assert.throws(() => sent.offer(['x-amz-copy-source-version-id', version]), { code: 'SlowDown' });
});
