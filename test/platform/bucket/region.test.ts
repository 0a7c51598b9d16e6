import assert from 'node:assert/strict';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createServer, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { NO_PROXIES } from '../../../src/base/net/proxy.ts';
import { BucketClient } from '../../../src/platform/bucket/client.ts';
import { isChecksumProbe } from '../../support/faulty-proxy.ts';
import { temporaryFolder } from '../audit/sample.ts';

type Refusal = (reply: ServerResponse) => void;

const inHeader: Refusal = (reply) =>
  reply
    .writeHead(400, { 'x-amz-bucket-region': 'garage' })
    .end('<Error><Code>AuthorizationHeaderMalformed</Code></Error>');
const inDocument =
  (region: () => string): Refusal =>
  (reply) =>
    reply
      .writeHead(400)
      .end(`<Error><Code>AuthorizationHeaderMalformed</Code><Region>${region()}</Region></Error>`);

/** Opens a store that accepts only the Region `garage`. `signed` lists the Region of each request. */
async function open(t: TestContext, refuse: Refusal, { line = '' } = {}) {
  const signed: (string | undefined)[] = [];
  const server = createServer((request, reply) => {
    if (isChecksumProbe(request))
      return void reply.writeHead(403).end('<Error><Code>AccessDenied</Code></Error>');
    signed.push(request.headers.authorization?.split('/')[2]);
    request.resume();
    const body = request.method === 'PUT' ? '' : 'x';
    const headers = { 'Content-Length': body.length, ETag: `"${'0'.repeat(32)}"` };
    if (signed.at(-1) === 'garage') reply.writeHead(200, headers).end(body);
    else refuse(reply);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => server.close().closeAllConnections());
  const credentials = join(await temporaryFolder(t), 'credentials');
  writeFileSync(credentials, `[default]\naws_access_key_id = id\naws_secret_access_key = secret\n${line}`);
  const endpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const settings = { url: 's3://bucket/p', endpoint, proxies: NO_PROXIES, ca: null, credentials };
  return { signed, bucket: new BucketClient(settings, { attempts: 1 }) };
}

test('the Region that a store names is used from then on, whichever request is the first', async (t) => {
  const calls = [
    (bucket: BucketClient) => bucket.get('a', 1),
    (bucket: BucketClient) => bucket.size('a'),
    (bucket: BucketClient) => bucket.put('a', Buffer.from('x')),
  ];
  for (const refusal of [inHeader, inDocument(() => 'garage')])
    for (const call of calls) {
      const { bucket, signed } = await open(t, refusal);
      assert.ok(await call(bucket));
      signed.length = 0;
      await call(bucket);
      assert.deepEqual(signed, ['garage']);
    }
});

test('the credentials file gives the Region of a store that names none', async (t) => {
  const { bucket, signed } = await open(t, (reply) => reply.writeHead(403).end(), {
    line: 'region = garage',
  });
  assert.deepEqual([await bucket.size('a'), signed], [1, ['garage']]);
});

test('a store that names ever new Regions, or one that is not a name, is refused', async (t) => {
  let count = 0;
  for (const [name, expected] of [
    [() => `r${count++}`, ['us-east-1', 'r0']],
    [() => 'a/b', ['us-east-1']],
  ] as const) {
    const { bucket, signed } = await open(t, inDocument(name));
    await assert.rejects(bucket.get('a', 1), { code: 'refused' });
    assert.deepEqual(signed, expected);
  }
});
