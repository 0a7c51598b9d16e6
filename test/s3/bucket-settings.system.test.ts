/** Settings of buckets: CORS, tags, lifecycle rules; and tags of objects. */
import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { after, before, describe, test } from 'node:test';
import { startServer, type TestServer } from '../support/server.ts';
import { expectRefusal, type Refused, type S3Call, type S3Reply, s3Caller } from './s3-raw.ts';

let server: TestServer;
let s3: S3Call;
before(async () => {
  server = await startServer();
  s3 = s3Caller(server);
  assert.equal((await s3('PUT', '/bucket')).status, 200);
});
after(() => server.stop());

const refused: Refused = (...request) => expectRefusal(s3, ...request);
const given = (body: string) => ({ body, headers: { 'Content-MD5': hash('md5', body, 'base64') } });
const corsOf = (...rules: readonly string[]) =>
  given(
    `<CORSConfiguration>${rules.map((rule) => `<CORSRule>${rule}</CORSRule>`).join('')}</CORSConfiguration>`,
  );
const allow = (method: string, origin: string): string =>
  `<AllowedMethod>${method}</AllowedMethod><AllowedOrigin>${origin}</AllowedOrigin>`;

/** As a browser sends it: without a signature. */
async function preflight(path: string, headers: Readonly<Record<string, string>>) {
  const reply = await fetch(`${server.endpoint}${path}`, { method: 'OPTIONS', headers });
  return { status: reply.status, headers: reply.headers, text: await reply.text() };
}
const allowed = ({ headers }: S3Reply): unknown => headers['access-control-allow-origin'];

describe('cross-origin requests', () => {
  const page = { Origin: 'https://app.example.com' };
  const upload = { ...page, 'Access-Control-Request-Method': 'PUT' };

  test('are refused until the bucket allows them', async () => {
    const before = await preflight('/bucket/key', upload);
    assert.equal(before.status, 403);
    assert.match(
      before.text,
      /<Code>AccessForbidden<.*CORS is not enabled for this bucket.*<ResourceType>BUCKET</s,
    );
    assert.match((await preflight('/none/key', upload)).text, /CORSResponse: Bucket not found/);
    await refused([404, 'NoSuchCORSConfiguration'], 'GET', '/bucket?cors');
    const rule = `<ID>one</ID>${allow('PUT', 'https://*.example.com')}<AllowedHeader>x-amz-*</AllowedHeader><ExposeHeader>ETag</ExposeHeader><MaxAgeSeconds>60</MaxAgeSeconds>`;
    assert.equal((await s3('PUT', '/bucket?cors', corsOf(rule, allow('GET', '*')))).status, 200);
    assert.match((await s3('GET', '/bucket?cors')).text, /<ID>one<.*<MaxAgeSeconds>60<.*<AllowedOrigin>\*</);

    const answer = await preflight('/bucket/key', {
      ...upload,
      'Access-Control-Request-Headers': 'X-Amz-Date',
    });
    assert.equal(answer.status, 200);
    const told = [
      'allow-origin',
      'allow-methods',
      'allow-headers',
      'expose-headers',
      'max-age',
      'allow-credentials',
    ];
    assert.deepEqual(
      told.map((name) => answer.headers.get(`access-control-${name}`)),
      ['https://app.example.com', 'PUT', 'x-amz-date', 'ETag', '60', 'true'],
    );
    const other = await preflight('/bucket/key', { ...upload, 'Access-Control-Request-Headers': 'cookie' });
    assert.deepEqual([other.status, /not allowed/.test(other.text)], [403, true]);
    const elsewhere = { ...upload, Origin: 'https://example.org' };
    assert.equal((await preflight('/bucket/key', elsewhere)).status, 403);
    assert.match(
      (await preflight('/bucket', { 'Access-Control-Request-Method': 'GET' })).text,
      /Origin request header needed/,
    );
    const alone = await preflight('/bucket', page);
    assert.deepEqual([alone.status, /<Method>OPTIONS</.test(alone.text)], [403, true]);
    assert.equal(
      (await preflight('/bucket', { ...page, 'Access-Control-Request-Method': 'PATCH' })).status,
      400,
    );
    assert.ok(answer.headers.get('x-amz-request-id') && answer.headers.get('x-amz-id-2'));
  });

  test('can read responses, including errors', async () => {
    const headers = { headers: page };
    assert.equal(allowed(await s3('PUT', '/bucket/key', { ...headers, body: 'x' })), page.Origin);
    assert.equal(allowed(await s3('GET', '/bucket/key', headers)), '*');
    assert.equal(allowed(await s3('GET', '/bucket/none', headers)), '*');
    assert.equal(allowed(await s3('GET', '/bucket/key')), undefined);
    assert.equal(allowed(await s3('DELETE', '/bucket/key', headers)), undefined);
    const unknown = { accessKeyId: 'AKIAUNKNOWN', secretAccessKey: 'x' };
    const denied = await s3('GET', '/bucket/key', { ...headers, credentials: unknown });
    assert.deepEqual([denied.status, allowed(denied)], [403, '*']);
    assert.equal((await s3('DELETE', '/bucket?cors')).status, 204);
    assert.equal(allowed(await s3('GET', '/bucket/key', headers)), undefined);
  });

  test('need a configuration that S3 accepts', async () => {
    const wrong: readonly (readonly [string, string])[] = [
      ['InvalidRequest', allow('PATCH', '*')],
      ['InvalidRequest', allow('GET', 'http*://*')],
      ['InvalidRequest', `${allow('GET', '*')}<ExposeHeader>*</ExposeHeader>`],
      ['MalformedXML', '<AllowedOrigin>*</AllowedOrigin>'],
    ];
    for (const [code, rule] of wrong) await refused([400, code], 'PUT', '/bucket?cors', corsOf(rule));
    await refused([400, 'MalformedXML'], 'PUT', '/bucket?cors', corsOf());
  });
});

