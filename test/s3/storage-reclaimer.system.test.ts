/**
 * Tests the space that is freed by deleting and overwriting small objects, and the messages of a start about
 * missing content.
 */
import assert from 'node:assert/strict';
import { readdirSync, renameSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { waitFor } from '../support/polling.ts';
import { folderOnly, startServer, type TestServer } from '../support/server.ts';
import { pattern } from './object-file.ts';
import { expectPut, expectRefusal, type S3Call, s3Caller } from './s3-raw.ts';

let server: TestServer;
let s3: S3Call;
before(async () => {
  server = await startServer();
  s3 = s3Caller(server);
  await s3('PUT', '/room');
});
after(() => server.stop());

const MIB = 1024 * 1024;
const folder = () => join(server.data, 'objects', 'packs');
const packs = () => readdirSync(folder()).map((name) => join(folder(), name));
/** Packs may go while they are counted. */
const room = () =>
  packs().reduce((sum, path) => sum + (statSync(path, { throwIfNoEntry: false })?.blocks ?? 0) * 512, 0);

test('repeatedly overwritten small objects use bounded disk space', folderOnly, async () => {
  const bodyOf = (i: number): Buffer => Buffer.concat([Buffer.from(`${i} `), pattern(60_000)]);
  await expectPut(s3, '/room/first', 'written once');
  const rounds = 75;
  for (let round = 0; round < rounds; round++)
    await Promise.all(
      Array.from({ length: 16 }, (_, i) => expectPut(s3, `/room/${i}`, bodyOf(round * 100 + i))),
    );
  // 72 MB were written, of which less than 1 MB is in use.
  await waitFor('the packs to shrink', async () => room() <= 48 * MIB);
  for (let i = 0; i < 16; i++)
    assert.ok((await s3('GET', `/room/${i}`)).bytes.equals(bodyOf((rounds - 1) * 100 + i)), `${i}`);
  assert.equal((await s3('GET', '/room/first')).text, 'written once');
});

test(
  'an object with missing content gives a non-retryable error, and can be uploaded again',
  folderOnly,
  async () => {
    await expectPut(s3, '/room/large', pattern(200_000));
    const objects = join(server.data, 'objects');
    renameSync(objects, `${objects}.away`);
    await server.kill();
    const data = server.data;
    const again = await startServer({ data });
    try {
      await waitFor('the error', async () => again.logged().includes('objects whose files are missing'));
      const call = s3Caller(again);
      for (const name of ['large', 'first']) {
        await expectRefusal(call, [422, 'ObjectContentMissing'], 'GET', `/room/${name}`);
        assert.equal((await call('HEAD', `/room/${name}`)).status, 200);
      }
      await expectPut(call, '/room/first', 'again');
      assert.equal((await call('GET', '/room/first')).text, 'again');
    } finally {
      await again.stop();
    }
  },
);
