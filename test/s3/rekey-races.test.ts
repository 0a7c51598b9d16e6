/** A client changes a version while a rekey works on it. The operations run in this process. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { QuotaError } from '../../src/platform/api/limits.ts';
import { ItemGone } from '../../src/platform/service/disclosure.ts';
import { toObstacle } from '../../src/s3/model/rekey/obstacle.ts';
import { getBucket } from '../../src/s3/model/rows.ts';
import { bucketDisclosure } from '../../src/s3/operator/disclosure.ts';
import { element } from '../support/any-service.ts';
import { ACCOUNT, root } from '../support/kms.ts';
import { deleteRow, overwriteRow } from '../support/rows.ts';
import {
  backup,
  clock,
  countFiles,
  dataKeys,
  files,
  keyArn,
  keyOf,
  kms,
  LARGE,
  LOCKABLE,
  type Rivals,
  rekey,
  rows,
  send,
  shared,
} from './in-process.ts';

for (const moment of ['read', 'commit'] as const)
  test(`an overwrite or a deletion before the ${moment} wins, and no file is left over`, async () => {
    const bucket = `raced-${moment}`;
    await send('PUT', `/${bucket}`);
    const before = await countFiles();
    for (const key of ['deleted', 'overwritten', 'untouched']) await send('PUT', `/${bucket}/${key}`, LARGE);
    const rival = async () => {
      await send('DELETE', `/${bucket}/deleted`);
      await send('PUT', `/${bucket}/overwritten`, 'newer');
      await files.finishRemovals();
    };
    assert.match(await rekey(bucket, { [moment]: rival }), /<Rekeyed>1<.*<Changed>2<\/Changed><\/Rekey/);
    await assert.rejects(send('HEAD', `/${bucket}/deleted`), { code: 'NoSuchKey' });
    assert.match((await send('GET', `/${bucket}?prefix=over`)).xml, /<Size>5</);
    assert.equal(await keyOf(`/${bucket}/untouched`), keyArn);
    assert.equal(await countFiles(), before + 1);
  });

test('a version that is tagged and displaced meanwhile moves with its new tags', async () => {
  await send('PUT', '/tagged', '', LOCKABLE);
  const version = `versionId=${(await send('PUT', '/tagged/key', 'first')).headerOf('x-amz-version-id')}`;
  const tags = '<Tagging><TagSet><Tag><Key>team</Key><Value>a</Value></Tag></TagSet></Tagging>';
  const commit = () => send('PUT', '/tagged/key?tagging', tags).then(() => send('PUT', '/tagged/key', 'two'));
  assert.match(await rekey('tagged', { commit }), /<Rekeyed>1</);
  assert.equal(await keyOf(`/tagged/key?${version}`), keyArn);
  assert.match((await send('GET', `/tagged/key?tagging&${version}`)).xml, /team/);
  assert.match((await send('GET', '/tagged')).xml, /<Size>3</);
});

test('a version that is locked meanwhile stays under its key', async () => {
  await send('PUT', '/held', '', LOCKABLE);
  await send('PUT', '/held/key', 'text');
  const commit = () => send('PUT', '/held/key?legal-hold', '<LegalHold><Status>ON</Status></LegalHold>');
  assert.match(await rekey('held', { commit }), /legal hold/);
  assert.equal(await keyOf('/held/key'), undefined);
});

test('a page is not committed if the bucket has changed since it was authorized', async () => {
  await send('PUT', '/changed');
  await send('PUT', '/changed/key', LARGE);
  const before = await countFiles();
  await assert.rejects(rekey('changed', { commit: () => send('DELETE', '/changed?encryption') }), {
    code: 'SlowDown',
  });
  assert.equal(await keyOf('/changed/key'), undefined);
  assert.equal(await countFiles(), before);
});

test('parts that arrive or are replaced meanwhile move with their upload', async () => {
  await send('PUT', '/uploads');
  const before = await countFiles();
  const path = `/uploads/key?uploadId=${element((await send('POST', '/uploads/key?uploads')).xml, 'UploadId')}`;
  const putPart = (number: number, body: string) => send('PUT', `${path}&partNumber=${number}`, body);
  await putPart(2, 'first');
  const rivals: Rivals = {
    async commit() {
      await putPart(1, 'a');
      rivals.commit = () => putPart(2, 'bb');
    },
  };
  assert.match(await rekey('uploads', rivals), /<Rekeyed>1</);
  assert.match((await send('GET', path)).xml, /<Size>1<.*<Size>2</);
  assert.equal(await countFiles(), before + 2);
});

test('a legal order still finds a version without an id after rekeys, but not after an overwrite', async () => {
  await send('PUT', '/ordered');
  await send('PUT', '/ordered/key', 'text');
  const started = { s3: shared };
  const bucket = (await getBucket(rows, 'ordered')) ?? assert.fail();
  const [item = assert.fail()] = await Array.fromAsync(bucketDisclosure.items(bucket, '', started));
  const access = { dataKeys, call: { caller: root(ACCOUNT), region: bucket.value.region } };
  const read = () => Array.fromAsync(bucketDisclosure.read(bucket, item, access, started));
  assert.match(await rekey('ordered', {}), /<Rekeyed>1</);
  await kms.call('RotateKeyOnDemand', { KeyId: keyArn });
  assert.match(await rekey('ordered', {}), /<Rekeyed>1</);
  assert.equal(Buffer.concat(await read()).toString(), 'text');
  await send('PUT', '/ordered/key', 'next');
  await assert.rejects(read(), ItemGone);
});

test('a version is not called done while the newest material waits for the backup', async () => {
  await send('PUT', '/waiting');
  await send('PUT', '/waiting/key', 'text');
  await rekey('waiting', {});
  await kms.call('RotateKeyOnDemand', { KeyId: keyArn });
  backup.unsaved = (await kms.call('DescribeKey', { KeyId: keyArn })).KeyMetadata.CurrentKeyMaterialId;
  assert.match(await rekey('waiting', {}), /not in the backup yet/);
  backup.unsaved = 'none';
  assert.match(await rekey('waiting', {}), /<Rekeyed>1</);
});

test('all versions that lack space get one reason, whatever the account holds', () => {
  const reason = (bytes: number) => toObstacle(new QuotaError('limit', `It holds ${bytes} bytes.`)).message;
  assert.equal(reason(1), reason(2));
});

test('an upload that began before its account was secured after a theft gets a new key, once', async (t) => {
  await overwriteRow(rows, 'setting', 'theft', { reported: clock.time, rotated: clock.time });
  t.after(() => deleteRow(rows, 'setting', 'theft'));
  await send('PUT', '/begun');
  await send('POST', '/begun/large?uploads', '', {
    'x-amz-server-side-encryption': 'aws:kms',
    'x-amz-server-side-encryption-aws-kms-key-id': keyArn,
  });
  const isRekeyed = async () => (await rekey('begun', {})).includes('<Rekeyed>1<');
  await overwriteRow(rows, 'account', ACCOUNT, { id: ACCOUNT, created: 0 });
  assert.equal(await isRekeyed(), false);
  await overwriteRow(rows, 'account', ACCOUNT, { id: ACCOUNT, created: 0, secured: ++clock.time });
  assert.deepEqual([await isRekeyed(), await isRekeyed()], [true, false]);
});