test('buckets have tags', async () => {
  const tagging = (...tags: readonly (readonly [string, string])[]) =>
    given(
      `<Tagging><TagSet>${tags.map(([key, value]) => `<Tag><Key>${key}</Key><Value>${value}</Value></Tag>`).join('')}</TagSet></Tagging>`,
    );
  await refused([404, 'NoSuchTagSet'], 'GET', '/bucket?tagging');
  assert.equal((await s3('PUT', '/bucket?tagging', tagging(['team', 'é 1'], ['a', '']))).status, 204);
  assert.match((await s3('GET', '/bucket?tagging')).text, /<Key>team<\/Key><Value>é 1</);
  await refused([400, 'InvalidTag'], 'PUT', '/bucket?tagging', tagging(['a', '1'], ['a', '2']));
  await refused([400, 'InvalidTag'], 'PUT', '/bucket?tagging', tagging(['aws:a', '1']));
  await refused([400, 'InvalidTag'], 'PUT', '/bucket?tagging', tagging(['a', '&lt;']));
  const many = Array.from({ length: 51 }, (_, i) => [`key${i}`, ''] as const);
  await refused([400, 'BadRequest'], 'PUT', '/bucket?tagging', tagging(...many));
  assert.equal((await s3('DELETE', '/bucket?tagging')).status, 204);
  await refused([404, 'NoSuchTagSet'], 'GET', '/bucket?tagging');
  const body =
    '<CreateBucketConfiguration><Tags><Tag><Key>from</Key><Value>start</Value></Tag></Tags></CreateBucketConfiguration>';
  assert.equal((await s3('PUT', '/tagged', { body })).status, 200);
  assert.match((await s3('GET', '/tagged?tagging')).text, /<Key>from</);
});

