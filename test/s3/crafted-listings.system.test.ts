/** Keys that are chosen to make a listing expensive. */
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { startServer, type TestServer } from '../support/server.ts';
import { expectPut, pathTo, type S3Call, s3Caller } from './s3-raw.ts';

let server: TestServer;
let s3: S3Call;
const KEYS = 60;
const MARKERS = {
  '': 'marker',
  'list-type=2&': 'start-after',
  'versions&': 'key-marker',
  'uploads&': 'key-marker',
};

before(async () => {
  server = await startServer();
  s3 = s3Caller(server);
  await s3('PUT', '/crafted');
  const keys = Array.from({ length: KEYS }, (_, i) => `a/\u{10ffff}${i}${'&'.repeat(1000)}`);
  await Promise.all(
    [...keys, 'b'].map(async (key) => {
      await expectPut(s3, pathTo('crafted', key), 'x');
      await s3('POST', `${pathTo('crafted', key)}?uploads`);
    }),
  );
});
after(() => server.stop());

const keysIn = (text: string) => [...text.matchAll(/<Key>(.*?)<\/Key>/g)].map(([, key = '']) => key);

test('a page ends early if its keys need much escaping, and the next page has the rest', async () => {
  for (const [kind, marker] of Object.entries(MARKERS)) {
    const path = `/crafted?${kind}encoding-type=url`;
    const { text } = await s3('GET', path);
    assert.ok(text.includes('<IsTruncated>true'), kind);
    const first = keysIn(text);
    const rest = keysIn((await s3('GET', `${path}&${marker}=${first.at(-1)}`)).text);
    assert.equal(new Set([...first, ...rest]).size, KEYS + 1);
  }
});

test('a listing ends although many keys continue a common prefix with the highest code point', {
  timeout: 60_000,
}, async () => {
  for (const kind of Object.keys(MARKERS)) {
    const { text } = await s3('GET', `/crafted?${kind}delimiter=%2F`);
    assert.deepEqual([keysIn(text), text.match(/<Prefix>a\/</g)?.length], [['b'], 1], kind);
  }
});
