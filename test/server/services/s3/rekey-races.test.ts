/** A client changes a version while a rekey works on it. The operations run in this process. */
import assert from 'node:assert/strict';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { LruCache, MIB } from '../../../../src/base/lru-cache.ts';
import { StepBudget } from '../../../../src/base/scheduling/step-budget.ts';
import { writeXml } from '../../../../src/server/platform/api/rest-xml/xml.ts';
import type { RowsChange } from '../../../../src/server/platform/database/rows-contract.ts';
import { DataKeys } from '../../../../src/server/platform/service/data-keys.ts';
import { toOperationRow } from '../../../../src/server/services/s3/behaviour.ts';
import { BodyThreads } from '../../../../src/server/services/s3/content/body-threads.ts';
import { ObjectFiles } from '../../../../src/server/services/s3/content/files.ts';
import { folderStore } from '../../../../src/server/services/s3/content/folder-store.ts';
import { Packs } from '../../../../src/server/services/s3/content/packs.ts';
import { ObjectKeys } from '../../../../src/server/services/s3/envelope/object-keys.ts';
import { S3Roots } from '../../../../src/server/services/s3/envelope/s3-root.ts';
import type { S3 } from '../../../../src/server/services/s3/model/s3.ts';
import { StorageReclaimer } from '../../../../src/server/services/s3/model/storage/storage-reclaimer.ts';
import type { S3Answer } from '../../../../src/server/services/s3/operation.ts';
import { operationTable } from '../../../../src/server/services/s3/operation-table.ts';
import { internalRequest } from '../../../../src/server/services/s3/requests/internal-request.ts';
import { element } from '../../../support/any-service.ts';
import { ACCOUNT, root, startKms } from '../../../support/kms.ts';

const kms = await startKms();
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
const shared = {
  rows,
  clock,
  reclaimer,
  regions: [],
  authorizer: { authorize: () => undefined },
  keys: new ObjectKeys(roots, new DataKeys((operation, _, input) => kms.call(operation, input))),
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