test('unsupported settings are refused with an error that names them, but can be switched off', async () => {
  const logging = '<LoggingEnabled><TargetBucket>b</TargetBucket></LoggingEnabled>';
  const puts: readonly (readonly [setting: string, document: string, status: number])[] = [
    ['logging', '<BucketLoggingStatus/>', 200],
    ['logging', `<BucketLoggingStatus>${logging}</BucketLoggingStatus>`, 501],
    ['notification', '<NotificationConfiguration/>', 200],
    [
      'notification',
      '<NotificationConfiguration><EventBridgeConfiguration/></NotificationConfiguration>',
      501,
    ],
    ['replication', '<ReplicationConfiguration><Role>r</Role></ReplicationConfiguration>', 501],
    ['website', '<WebsiteConfiguration/>', 501],
    ['inventory&id=a', '<InventoryConfiguration/>', 501],
    ['abac', '<AbacStatus/>', 501],
    [
      'requestPayment',
      '<RequestPaymentConfiguration><Payer>BucketOwner</Payer></RequestPaymentConfiguration>',
      200,
    ],
  ];
  for (const [setting, document, status] of puts) {
    const reply = await s3('PUT', `/bucket?${setting}`, given(document));
    assert.equal(reply.status, status, `${document}: ${reply.text}`);
    if (status === 501) assert.match(reply.text, /not implemented: PutBucket[A-Z]/);
  }
  assert.equal((await s3('DELETE', '/bucket?website')).status, 204);
  assert.equal((await s3('DELETE', '/bucket?replication')).status, 204);
  assert.equal((await s3('HEAD', '/bucket')).status, 200);
});

const transition = (days: number, storageClass: string): string =>
  `<Transition><Days>${days}</Days><StorageClass>${storageClass}</StorageClass></Transition>`;

test('configurations without effect are validated, bounded, listed in pages, and deleted with the bucket', async () => {
  const put = (id: string, inner = '') =>
    s3('PUT', `/costs?metrics&id=${id}`, {
      body: `<MetricsConfiguration><Id>${id}</Id>${inner}</MetricsConfiguration>`,
    });
  await s3('PUT', '/costs');
  for (let id = 100; id <= 200; id++) assert.equal((await put(String(id))).status, 204);
  const [, token] = /<NextContinuationToken>(.*?)</.exec((await s3('GET', '/costs?metrics')).text) ?? [];
  const { text } = await s3('GET', `/costs?metrics&continuation-token=${token}`);
  assert.deepEqual(text.match(/<Id>\d+/g), ['<Id>200']);
  const large = `<Filter><Prefix>${'a'.repeat(60_000)}</Prefix></Filter>`;
  const codes = await Array.fromAsync(['a', 'b', 'c'], async (id) => (await put(id, large)).code);
  assert.deepEqual(codes, [undefined, undefined, 'TooManyConfigurations']);
  assert.equal((await put('d', '<Filter><Prefix/><And/></Filter>')).code, 'MalformedXML');
  assert.equal((await s3('DELETE', '/costs?metrics&id=a')).status, 204);
  await refused([404, 'NoSuchConfiguration'], 'DELETE', '/costs?metrics&id=a');
  await s3('DELETE', '/costs');
  await s3('PUT', '/costs');
  await refused([404, 'NoSuchConfiguration'], 'GET', '/costs?metrics&id=b');
});

