import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { type TestContext, test } from 'node:test';
import { NO_PROXIES } from '../../../src/base/net/proxy.ts';
import { BucketClient } from '../../../src/platform/bucket/client.ts';
import { parseBucketUrl, parseEndpoint } from '../../../src/platform/bucket/settings.ts';

// Own process: it changes the environment.

Object.assign(process.env, { AWS_ACCESS_KEY_ID: 'id', AWS_SECRET_ACCESS_KEY: 'secret' });

async function open(
  t: TestContext,
  listener: RequestListener,
  stallMs = 10_000,
  { scheme = 'http', ca = null as string | null, attempts = 2 } = {},
): Promise<BucketClient> {
  const server = createServer((request, reply) =>
    listener(request, reply.setHeader('x-amz-request-id', '1').setHeader('ETag', 'a')),
  );
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => server.close().closeAllConnections());
  const endpoint = `${scheme}://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const settings = {
    url: 's3://bucket/p',
    endpoint,
    ca,
    credentials: null,
    proxies: NO_PROXIES,
  };
  return new BucketClient(settings, { stallMs, attempts });
}

test('a store that never answers, or sends single bytes, is unavailable', async (t) => {
  await assert.rejects((await open(t, () => {}, 50)).size('a'), { code: 'unavailable', message: /stalled/ });
  const drip: RequestListener = (_, reply) => {
    const timer = setInterval(() => reply.write('x'), 5);
    reply.on('close', () => clearInterval(timer)).writeHead(200, { 'Content-Length': 1e6 });
  };
  await assert.rejects((await open(t, drip, 50)).get('a', 1e6), { code: 'unavailable' });
});

test('a reply with another range is not passed on', async (t) => {
  const bucket = await open(t, (_, reply) => reply.end('0123456789'));
  await assert.rejects(buffer(bucket.read('a', { start: 2, end: 10 })), /another range/);
});

test('an object that changes between two parts of a read is damaged', async (t) => {
  const bucket = await open(t, ({ headers }, reply) => {
    if (headers.range)
      reply.writeHead(206, { ETag: 'b', 'Content-Length': 2, 'Content-Range': 'bytes 2-3/4' }).end('bb');
    else
      reply
        .writeHead(200, { ETag: 'a', 'Content-Length': 4 })
        .write('aa', () => setTimeout(() => reply.socket?.end(), 50));
  });
  await assert.rejects(bucket.get('a', 4), { code: 'damaged', message: /s3:\/\/bucket\/p\/a changed/ });
});

test('a listing is bounded in size and must end', async (t) => {
  const huge = await open(t, (_, reply) => reply.end(Buffer.alloc(5 * 1024 ** 2)));
  await assert.rejects(huge.list().next(), /too large/);
  const page = '<IsTruncated>true</IsTruncated><NextContinuationToken>t</NextContinuationToken>';
  const endless = await open(t, (_, reply) => reply.end(`<ListBucketResult>${page}</ListBucketResult>`));
  await assert.rejects(endless.list().next(), /does not end/);
});

test('a refusal says what to check, without control characters', async (t) => {
  const body = '<Error><Code>AccessDenied</Code><Message>a\u009bb</Message></Error>';
  const bucket = await open(t, (_, reply) => reply.writeHead(403).end(body));
  await assert.rejects(bucket.remove('a'), {
    code: 'refused',
    message: /a\\u009bb\)\. Check the credentials/,
  });
});

test('the wrong scheme, and a CA file without a certificate, are explained', async (t) => {
  const refuse: RequestListener = (_, reply) => reply.writeHead(400).end('This port serves HTTPS.');
  await assert.rejects((await open(t, refuse)).remove('a'), /whether it needs https:/);
  await assert.rejects(
    (await open(t, refuse, 10_000, { scheme: 'https' })).remove('a'),
    /this port serves HTTPS/,
  );
  await assert.rejects(
    (await open(t, refuse, 10_000, { ca: '/dev/null' })).remove('a'),
    /has no certificate/,
  );
});

test('a missing bucket is not mistaken for a missing object', async (t) => {
  const bucket = await open(t, (_, reply) =>
    reply.writeHead(404).end('<Error><Code>NoSuchBucket</Code></Error>'),
  );
  await assert.rejects(bucket.get('a', 1), { code: 'refused', message: /Create the bucket/ });
});

test('an upload is not stored if the reply comes before its end, or has a body', async (t) => {
  const early = await open(t, (_, reply) => reply.writeHead(200, { 'Content-Length': 0 }).flushHeaders());
  await assert.rejects(early.put('a', Buffer.alloc(8 * 1024 ** 2)), { code: 'unavailable' });
  const failed = await open(t, (request, reply) =>
    request.resume().on('end', () => reply.end('<Error><Code>InternalError</Code></Error>')),
  );
  await assert.rejects(failed.put('a', Buffer.from('content')), { code: 'unavailable' });
  await assert.rejects(failed.remove('a'), { code: 'unavailable' });
});

test('a page that a gateway serves from a bucket is not the object', async (t) => {
  const bucket = await open(t, (_, reply) => reply.setHeader('Content-Type', 'text/html').end('<html>'));
  await assert.rejects(bucket.get('a', 100), { code: 'unavailable' });
});

test('a store that ignores conditional writes is refused', async (t) => {
  await assert.rejects((await open(t, (_, reply) => reply.end())).checkAccess(), /ignores If-None-Match/);
});

test('URLs and endpoints are checked', () => {
  assert.deepEqual(parseBucketUrl('s3://abc/d/e/'), { bucket: 'abc', prefix: 'd/e/', url: 's3://abc/d/e' });
  for (const url of ['s3://', 's3://abc/../d', 's3://abc//d', 'abc'])
    assert.throws(() => parseBucketUrl(url), { code: 'refused' });
  for (const url of ['ftp://a', 'https://u:p@a', 'https://a/b'])
    assert.throws(() => parseEndpoint(url), { code: 'refused' });
});
