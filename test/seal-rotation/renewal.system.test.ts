/** The renewal of the server's own secrets by `seal rotate`. The tests run in order. */

import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { renameSync } from 'node:fs';
import { after, test } from 'node:test';
import { databasePath } from '../../src/base/files/data-files.ts';
import { volumeTable } from '../../src/ebs/model/rows.ts';
import { keyTable } from '../../src/kms/model/key.ts';
import { scanAll } from '../../src/platform/database/scan-all.ts';
import { openUnverifiedRows } from '../../src/platform/database/sqlite/inspect.ts';
import type { Table } from '../../src/platform/database/table.ts';
import { BucketKey } from '../../src/s3/envelope/bucket-key.ts';
import { bucketTable, objectTable, s3RootTable } from '../../src/s3/index.ts';
import type { DomainDescription } from '../../src/seal-rotation/operations/describe-domain.ts';
import { startVolumeSite } from '../ebs/direct/site.ts';
import { element, succeeded } from '../support/any-service.ts';
import { lockholm } from '../support/command-line.ts';
import { waitFor } from '../support/polling.ts';
import { awaitRotation } from './commands.ts';

const site = await startVolumeSite();
after(() => site[Symbol.asyncDispose]());
const { s3, path } = site;
const data = path('data');
const TAGS = '<Tagging><TagSet><Tag><Key>a</Key><Value>b</Value></Tag></TagSet></Tagging>';
const SECTOR = Buffer.alloc(512, 'x');

async function run(...args: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await lockholm([...args, '--data', data]);
  assert.equal(code, 0, stderr);
  return stdout;
}

async function stored<Row extends object>(table: Table<Row>, prefix = ''): Promise<Row[]> {
  using rows = openUnverifiedRows(databasePath(data), true);
  return await Array.fromAsync(scanAll(rows, table, prefix), ({ value }) => value);
}

const algorithms = ['AES256', 'aws:kms', 'aws:kms:dsse'];
const written = new Map<string, string>();

/** Writes an object under each default key, and one of parts. */
async function writeObjects(prefix: string): Promise<void> {
  for (const [i, algorithm] of algorithms.entries()) {
    const headers = { 'x-amz-server-side-encryption': algorithm };
    succeeded(await s3('PUT', `/files/${prefix}/${i}`, { body: algorithm, headers }));
    written.set(`/files/${prefix}/${i}`, algorithm);
  }
  await site.putMultipart(`/files/${prefix}/parts`);
  written.set(`/files/${prefix}/parts`, 'part');
}

async function assertReadable(): Promise<void> {
  for (const [key, body] of written) assert.equal(succeeded(await s3('GET', key)), body, key);
}

/** Names every key that the objects with a prefix are under, as their stored ciphertexts do. */
async function keysOfObjects(prefix: string): Promise<Set<string>> {
  const rootOf = (dataKey: string) => `root ${Buffer.from(dataKey, 'base64').toString('hex', 1, 17)}`;
  const names = (await stored(objectTable, `files/${prefix}/`)).flatMap(({ wrap, head, parts }) => [
    `bucket key ${new BucketKey().numberOf(Buffer.from(head, 'base64'))}`,
    ...(parts ? [`bucket key ${parts.bucketKey ?? 0}`] : []),
    ...(wrap.by === 's3-root' ? [rootOf(wrap.dataKey)] : []),
    ...(wrap.by === 'kms' ? [wrap.materialId, ...(wrap.outer ? [rootOf(wrap.outer.dataKey)] : [])] : []),
  ]);
  return new Set(names);
}

async function assertNoSharedKey(earlier: string, later: string): Promise<void> {
  const [before, now] = [await keysOfObjects(earlier), await keysOfObjects(later)];
  assert.equal(now.size, 3);
  assert.deepEqual([...now.intersection(before)], []);
}

const pendingRenewal = async () => (await site.operator<DomainDescription>('DescribeDomain')).PendingRenewal;

await writeObjects('first');
const volumes = [await site.newVolume({ Encrypted: true }), await site.newVolume()];
const customerKey = await site.newKey();

test('after a rotation, new data is under no earlier key, old data is readable and volumes stay mounted', async () => {
  const upload = `uploadId=${element(succeeded(await s3('POST', '/files/open?uploads')), 'UploadId')}`;
  succeeded(await s3('PUT', `/files/open?partNumber=1&${upload}`, { body: 'begun' }));
  const mounted = await Array.fromAsync(volumes, (id) => site.attach(id));

  await run('seal', 'rotate', '--yes');
  for (const client of mounted) {
    await client.write(0, SECTOR);
    assert.deepEqual(await client.read(0, SECTOR.length), SECTOR);
    client[Symbol.dispose]();
  }
  await site.use('data');

  await writeObjects('second');
  await assertNoSharedKey('first', 'second');
  await site.newVolume({ Encrypted: true });
  const materials = (await stored(volumeTable)).flatMap(({ dataKey }) => dataKey?.materialId ?? []);
  assert.equal(new Set(materials).size, 2);
  const own = (await stored(keyTable)).find(({ id }) => customerKey.endsWith(id));
  assert.equal(own?.materials.length, 1);

  const etag = element(succeeded(await s3('GET', `/files/open?${upload}`)), 'ETag');
  const body = `<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>${etag}</ETag></Part></CompleteMultipartUpload>`;
  succeeded(await s3('POST', `/files/open?${upload}`, { body }));
  written.set('/files/open', 'begun');
  // The new head is under the new bucket key, while the list of parts stays under the old one.
  succeeded(
    await s3('PUT', '/files/first/parts?tagging', {
      body: TAGS,
      headers: { 'content-md5': hash('md5', TAGS, 'base64') },
    }),
  );
  await assertReadable();
});

test('the custody report has each root as a material of its own', async () => {
  assert.match(await run('custody', 'report', '--json'), /s3-root:\d{12}\/[0-9a-f-]{36}/);
});

test('a renewal that cannot finish is reported, survives a kill, and renews nothing twice', async () => {
  renameSync(path('repo'), path('away'));
  await site.operator('RotateSeal');
  await awaitRotation(data, 3);
  const { stdout } = await lockholm(['status', '--details', '--data', data]);
  assert.match(stdout, /^renewal +not complete: .*cannot be backed up/ms);
  await site.server().kill();
  renameSync(path('away'), path('repo'));
  await site.use('data');
  await waitFor('the renewal to end', async () => (await pendingRenewal()) === undefined);

  assert.equal((await stored(s3RootTable)).length, 3);
  assert.deepEqual(
    (await stored(bucketTable))[0]?.laterKeys?.map((key) => key.sealGeneration),
    [2, 3],
  );
  const managed = (await stored(keyTable)).filter(({ manager }) => manager === 'AWS');
  assert.deepEqual(
    managed.map(({ materials }) => materials.length),
    [3, 3],
  );
  await writeObjects('third');
  await assertNoSharedKey('second', 'third');
  await assertReadable();
});

test('a backup of renewed keys restores the objects of every generation', async () => {
  await site.saved();
  await site.lose();
  await site.restore('data');
  await site.use('data');
  await site.operator('PromoteServer', { UpToDate: true });
  await assertReadable();
});
