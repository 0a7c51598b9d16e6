/** The jobs that delete unreferenced content, on a database whose scans lack rows. */
import assert from 'node:assert/strict';
import { existsSync, renameSync, writeFileSync } from 'node:fs';
import { test } from 'node:test';
import { tallyBucket, UnknownContentError } from '../../src/custody-report/collect/shared/tallied-rows.ts';
import { tables } from '../../src/operator/subsystems.ts';
import { noAmounts } from '../../src/platform/database/charges.ts';
import { StoreError } from '../../src/platform/database/contract.ts';
import { DeletionGuard, UnconfirmedError } from '../../src/platform/database/deletion-guard.ts';
import { engineAuthenticator } from '../../src/platform/database/engine-authenticator.ts';
import {
  countIfNew,
  countTable,
  recount,
  recountKeepingObjects,
  repairTallies,
} from '../../src/platform/database/recount.ts';
import { dropEndedParts } from '../../src/s3/model/multipart/uploads.ts';
import { getBucket, getObject } from '../../src/s3/model/rows.ts';
import { type Folder, foreignContent } from '../../src/s3/model/storage/folder-checks.ts';
import { type SweepParts, sweep } from '../../src/s3/model/storage/sweep.ts';
import { readPartList } from '../../src/s3/model/stored-object.ts';
import { requireNoDamagedRows } from '../../src/seal-rotation/rotation.ts';
import { temporaryRows } from '../platform/database/temporary.ts';
import { element } from '../support/any-service.ts';
import { damageRow, deleteRow } from '../support/rows.ts';
import { countFiles, deletionGuard, files, kms, LARGE, packs, rows, send, shared } from './in-process.ts';

const { store } = kms;
const { reclaimer } = shared;
const counting = { ...kms, tables };
const objectOf = async (key: string) => (await getObject(rows, 'files', key))?.value ?? assert.fail(key);

const listParts: SweepParts['partFilesOf'] = async (content) => {
  const bucket = (await getBucket(rows, content.bucket)) ?? assert.fail();
  return (await readPartList(bucket, content.key, content, shared)).parts.map(({ generation }) => generation);
};
const runSweep = (partFilesOf = listParts) =>
  sweep({ rows, deletionGuard, reclaimer, files, packs, partFilesOf, scratch: kms.folder });

function compact(): Promise<void> {
  reclaimer.addGarbage(1);
  return reclaimer.freeDiskSpace();
}

function addOrphan(path = files.path(files.newName())): string {
  writeFileSync(path, 'sealed');
  return path;
}

/** Uploads one part, and returns a function that completes the upload. */
async function beginUpload(path: string) {
  const upload = `${path}?uploadId=${element((await send('POST', `${path}?uploads`)).xml, 'UploadId')}`;
  const etag = (await send('PUT', `${upload}&partNumber=1`, 'part')).headerOf('etag');
  const part = `<Part><PartNumber>1</PartNumber><ETag>${etag}</ETag></Part>`;
  return () => send('POST', upload, `<CompleteMultipartUpload>${part}</CompleteMultipartUpload>`);
}

/** Hides the first row under a prefix without changing the ledger, until the result is disposed of. */
async function hideRow(table: string, prefix: string): Promise<AsyncDisposable> {
  const [row = assert.fail(table)] = await store.scan(table, prefix, { limit: 1 });
  await store.commit({ repairs: [{ table, id: row.id, foundMac: row.mac, row: undefined }] });
  rows.clearCache();
  return {
    async [Symbol.asyncDispose]() {
      await store.commit({ repairs: [{ table, id: row.id, foundMac: undefined, row }] });
      rows.clearCache();
      await recount(counting);
      assert.equal(await deletionGuard.findInconsistency(), undefined);
    },
  };
}

await send('PUT', '/files');
await send('PUT', '/files/large', LARGE);
await beginUpload('/files/unfinished');
await send('PUT', '/versions', '', { 'x-amz-bucket-object-lock-enabled': 'true' });
for (let i = 0; i < 2; i++) await send('PUT', '/versions/a', LARGE);