describe('object tags', () => {
  const tagging = (xml: string) => given(`<Tagging><TagSet>${xml}</TagSet></Tagging>`);
  const tag = (key: string, value: string): string => `<Tag><Key>${key}</Key><Value>${value}</Value></Tag>`;
  const tagsOf = async (path: string) =>
    (await s3('GET', `${path}?tagging`)).text.replace(/^.*<TagSet/s, '<TagSet');

  test('are set on upload, can be replaced separately, and are counted', async () => {
    const headers = { 'x-amz-tagging': 'foo=bar&empty&a%20b=c%2Fd' };
    assert.equal((await s3('PUT', '/bucket/tagged', { body: 'x', headers })).status, 200);
    assert.match(await tagsOf('/bucket/tagged'), /<Key>a b<\/Key><Value>c\/d<.*<Key>empty<\/Key><Value\/>/);
    const before = await s3('HEAD', '/bucket/tagged');
    assert.equal(before.headers['x-amz-tagging-count'], '3');
    assert.equal((await s3('PUT', '/bucket/tagged?tagging', tagging(tag('team', 'red')))).status, 200);
    const after = await s3('GET', '/bucket/tagged');
    assert.deepEqual([after.text, after.headers.etag], ['x', before.headers.etag]);
    assert.equal(await tagsOf('/bucket/tagged'), `<TagSet>${tag('team', 'red')}</TagSet></Tagging>`);
    assert.equal((await s3('DELETE', '/bucket/tagged?tagging')).status, 204);
    assert.equal((await s3('HEAD', '/bucket/tagged')).headers['x-amz-tagging-count'], undefined);
    await refused([404, 'NoSuchKey'], 'GET', '/bucket/no-such-key?tagging');
  });

  test('are copied with the object unless the request has its own', async () => {
    const headers = { 'x-amz-tagging': 'team=red' };
    assert.equal((await s3('PUT', '/bucket/source', { body: 'x', headers })).status, 200);
    const copy = (more: Readonly<Record<string, string>>) => ({
      headers: { 'x-amz-copy-source': '/bucket/source', ...more },
    });
    assert.equal((await s3('PUT', '/bucket/copy', copy({}))).status, 200);
    assert.match(await tagsOf('/bucket/copy'), /<Value>red</);
    const own = { 'x-amz-tagging-directive': 'REPLACE', 'x-amz-tagging': 'team=blue' };
    assert.equal((await s3('PUT', '/bucket/copy', copy(own))).status, 200);
    assert.match(await tagsOf('/bucket/copy'), /<Value>blue</);
  });

  test('are limited as on S3', async () => {
    const eleven = Array.from({ length: 11 }, (_, i) => tag(`key${i}`, '')).join('');
    assert.match(
      await refused([400, 'BadRequest'], 'PUT', '/bucket/source?tagging', tagging(eleven)),
      /Object tags cannot be greater than 10/,
    );
    const long = tag('k'.repeat(129), '');
    await refused([400, 'InvalidTag'], 'PUT', '/bucket/source?tagging', tagging(long));
    for (const header of ['a=1&a=2', 'a=1,b=2'])
      await refused([400, 'InvalidArgument'], 'PUT', '/bucket/source', {
        body: 'x',
        headers: { 'x-amz-tagging': header },
      });
  });

  test('can be checked by policies', async () => {
    const statement = (Sid: string, Action: string, Condition: object) => ({
      Sid,
      Effect: 'Deny',
      Principal: '*',
      Action,
      Resource: 'arn:aws:s3:::tagged/*',
      Condition,
    });
    const body = JSON.stringify({
      Version: '2012-10-17',
      Statement: [
        statement('read', 's3:GetObject', { StringEquals: { 's3:ExistingObjectTag/secret': 'yes' } }),
        statement('write', 's3:PutObject', { Null: { 's3:RequestObjectTag/team': 'true' } }),
        statement('keys', 's3:PutObjectTagging', {
          'ForAnyValue:StringEquals': { 's3:RequestObjectTagKeys': ['forbidden'] },
        }),
      ],
    });
    assert.equal((await s3('PUT', '/tagged?policy', given(body))).status, 204);
    const put = async (tags: string) =>
      (await s3('PUT', '/tagged/key', { body: 'x', headers: { 'x-amz-tagging': tags } })).status;
    assert.equal(await put(''), 403);
    assert.equal(await put('team=red&forbidden=1'), 403);
    for (const secret of ['secret=yes', 'Secret=no&secret=yes']) {
      assert.equal(await put(`team=red&${secret}`), 200);
      await refused([403, 'AccessDenied'], 'GET', '/tagged/key');
    }
    assert.equal(await put('team=red'), 200);
    assert.equal((await s3('GET', '/tagged/key')).text, 'x');
    assert.equal((await s3('DELETE', '/tagged?policy')).status, 204);
  });
});

