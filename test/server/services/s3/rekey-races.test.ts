/** A client changes a version while a rekey works on it. The operations run in this process. */
import assert from 'node:assert/strict';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { LruCache, MIB } from '../../../../src/base/lru-cache.ts';
import { StepBudget } from '../../../../src/base/scheduling/step-budget.ts';
import { QuotaError } from '../../../../src/server/platform/api/limits.ts';
import { writeXml } from '../../../../src/server/platform/api/rest-xml/xml.ts';
import type { RowsChange } from '../../../../src/server/platform/database/rows-contract.ts';
import { DataKeys } from '../../../../src/server/platform/service/data-keys.ts';
import { ItemGone } from '../../../../src/server/platform/service/disclosure.ts';
import { toOperationRow } from '../../../../src/server/services/s3/behaviour.ts';
import { BodyThreads } from '../../../../src/server/services/s3/content/body-threads.ts';
import { ObjectFiles } from '../../../../src/server/services/s3/content/files.ts';
import { folderStore } from '../../../../src/server/services/s3/content/folder-store.ts';
import { Packs } from '../../../../src/server/services/s3/content/packs.ts';
import { bucketDisclosure } from '../../../../src/server/services/s3/disclosure.ts';
import { ObjectKeys } from '../../../../src/server/services/s3/envelope/object-keys.ts';
import { S3Roots } from '../../../../src/server/services/s3/envelope/s3-root.ts';
import { toObstacle } from '../../../../src/server/services/s3/model/rekey/obstacle.ts';
import { getBucket } from '../../../../src/server/services/s3/model/rows.ts';
import type { S3 } from '../../../../src/server/services/s3/model/s3.ts';
import { StorageReclaimer } from '../../../../src/server/services/s3/model/storage/storage-reclaimer.ts';
import type { S3Answer } from '../../../../src/server/services/s3/operation.ts';
import { operationTable } from '../../../../src/server/services/s3/operation-table.ts';
import { internalRequest } from '../../../../src/server/services/s3/requests/internal-request.ts';
import { element } from '../../../support/any-service.ts';
import { ACCOUNT, root, startKms } from '../../../support/kms.ts';
import { deleteRow, overwriteRow } from '../../../support/rows.ts';

/** The id of the key material that the backup lacks. */
let unsaved = 'none';
const kms = await startKms({ withheldMaterial: () => ({ has: (id) => id.endsWith(unsaved) }) });
const { rows, clock } = kms;
const folder = join(kms.folder, 'objects');
const files = await ObjectFiles.open(folder, assert.ifError);
const packs = await Packs.open(join(folder, 'packs'));
const threads = new BodyThreads();
const reclaimer = new StorageReclaimer({ rows, files, packs, failed: assert.ifError });
after(async () => {
  for (const each of [reclaimer, threads, packs, files]) await each.close();
  await kms.stop();
});

const { engine } = kms;
const roots = new S3Roots({
  rows,
  engine,
  now: clock.now,
  commitRoot: (_, __, change) => rows.commit(change),
});
const reservation = { grow: () => undefined, [Symbol.dispose]: () => undefined };
const dataKeys = new DataKeys((operation, _, input) => kms.call(operation, input));
const shared = {
  rows,
  clock,
  reclaimer,
  regions: [],
  authorizer: { authorize: () => undefined },
  keys: new ObjectKeys(roots, dataKeys),
  content: folderStore(files, packs, threads),
  partLists: new LruCache({ bytes: MIB, sizeOf: () => 1 }),
  disk: { reserve: async () => reservation },
  trustedTime: async () => clock.time,
};
const keyArn: string = (await kms.call('CreateKey')).KeyMetadata.Arn;

/** Each runs once: before a call first reads old content, or before it first commits. */
type Rivals = Partial<Record<'read' | 'commit', () => Promise<unknown>>>;

async function send(method: string, target: string, body = '', headers = {}, rivals: Rivals = {}) {
  const once = async (moment: keyof Rivals) => {
    const { [moment]: rival } = rivals;
    delete rivals[moment];
    await rival?.();
  };
  const s3 = { ...shared, ledger: { reserve: () => once('read') } } as unknown as S3;
  const { name, input } = await internalRequest(method, target, Buffer.from(body), headers);
  const row = operationTable.find((each) => each.name === name) ?? assert.fail(name);
  const { resolve, run } = toOperationRow(row).bind({ s3 }, '');
  const call = {
    account: ACCOUNT,
    caller: root(ACCOUNT),
    region: 'us-east-1',
    time: clock.time,
    budget: new StepBudget(),
    record: { resources: [] },
    commit: (change: RowsChange) => once('commit').then(() => rows.commit(change)),
  } as never;
  const answer = (await run(input, call, (await resolve(input, call)).resolved)) as S3Answer;
  const headerOf = (header: string) =>
    answer.headers?.find((_, i, all) => all[i - 1]?.toLowerCase() === header);
  return { xml: answer.xml ? writeXml(...answer.xml) : '', headerOf };
}

/** Runs one pass, and returns its responses. */
async function rekey(bucket: string, rivals: Rivals): Promise<string> {
  const page = (marker: string, given?: Rivals) =>
    send('POST', `/${bucket}?rekey&key-id=${keyArn}&marker=${marker}`, '', {}, given);
  let all = '';
  for (let { xml } = await page(''); element(xml, 'NextMarker') !== ''; all += xml)
    ({ xml } = await page(element(xml, 'NextMarker'), rivals));
  assert.deepEqual(rivals, {});
  return all;
}

/** It is too large for a pack, so it has a file of its own. */
const LARGE = 'x'.repeat(100_000);
const LOCKABLE = { 'x-amz-bucket-object-lock-enabled': 'true' };
const keyOf = async (path: string) =>
  (await send('HEAD', path)).headerOf('x-amz-server-side-encryption-aws-kms-key-id');

async function countFiles(): Promise<number> {
  await files.finishRemovals();
  return readdirSync(folder, { recursive: true }).filter((name) => /^\w\w\/\w{32}$/.test(String(name)))
    .length;
}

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

test('a page is not committed if the bucket has changed since it was authorised', async () => {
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
  const started = { s3: shared as unknown as S3 };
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
  unsaved = (await kms.call('DescribeKey', { KeyId: keyArn })).KeyMetadata.CurrentKeyMaterialId;
  assert.match(await rekey('waiting', {}), /not in the backup yet/);
  unsaved = 'none';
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
