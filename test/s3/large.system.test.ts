/** An object that is much larger than the memory that may be spent on it. */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { readdirSync, readFileSync } from 'node:fs';
import { request as httpRequest, type IncomingMessage } from 'node:http';
import { after, before, test } from 'node:test';
import aws4 from 'aws4';
import { fileNeedsOneServer } from '../support/one-server.ts';
import { startServer, type TestServer } from '../support/server.ts';
import { readCredentials } from '../system/clients/environment.ts';
import { pattern } from './object-file.ts';
import { PausedUploads, postForm, uploadKinds } from './paused-uploads.ts';
import { expectPut, s3Caller } from './s3-raw.ts';

await fileNeedsOneServer("measures the memory of the server's API process");
const MIB = 1024 * 1024;
const SIZE = 256 * MIB;
/** Far below the object, above what a garbage collector lets lie. */
const GROWTH = 128 * MIB;

let server: TestServer;
before(async () => {
  server = await startServer();
});
after(() => server.stop());

/** Bytes in memory of the largest of the server's processes at its worst. */
function peak(): number {
  const processes = readdirSync('/proc').filter((name) => /^[0-9]+$/.test(name));
  const field = (pid: string, name: string): number => {
    try {
      const status = readFileSync(`/proc/${pid}/status`, 'utf8');
      return Number(new RegExp(`^${name}:\\s+([0-9]+)`, 'm').exec(status)?.[1] ?? 0);
    } catch {
      return 0;
    }
  };
  const children = processes.filter((pid) => field(pid, 'PPid') === server.pid);
  return Math.max(...children.map((pid) => field(pid, 'VmHWM') * 1024));
}

const open = (method: string, path: string, headers: Record<string, string>) => {
  const { hostname, port, host } = new URL(server.endpoint);
  const signed = aws4.sign(
    {
      service: 's3',
      region: 'us-east-1',
      method,
      host,
      path,
      headers: { 'X-Amz-Content-Sha256': 'UNSIGNED-PAYLOAD', ...headers },
    },
    readCredentials(server.credentialsFile),
  );
  return httpRequest({ hostname, port, method, path, headers: signed.headers as Record<string, string> });
};

test('a large object is uploaded and downloaded in bounded memory', {
  skip: process.platform !== 'linux',
}, async () => {
  const s3 = s3Caller(server);
  await s3('PUT', '/large');
  await s3('PUT', '/large/warm', { body: Buffer.alloc(MIB) });
  await s3('GET', '/large/warm');
  const before = peak();
  const md5 = createHash('md5');
  const upload = open('PUT', '/large/object', { 'Content-Length': String(SIZE) });
  const answered = new Promise<{ status: number; etag: string }>((resolve, reject) => {
    upload.on('response', (response) => {
      resolve({ status: response.statusCode ?? 0, etag: String(response.headers.etag) });
      response.resume();
    });
    upload.on('error', reject);
  });
  for (let i = 0; i < SIZE / MIB; i++) {
    const piece = Buffer.alloc(MIB, i);
    md5.update(piece);
    if (!upload.write(piece)) await new Promise((resolve) => upload.once('drain', resolve));
  }
  upload.end();
  const etag = `"${md5.digest('hex')}"`;
  assert.deepEqual(await answered, { status: 200, etag });
  const download = open('GET', '/large/object', {});
  const read = await new Promise<string>((resolve, reject) => {
    const hash = createHash('md5');
    download.on('error', reject).on('response', (response) => {
      response.on('data', (chunk: Buffer) => hash.update(chunk)).on('error', reject);
      response.on('end', () => resolve(`"${hash.digest('hex')}"`));
    });
    download.end();
  });
  assert.equal(read, etag);
  assert.ok(peak() - before < GROWTH, `grew by ${Math.round((peak() - before) / MIB)} MiB`);
});

test('clients that stop reading cost little memory, and others are still served', {
  skip: process.platform !== 'linux',
}, async () => {
  const STALLED = 200;
  const s3 = s3Caller(server);
  const body = pattern(12 * MIB + 1);
  await s3('PUT', '/stalled');
  await s3('PUT', '/stalled/object', { body });
  const before = peak();
  const responses = await Promise.all(
    Array.from(
      { length: STALLED },
      async () => (await once(open('GET', '/stalled/object', {}).end(), 'response'))[0] as IncomingMessage,
    ),
  );
  try {
    for (const encryption of ['AES256', 'aws:kms:dsse']) {
      const medium = body.subarray(0, MIB);
      await s3('PUT', '/stalled/medium', {
        body: medium,
        headers: { 'x-amz-server-side-encryption': encryption },
      });
      const { bytes } = await s3('GET', '/stalled/medium', { headers: { Range: 'bytes=70000-' } });
      assert.ok(bytes.equals(medium.subarray(70_000)), encryption);
    }
    assert.ok((await s3('GET', '/stalled/object')).bytes.equals(body));
    // At full speed, each download takes 4 MiB or more.
    assert.ok(peak() - before < STALLED * 2 * MIB, `grew by ${Math.round((peak() - before) / MIB)} MiB`);
  } finally {
    for (const response of responses) response.destroy();
  }
});

test('uploads of every kind that pause cost little memory, and their account can still upload', {
  skip: process.platform !== 'linux',
}, async () => {
  const OF_EACH_KIND = 80;
  const s3 = s3Caller(server);
  await s3('PUT', '/paused');
  using paused = new PausedUploads(server);
  const kinds = Object.values(await uploadKinds(server, 'paused'));
  for (let i = 0; i < OF_EACH_KIND; i++) await Promise.all(kinds.map((kind) => paused.connect(kind)));
  // At full speed, each of these uploads would hold 1 MiB or more.
  const grown = await paused.send(1.25 * MIB);
  assert.ok(grown < 256, `grew by ${Math.round(grown)} MiB`);
  assert.deepEqual(paused.ended, []);

  // The sizes are around the limit of a pack, at the end of a chunk, and large enough for a worker thread.
  for (const size of [0, 100, 65_000, 65_536, 65_537, 131_072, 2 * MIB + 1])
    for (const encryption of ['AES256', 'aws:kms:dsse']) {
      const body = pattern(size);
      const headers = { 'x-amz-server-side-encryption': encryption };
      await expectPut(s3, '/paused/other', body, headers);
      await expectPut(s3, '/paused/copy', '', { ...headers, 'x-amz-copy-source': '/paused/other' });
      assert.ok((await s3('GET', '/paused/copy')).bytes.equals(body), `${size} bytes, ${encryption}`);
    }
  const file = pattern(300_000);
  assert.equal((await postForm(server, 'paused', file)).status, 204);
  assert.ok((await s3('GET', '/paused/paused')).bytes.equals(file));
});