for (const table of ['object', 'object-version', 'upload-part'])
  test(`a sweep deletes nothing while a row of ${table} is hidden`, async () => {
    const before = await countFiles();
    await using _ = await hideRow(table, '');
    await assert.rejects(runSweep(), UnconfirmedError);
    assert.match((await deletionGuard.findInconsistency()) ?? '', /a scan of the table/);
    await repairTallies(counting);
    await assert.rejects(runSweep(), UnconfirmedError, 'an automatic recount has erased the evidence');
    assert.equal(await countFiles(), before);
  });

test('a row that a scan repeats does not make up for a hidden one', async (t) => {
  const readSnapshot = await store.readSnapshot();
  const nextOf = async (table: string) =>
    (await readSnapshot.nextOf(table)).map((row, _, [first = row]) => first);
  t.mock.method(store, 'readSnapshot', async () => ({ ...readSnapshot, nextOf }), { times: 1 });
  await assert.rejects(runSweep(), UnconfirmedError);
  await recount(counting);
});

test('an upload whose row is hidden keeps its parts', async () => {
  await using _ = await hideRow('upload', '');
  await assert.rejects(dropEndedParts(shared, deletionGuard), UnconfirmedError);
  assert.equal(await store.count('upload-part', ''), 1);
});

test('a bucket whose only object is hidden is not deleted', async () => {
  await using _ = await hideRow('object', 'files/');
  await assert.rejects(send('DELETE', '/files'), { code: 'BucketNotEmpty' });
});

for (const count of [repairTallies, countIfNew, recountKeepingObjects])
  test(`${count.name} does not make a bucket with a missing object appear empty`, async () => {
    const bucket = count.name.toLowerCase();
    await send('PUT', `/${bucket}`);
    await send('PUT', `/${bucket}/a`, 'small');
    await hideRow('object', `${bucket}/`);
    await deleteRow(rows, countTable.name, 'last');
    try {
      await count(counting);
      await assert.rejects(tallyBucket(rows, bucket), UnknownContentError);
      await assert.rejects(send('DELETE', `/${bucket}`), { code: 'BucketNotEmpty' });
      assert.notEqual(await rows.tallies(bucket), undefined, 'each question would start another recount');
      assert.equal((await tallyBucket(rows, 'files')).versions.length, 1);
    } finally {
      await recount(counting);
    }
    await send('DELETE', `/${bucket}`);
  });

test('a bucket whose hidden object was tallied as unreadable is not deleted', async () => {
  await send('PUT', '/unreadable');
  await send('PUT', '/unreadable/a', 'small');
  await damageRow(kms, 'object', 'unreadable/a');
  await recount(counting);
  await hideRow('object', 'unreadable/');
  const deletion = send('DELETE', '/unreadable').finally(() => recount(counting));
  await assert.rejects(deletion, { code: 'BucketNotEmpty' });
});

test('a bucket is not deleted while its tallies are unknown', async (t) => {
  await send('PUT', '/uncounted');
  t.mock.method(store, 'tallies', async () => [], { times: 1 });
  await assert.rejects(send('DELETE', '/uncounted'), { code: 'ServiceUnavailable' });
  await send('DELETE', '/uncounted');
});

test('counts are not evidence before a recount, or if the structure is damaged after it', async (t) => {
  const orphan = addOrphan();
  await deleteRow(rows, countTable.name, 'last');
  await assert.rejects(runSweep(), UnconfirmedError);
  await recount(counting);
  const { mock } = t.mock.method(store, 'verify', () => Promise.reject(new StoreError('corrupt', 'damaged')));
  await assert.rejects(runSweep(), { code: 'corrupt' });
  {
    await using _ = await hideRow('object', '');
    await assert.rejects(recount(counting), { code: 'corrupt' });
  }
  assert.ok(existsSync(orphan));
  mock.restore();
  assert.equal((await runSweep()).removed, 1);
});

