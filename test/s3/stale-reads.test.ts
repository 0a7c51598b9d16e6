/** Interleavings that random calls rarely reach: a call reads, other calls commit, and then the first continues. */

import assert from 'node:assert/strict';
import { after, beforeEach, test } from 'node:test';
import { openRows } from '../../src/platform/database/rows.ts';
import { ObjectReads } from '../../src/services/s3/model/object-reads.ts';
import { bucketTable, type ObjectRow, type StoredBucket } from '../../src/services/s3/model/rows.ts';
import type { S3 } from '../../src/services/s3/model/s3.ts';
import { requireObject, tagsOf } from '../../src/services/s3/model/stored-object.ts';
import { findVersion } from '../../src/services/s3/model/versions/find-version.ts';
import { VersionChange } from '../../src/services/s3/model/versions/version-change.ts';
import { HmacAuthenticator } from '../database/hmac-authenticator.ts';
import { temporaryStore } from '../database/temporary.ts';
import { overwriteRow } from '../support/rows.ts';

const { store, destroy } = await temporaryStore();
after(destroy);
const rows = await openRows(store, new HmacAuthenticator());
const conflict = { code: 'conflict' };
const key = 'key';

let bucket: StoredBucket;
beforeEach(async () => {
  const name = crypto.randomUUID();
  await overwriteRow(rows, 'bucket', name, { versioning: 'Enabled' });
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
  // Behind a marker the current row is deleted, so the first version returns with the same row version and MAC.
  const marker = await add('marker');
  await remove(second);
  await remove(marker);
  await versions.remove([found]);
  await assert.rejects(rows.commit(versions.change), conflict);
  await find(first);
});

for (const existed of [true, false])
  test(`a call authorised by tags does not get an object ${existed ? 'replaced' : 'created'} since`, async () => {
    if (existed) await add('object');
    const keys = { bucketKey: async () => ({ openHead: () => ({}) }) };
    const s3 = { rows, keys, objectReads: new ObjectReads() } as unknown as S3;
    await tagsOf(bucket, { key }, s3);
    await add('object');
    await assert.rejects(requireObject(bucket, { key }, s3), conflict);
  });