describe('lifecycle rules', () => {
  const rules = (...all: readonly string[]) =>
    given(
      `<LifecycleConfiguration>${all.map((rule) => `<Rule><Status>Enabled</Status>${rule}</Rule>`).join('')}</LifecycleConfiguration>`,
    );
  const days = (count: number): string => `<Expiration><Days>${count}</Days></Expiration>`;

  test('are stored unchanged, and determine the reported expiry of an object', async () => {
    await refused([404, 'NoSuchLifecycleConfiguration'], 'GET', '/bucket?lifecycle');
    const tagged = '<And><Prefix>logs/</Prefix><Tag><Key>keep</Key><Value>no</Value></Tag></And>';
    const put = await s3(
      'PUT',
      '/bucket?lifecycle',
      rules(
        `<ID>old logs</ID><Filter><Prefix>logs/</Prefix></Filter>${days(30)}`,
        `<ID>short</ID><Filter>${tagged}</Filter>${days(1)}`,
      ),
    );
    assert.equal(put.status, 200, put.text);
    const read = await s3('GET', '/bucket?lifecycle');
    assert.match(read.text, /<Days>30<.*<ID>old logs<.*<Filter><And><Prefix>logs\/<.*<Key>keep</s);
    assert.equal(read.headers['x-amz-transition-default-minimum-object-size'], 'all_storage_classes_128K');
    const made = await s3('PUT', '/bucket/logs/1', { body: 'x' });
    const [, date = '', rule] = /^expiry-date="(.*)", rule-id="(.*)"$/.exec(
      made.headers['x-amz-expiration'] as string,
    ) as RegExpExecArray;
    assert.equal(rule, 'old%20logs');
    assert.match(date, / 00:00:00 GMT$/);
    assert.equal(
      (await s3('HEAD', '/bucket/logs/1')).headers['x-amz-expiration'],
      made.headers['x-amz-expiration'],
    );
    const soon = await s3('PUT', '/bucket/logs/1', { body: 'x', headers: { 'x-amz-tagging': 'keep=no' } });
    assert.match(soon.headers['x-amz-expiration'] as string, /rule-id="short"/);
    assert.equal((await s3('PUT', '/bucket/other', { body: 'x' })).headers['x-amz-expiration'], undefined);
  });

  test('are validated as on S3', async () => {
    const all = '<Filter/>';
    const wrong: readonly (readonly [number, string, readonly string[]])[] = [
      [400, 'MalformedXML', [days(1)]],
      [400, 'MalformedXML', [`<Filter><And/></Filter>${days(1)}`]],
      [400, 'MalformedXML', [`${all}<Expiration><Date>7</Date></Expiration>`]],
      [
        400,
        'MalformedXML',
        [`${all}<Expiration><Days>1</Days><Date>2030-01-01T00:00:00Z</Date></Expiration>`],
      ],
      [
        400,
        'MalformedXML',
        [`<Filter><Prefix>a</Prefix><ObjectSizeLessThan>9</ObjectSizeLessThan></Filter>${days(1)}`],
      ],
      [400, 'InvalidArgument', [`${all}${days(0)}`]],
      [400, 'InvalidArgument', [`${all}<Expiration><Date>2030-01-01T01:00:00Z</Date></Expiration>`]],
      [400, 'InvalidArgument', [`${all}<Transition><Date>2030-01-01T01:00:00Z</Date></Transition>`]],
      [400, 'InvalidArgument', [`<ID>a</ID>${all}${days(1)}`, `<ID>a</ID>${all}${days(2)}`]],
      [400, 'InvalidArgument', [`<ID>${'a'.repeat(256)}</ID>${all}${days(1)}`]],
      [400, 'InvalidRequest', [all]],
      [400, 'MalformedXML', [all + transition(1, 'STANDARD')]],
      [400, 'InvalidArgument', [all + transition(29, 'STANDARD_IA')]],
      [400, 'InvalidArgument', [all + transition(5, 'GLACIER') + days(5)]],
      [400, 'InvalidArgument', [all + transition(5, 'GLACIER') + transition(4, 'DEEP_ARCHIVE')]],
      [400, 'InvalidRequest', [all + transition(1, 'GLACIER') + transition(2, 'GLACIER')]],
    ];
    await s3('PUT', '/bucket?lifecycle', rules(`<ID>both</ID>${all}${transition(0, 'GLACIER')}${days(9)}`));
    const written = await s3('PUT', '/bucket/expiring', { body: 'x' });
    assert.match(String(written.headers['x-amz-expiration']), /rule-id="both"/);
    for (const [status, code, of] of wrong)
      await refused([status, code], 'PUT', '/bucket?lifecycle', rules(...of));
    assert.equal((await s3('DELETE', '/bucket?lifecycle')).status, 204);
    await refused([404, 'NoSuchLifecycleConfiguration'], 'GET', '/bucket?lifecycle');
  });
});
