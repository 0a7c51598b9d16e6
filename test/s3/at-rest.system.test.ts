/** Tests the files on the disk: they contain no plaintext, and every alteration is detected. */

import assert from 'node:assert/strict';
import { createHash, hash } from 'node:crypto';
import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { lockholm } from '../support/command-line.ts';
import { needsOneServer } from '../support/one-server.ts';
import { folderOnly, startServer, type TestServer } from '../support/server.ts';
import { eventBytes, readFiles } from '../system/chaos/files.ts';
import { pattern } from './object-file.ts';
import { expectRefusal, type S3Call, s3Caller } from './s3-raw.ts';

let server: TestServer;
let s3: S3Call;
before(async () => {
  server = await startServer();
  s3 = s3Caller(server);
  await s3('PUT', '/bucket');
});
after(() => server.stop());

const put = async (path: string, body: Buffer | string, headers: Record<string, string> = {}) => {
  const reply = await s3('PUT', path, { body, headers });
  assert.equal(reply.status, 200, `${path} ${reply.status} ${reply.text}`);
};

describe('a stored object', () => {
  const fileOf = (made: () => Promise<unknown>): Promise<string> => {
    const all = () => new Set(readdirSync(join(server.data, 'objects'), { recursive: true }).map(String));
    const before = all();
    return made().then(() => [...all()].find((name) => !before.has(name)) ?? assert.fail('no new file'));
  };

  test('that was altered on disk is not served, and the server keeps running', folderOnly, async () => {
    const path = join(server.data, 'objects', await fileOf(() => put('/bucket/altered', 'A'.repeat(70_000))));
    const file = readFileSync(path);
    file[100] = (file[100] ?? 0) ^ 1;
    writeFileSync(path, file);
    const refused = [422, 'ObjectAltered'] as const;
    assert.doesNotMatch(await expectRefusal(s3, refused, 'GET', '/bucket/altered'), /AAA/);
    assert.equal((await s3('HEAD', '/bucket/altered')).status, 200);
    rmSync(path);
    await expectRefusal(s3, [422, 'ObjectContentMissing'], 'GET', '/bucket/altered');
    await put('/bucket/altered', 'whole again');
    assert.equal((await s3('GET', '/bucket/altered')).text, 'whole again');
  });

  test('that was altered in a pack is not served, but the others in the pack are', folderOnly, async () => {
    const names = ['x', 'y', 'z'].map((name) => `/bucket/small-${name}`);
    await Promise.all(names.map((name) => put(name, name.repeat(1000))));
    const packs = join(server.data, 'objects', 'packs');
    const path = join(packs, readdirSync(packs)[0] ?? '');
    const pack = readFileSync(path);
    const at = Math.floor(pack.length / 2);
    pack[at] = (pack[at] ?? 0) ^ 1;
    writeFileSync(path, pack);
    const replies = await Promise.all(names.map((name) => s3('GET', name)));
    const outcomes = replies.map(({ status, text }, i) =>
      text === names[i]?.repeat(1000) ? 'whole' : status,
    );
    assert.deepEqual(outcomes.sort(), [422, 'whole', 'whole']);
  });

  test(
    'that is large and was altered aborts the download, so it cannot appear complete',
    folderOnly,
    async () => {
      const body = pattern(5_000_000);
      const path = join(server.data, 'objects', await fileOf(() => put('/bucket/large-altered', body)));
      const file = readFileSync(path);
      file[4_000_000] = (file[4_000_000] ?? 0) ^ 1;
      writeFileSync(path, file);
      await assert.rejects(s3('GET', '/bucket/large-altered'), { code: 'ECONNRESET' });
      const start = await s3('GET', '/bucket/large-altered', { headers: { Range: 'bytes=0-99' } });
      assert.ok(start.bytes.equals(body.subarray(0, 100)));
    },
  );

  test(
    'leaves no plaintext of its body or metadata in the data folder',
    needsOneServer('looks at the files in the data folder'),
    async () => {
      const marker = 'plaintext-marker-7c1f';
      const text = marker.repeat(10_000);
      const kms = { 'x-amz-server-side-encryption': 'aws:kms' };
      const about = { 'x-amz-meta-note': marker, 'Content-Disposition': marker };
      await put('/bucket/marked', text, about);
      await put('/bucket/marked-kms', text, { ...about, ...kms });
      // A body that fails at its end was on the disk for a while.
      const failed = await s3('PUT', '/bucket/marked', {
        body: text,
        headers: { ...about, 'Content-MD5': hash('md5', 'other', 'base64') },
      });
      assert.equal(failed.code, 'BadDigest');
      const forms = [marker, createHash('md5').update(text).digest('hex')];
      for (const [path, content] of readFiles(server.data))
        for (const form of forms) assert.ok(!content.includes(form), `${path} holds ${form}`);
      for (const form of forms) assert.ok(!(await eventBytes(server.data)).includes(form), form);
      assert.equal((await s3('GET', '/bucket/marked')).headers['x-amz-meta-note'], marker);
    },
  );
});

test(
  'remnants of a deleted object leave the database with `admin storage erase`',
  needsOneServer('searches the file of SQLite'),
  async () => {
    const generations = () => {
      const files = ['lockholm.db', 'lockholm.db-wal'].map((name) =>
        readFileSync(join(server.data, name), 'latin1'),
      );
      return new Set(files.join().match(/"generation":"[0-9a-f]{32}"/g));
    };
    await put('/bucket/kept', 'kept');
    const before = generations();
    await put('/bucket/deleted', 'deleted');
    const own = generations().difference(before);
    assert.equal(own.size, 1);
    assert.equal((await s3('DELETE', '/bucket/deleted')).status, 204);
    const { code, stderr } = await lockholm(['admin', 'storage', 'erase', '--data', server.data]);
    assert.equal(code, 0, stderr);
    const left = generations();
    assert.ok(left.size > 0 && left.isDisjointFrom(own));
    assert.equal((await s3('GET', '/bucket/kept')).text, 'kept');
  },
);
