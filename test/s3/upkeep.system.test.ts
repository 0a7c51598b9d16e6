/**
 * `lockholm admin storage`: usage of buckets, and limits of accounts. Also the scrub without a backup.
 */
import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import type { StorageUsage } from '../../src/operator/accounts/get-storage-usage.ts';
import { scrub } from '../scrub/estate.ts';
import { lockholm } from '../support/command-line.ts';
import { needsOneServer } from '../support/one-server.ts';
import { folderOnly, startServer, type TestServer } from '../support/server.ts';
import { expectPut, type S3Call, s3Caller } from './s3-raw.ts';

const KIB = 1024;
const ACCOUNT = '000000000000';
let server: TestServer;
let s3: S3Call;
before(async () => {
  server = await startServer();
  s3 = s3Caller(server);
});
after(() => server.stop());

const run = (...args: readonly string[]) => lockholm(['admin', 'storage', ...args, '--data', server.data]);

async function usageOf(bucket: string) {
  const { stdout, stderr } = await run('usage', '--json');
  const [account] = (JSON.parse(stdout || stderr) as StorageUsage).Accounts;
  return account?.Buckets.find(({ Name }) => Name === bucket);
}

test(
  'an account can store up to its limit, and its usage is reported',
  needsOneServer('expects the exact storage limit, which nodes count approximately'),
  async () => {
    const put = (path: string, kib: number) => s3('PUT', path, { body: Buffer.alloc(kib * KIB) });
    await s3('PUT', '/limited');
    await s3('PUT', '/limited-too');
    assert.equal((await put('/limited/a', 600)).status, 200);
    // The account's rows take less than 26 KiB.
    assert.match((await run('limit', ACCOUNT, '1046KiB')).stdout, /may store 1\.0 MiB/);
    // A limit on HSMs alone leaves the storage limit as it is.
    assert.match((await run('limit', ACCOUNT, '--hsms', '3')).stdout, /HSMs .* is 3/);

    const refused = await put('/limited-too/b', 600);
    assert.deepEqual([refused.status, refused.code], [403, 'QuotaExceeded']);
    assert.equal((await put('/limited-too/b', 300)).status, 200);
    const { text } = await s3('POST', '/limited/parts?uploads');
    const upload = /<UploadId>(\w+)</.exec(text)?.[1];
    const part = (kib: number) => put(`/limited/parts?partNumber=1&uploadId=${upload}`, kib);
    assert.equal((await part(100)).status, 200);
    assert.equal((await part(100)).code, 'QuotaExceeded');
    const copied = { headers: { 'x-amz-copy-source': '/limited/a' } };
    assert.equal((await s3('PUT', '/limited/copy', copied)).code, 'QuotaExceeded');

    const shown = await run('usage', ACCOUNT);
    assert.match(shown.stdout, /000000000000 +limited +1 +600\.0 KiB +0 bytes +100\.0 KiB/);
    assert.match(shown.stdout, /000000000000 +[\d.]+ KiB +1000\.0 KiB +0 bytes +[\d.]+ KiB +1\.0 MiB +0/);
    // Deleted objects no longer count.
    assert.equal((await s3('DELETE', `/limited/parts?uploadId=${upload}`)).status, 204);
    assert.equal((await s3('DELETE', '/limited/a')).status, 204);
    assert.equal((await put('/limited-too/c', 600)).status, 200);
    assert.equal((await put('/limited-too/d', 200)).code, 'QuotaExceeded');

    // 900 KiB are stored: of many at once, as many come in as fit.
    const many = await Promise.all(Array.from({ length: 16 }, (_, i) => put(`/limited-too/many${i}`, 30)));
    assert.equal(many.filter(({ status }) => status === 200).length, 4);

    // A body counts only as it arrives. Another upload can take the space first, even in a new bucket.
    await s3('DELETE', '/limited-too/c');
    const superseded = await s3('PUT', '/limited/slow', {
      body: Buffer.alloc(600 * KIB),
      beforeBody: async () => {
        await s3('PUT', '/limited-new');
        await expectPut(s3, '/limited-new/fast', Buffer.alloc(300 * KIB));
      },
    });
    assert.equal(superseded.code, 'QuotaExceeded');
    // The refused bytes are released, and a second layer of encryption does not count.
    const twoLayers = { 'x-amz-server-side-encryption': 'aws:kms:dsse' };
    await expectPut(s3, '/limited/rest', Buffer.alloc(300 * KIB), twoLayers);
    assert.equal((await put('/limited/more', 26)).code, 'QuotaExceeded');
    await s3('DELETE', '/limited/rest');

    assert.match((await run('limit', ACCOUNT, '1KiB')).stdout, /It already holds/);
    assert.equal((await run('limit', ACCOUNT, 'none')).code, 0);
    assert.equal((await put('/limited-too/d', 200)).status, 200);
    assert.equal((await run('limit', ACCOUNT)).code, 2);
    assert.equal((await run('limit', ACCOUNT, '5 apples')).code, 2);
    assert.equal((await run('limit', '123456789012', '5GiB')).code, 1);
  },
);

