import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { test } from 'node:test';
import { NO_PROXIES } from '../../../src/base/net/proxy.ts';
import { ContentBucket } from '../../../src/s3/content/bucket/content-bucket.ts';
import type { ListedPart } from '../../../src/s3/envelope/part-list.ts';
import { PartsReader } from '../../../src/s3/envelope/parts-reader.ts';
import { bindingOf, pattern, temporaryFolder, write } from '../../s3/object-file.ts';

// Own process: it changes the environment.

Object.assign(process.env, { AWS_ACCESS_KEY_ID: 'id', AWS_SECRET_ACCESS_KEY: 'secret' });

test('a part that is read from its start takes two requests, and no more bytes than are needed', async (t) => {
  await using folder = await temporaryFolder();
  const plaintext = pattern(5 * 1024 ** 2);
  const size = plaintext.length;
  const key = await write(folder.path('part'), plaintext);
  const sealed = await readFile(folder.path('part'));
  const sent: number[] = [];
  const server = createServer(({ headers }, reply) => {
    const [start = 0, last = 0] = (headers.range?.match(/\d+/g) ?? []).map(Number);
    const body = sealed.subarray(start, last + 1);
    const range = `bytes ${start}-${start + body.length - 1}/${sealed.length}`;
    sent.push(body.length);
    reply.setHeader('x-amz-request-id', '1');
    reply.writeHead(206, { ETag: 'a', 'Content-Length': body.length, 'Content-Range': range }).end(body);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => server.close().closeAllConnections());
  const endpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const settings = {
    url: 's3://bucket/p',
    endpoint,
    proxies: NO_PROXIES,
    ca: null,
    credentials: null,
  };
  const bucket = new ContentBucket(settings, folder.path(''));
  const part = { generation: '07'.repeat(16), size } as ListedPart;
  const fileOf = () => ({ stored: bucket.locate(part.generation), binding: bindingOf(), size });
  // The reader erases its key when it is done.
  t.mock.method(key, 'erase', () => undefined);

  for (const [start, end, requests] of [
    [0, 2 * size, 4],
    [10, 20, 2],
    [size - 10, size + 10, 5],
  ] as const) {
    sent.length = 0;
    const reader = new PartsReader({ size: 2 * size, sums: undefined }, [part, part], fileOf, key, () => {});
    const read = Buffer.concat((await Array.fromAsync(reader.read({ start, end }))).flat());
    assert.ok(read.equals(Buffer.concat([plaintext, plaintext]).subarray(start, end)));
    assert.equal(sent.length, requests);
    assert.ok(sent.reduce((a, b) => a + b) < end - start + 200_000);
  }
});

test('the name of content cannot lead to another object of the bucket', async () => {
  const settings = { url: 's3://bucket/p', endpoint: 'http://127.0.0.1:1' };
  const bucket = new ContentBucket({ ...settings, proxies: NO_PROXIES, ca: null, credentials: null }, '');
  await assert.rejects(async () => bucket.remove('../owner.json'), /named by its generation/);
});