test('the row key is not retired while damage may hide rows', async (t) => {
  t.mock.method(store, 'verify', () => Promise.reject(new StoreError('corrupt', 'damaged')));
  const authenticator = engineAuthenticator(kms.engine);
  await assert.rejects(requireNoDamagedRows({ store, tables, authenticator }), { code: 'corrupt' });
});

test('an unreferenced file is kept while an object lacks its file', async () => {
  const path = files.path((await objectOf('large')).generation);
  const other = files.path(files.newName());
  renameSync(path, other);
  await assert.rejects(runSweep(), UnconfirmedError);
  renameSync(other, path);
  assert.equal((await runSweep()).removed, 0);
});

test('content is foreign to a database that has never had a bucket', async (t) => {
  const isForeign = (of: Folder['rows']) => foreignContent({ rows: of, files, packs }, kms.folder).exists();
  assert.equal(await isForeign(rows), false);
  assert.equal(await isForeign(await temporaryRows(t)), true);
  assert.equal(await isForeign(rows), true, 'a new bucket and a restart have erased the evidence');
});

test('no scan is confirmed while rows contradict the audit log', async () => {
  const freshRows = { refused: new Set(['key']) };
  const guard = new DeletionGuard({ store, rows, freshRows, log: { error: assert.fail } });
  await assert.rejects(guard.check(), UnconfirmedError);
  freshRows.refused.clear();
  await guard.check();
});

test('a missing object stays counted after the record of the last recount is lost', async () => {
  await using _ = await hideRow('object', '');
  await deleteRow(rows, countTable.name, 'last');
  await countIfNew(counting);
  await assert.rejects(runSweep(), UnconfirmedError);
});

test('an automatic recount corrects a row that was counted in the wrong bucket', async () => {
  const entry = { ...noAmounts(), account: '', table: 'object' };
  await store.commit({
    entries: [
      { ...entry, bucket: 'files', rowCount: 1 },
      { ...entry, bucket: 'filez', rowCount: -1 },
    ],
  });
  await repairTallies(counting);
  assert.equal((await runSweep()).removed, 0);
});

test('the file of a damaged object that was deleted is reclaimed without a recount', async () => {
  await send('PUT', '/files/damaged', LARGE);
  await damageRow(kms, 'object', 'files/damaged');
  await send('DELETE', '/files/damaged');
  assert.equal((await runSweep()).removed, 1);
});

test('a sweep on a busy server reclaims space, and keeps uploads and downloads in progress', async () => {
  await (await beginUpload('/files/joined'))();
  const complete = await beginUpload('/files/completed');
  const endDownload = reclaimer.retain((await objectOf('joined')).generation);
  const orphan = addOrphan();
  const changeMeanwhile = async () => {
    await complete();
    await send('PUT', '/files/large', LARGE);
    await send('DELETE', '/files/joined');
    await files.finishRemovals();
    throw new Error('the part list has been deleted');
  };
  const commit = async () => assert.equal((await runSweep(changeMeanwhile)).removed, 1);
  await send('PUT', '/files/uncommitted', LARGE, {}, { commit });
  assert.ok(!existsSync(orphan));
  assert.equal((await runSweep()).removed, 0);
  endDownload();
});

test('compaction keeps all packs while a row is hidden or a pack is missing', async () => {
  await compact();
  await send('PUT', '/files/small', 'small');
  const pack = packs.path((await objectOf('small')).place ?? assert.fail());
  {
    await using _ = await hideRow('object', 'files/small');
    await compact();
    assert.ok(existsSync(pack));
  }
  const other = packs.path({ pack: files.newName() });
  renameSync(pack, other);
  await compact();
  renameSync(other, pack);
  addOrphan(other);
  await compact();
  assert.deepEqual([pack, other].map(existsSync), [true, false]);
});