/** The files of objects that have their own. */
async function filesIn(folder: string): Promise<Set<string>> {
  const shards = (await readdir(folder)).filter((name) => /^[0-9a-f]{2}$/.test(name));
  const found = await Promise.all(
    shards.map(async (shard) =>
      (await readdir(join(folder, shard))).map((name) => join(folder, shard, name)),
    ),
  );
  return new Set(found.flat());
}

test('without a backup, the scrub reads all objects and names the damaged ones', folderOnly, async () => {
  await s3('PUT', '/checked');
  const folder = join(server.data, 'objects');
  const putFile = async (key: string, headers: Readonly<Record<string, string>> = {}): Promise<string> => {
    const earlier = await filesIn(folder);
    await expectPut(s3, `/checked/${key}`, Buffer.alloc(3 * KIB * KIB, key), headers);
    const [made] = (await filesIn(folder)).difference(earlier);
    return made ?? assert.fail('no file');
  };
  await expectPut(s3, '/checked/small', 'small');
  await putFile('intact');
  const altered = await putFile('altered');
  const ofKms = await putFile('kms%0Aforged%1B', { 'x-amz-server-side-encryption': 'aws:kms' });
  const twice = await putFile('dsse', { 'x-amz-server-side-encryption': 'aws:kms:dsse' });
  const kms = { 'x-amz-server-side-encryption': 'aws:kms' };
  const alteredKms = await putFile('kms', kms);
  await expectPut(s3, '/checked/small-kms', 'small', kms);
  const usage = await usageOf('checked');
  assert.deepEqual(usage?.Current, { Objects: 7, Bytes: 15 * KIB * KIB + 10 });

  const whole = await scrub(server.data);
  assert.deepEqual([whole.code, whole.Damage], [0, []], whole.stderr);

  for (const path of [altered, twice, alteredKms]) {
    const bytes = await readFile(path);
    bytes[2 * KIB * KIB] = ~(bytes[2 * KIB * KIB] ?? 0) & 0xff;
    await writeFile(path, bytes);
  }
  await rm(ofKms);
  const after = await scrub(server.data);
  assert.equal(after.code, 1);
  assert.deepEqual(
    after.Damage.map(({ Name }) => Name),
    ['altered', 'dsse', 'kms', 'kms\nforged\x1b'].map((key) => `object checked/${key}`),
  );
  assert.equal((await s3('GET', '/checked/intact')).status, 200);
  const shown = await lockholm(['admin', 'scrub', '--report', '--data', server.data]);
  assert.match(shown.stdout, /checked\/kms\\u000aforged\\u001b$/m);
  const status = await lockholm(['status', '--details', '--data', server.data]);
  assert.deepEqual([status.code, /DataDamaged.*: 4/.test(status.stdout)], [1, true], status.stdout);

  for (const key of ['dsse', 'kms', 'kms%0Aforged%1B']) await s3('DELETE', `/checked/${key}`);
  // The damage stays known from when it was first found, although it has moved to an older version.
  const body = '<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>';
  await s3('PUT', '/checked?versioning', { body, headers: { 'Content-MD5': hash('md5', body, 'base64') } });
  await expectPut(s3, '/checked/altered', 'newer');
  const moved = await scrub(server.data);
  assert.ok(moved.Damage.some(({ Time }) => Time === after.Damage[0]?.Time));
  await s3('DELETE', '/checked/altered?versionId=null');
  assert.equal((await scrub(server.data)).code, 0);
});
