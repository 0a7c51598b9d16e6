import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { after, before, describe, test } from 'node:test';
import { HttpHead } from '../../../src/base/net/http-head.ts';
import { parseAuthorization } from '../../../src/platform/auth/sigv4/authorization.ts';
import { canonicalRequest } from '../../../src/platform/auth/sigv4/canonical.ts';
import { SigV4Verifier } from '../../../src/platform/auth/sigv4/verifier.ts';
import { amzDate, headOf, signedHeaders } from './signing.ts';
import { accessKeyId, openWorld, secret, type World } from './world.ts';

const bodyHash = hash('sha256', '{}', 'hex');
const date = '20261124';
const authorization = (names: readonly string[], id = accessKeyId): string =>
  `AWS4-HMAC-SHA256 Credential=${id}/${date}/eu-central-1/kms/aws4_request, ` +
  `SignedHeaders=${names.join(';')}, Signature=${'0'.repeat(64)}`;
const xs = (count: number): string => 'x'.repeat(count);

describe('the work before a request is authenticated', () => {
  let world: World;
  before(async () => {
    world = await openWorld();
  });
  after(() => world.close());

  test('a header that is listed repeatedly is refused', async () => {
    const names = ['host', ...Array<string>(3880).fill('a')];
    const lines = { host: 'localhost', a: xs(8000), 'x-amz-date': amzDate(world.clock.ms) };
    const verifier = new SigV4Verifier(world, new Map([['s3', { path: 'encoded-once', presigned: true }]]));
    const code = 'IncompleteSignatureException';
    const head = headOf({ ...lines, authorization: authorization(names) });
    assert.throws(() => verifier.authenticate(head, 'kms', bodyHash), { code });
    const query = new URLSearchParams({
      'X-Amz-Algorithm': 'AWS4-HMAC-SHA256',
      'X-Amz-Credential': `${accessKeyId}/${date}/eu-central-1/s3/aws4_request`,
      'X-Amz-Date': amzDate(world.clock.ms),
      'X-Amz-Expires': '60',
      'X-Amz-SignedHeaders': names.join(';'),
      'X-Amz-Signature': '0'.repeat(64),
    });
    const presigned = headOf({ host: 'localhost', a: xs(8000) }, `/b/k?${query}`, 'GET');
    assert.throws(() => verifier.authenticate(presigned, 's3', ''), { code });
  });

  test('nothing is canonicalised for an access key that does not exist', async (t) => {
    const read = t.mock.method(HttpHead.prototype, 'all');
    const sign = (id: string) =>
      headOf(signedHeaders({ accessKeyId: id, secretAccessKey: secret }, { time: world.clock.ms }));
    const ask = async (id: string) => new SigV4Verifier(world).authenticate(sign(id), 'kms', bodyHash);
    await assert.rejects(ask('AKIANOBODY'), { code: 'UnrecognizedClientException' });
    assert.equal(read.mock.callCount(), 0);
    await ask(accessKeyId);
    assert.ok(read.mock.callCount() > 0);
  });

  test('grows at most linearly with the size of the headers', () => {
    /** How many header lines are read, and how much text is made, for a head of so many lines. */
    const cost = (count: number) => {
      const names = Array.from({ length: count }, (_, i) => `h${i}`);
      const query = Array.from({ length: count }, (_, i) => `%2${i % 10}`).join('&');
      const lines = names.flatMap((name) => [name, `a${' '.repeat(20)}b`]);
      const head = new HttpHead('GET', `/${'/..'.repeat(count)}?${query}`, lines, '');
      const counted = { reads: 0 };
      for (const list of ['names', 'values'] as const)
        Object.defineProperty(head, list, { value: countReads(head[list], counted) });
      const { terms } = parseAuthorization(authorization(names), true);
      const text = canonicalRequest(head, terms, 'normalised', bodyHash);
      return [counted.reads, text.length] as const;
    };
    const [reads, size] = cost(200);
    const [moreReads, moreSize] = cost(2000);
    assert.ok(moreReads <= 11 * reads, `${moreReads} reads, from ${reads}`);
    assert.ok(moreSize <= 12 * size, `${moreSize} characters, from ${size}`);
  });
});

const countReads = (list: readonly string[], counted: { reads: number }): readonly string[] =>
  new Proxy(list, {
    get(target, name, receiver) {
      counted.reads += 1;
      return Reflect.get(target, name, receiver);
    },
  });
