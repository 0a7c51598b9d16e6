/** Objects that browsers upload by a form, as a signed policy allows it. */
import assert from 'node:assert/strict';
import { createHmac } from 'node:crypto';
import { once } from 'node:events';
import { connect } from 'node:net';
import { text as readText } from 'node:stream/consumers';
import { after, before, describe, test } from 'node:test';
import { needsOneServer } from '../support/one-server.ts';
import { startServer, type TestServer } from '../support/server.ts';
import { readCredentials } from '../system/clients/environment.ts';
import { type S3Call, type S3Reply, s3Caller, send } from './s3-raw.ts';

let server: TestServer;
let s3: S3Call;
before(async () => {
  server = await startServer();
  s3 = s3Caller(server);
  await s3('PUT', '/uploads', { headers: { 'x-amz-bucket-object-lock-enabled': 'true' } });
});
after(() => server.stop());

type Fields = Readonly<Record<string, string>>;
interface Policy {
  readonly expiration?: unknown;
  readonly conditions?: unknown;
}
const HOUR = 3_600_000;
const later = (ms: number): string => new Date(Date.now() + ms).toISOString();
const hmac = (key: string | Buffer, text: string): Buffer => createHmac('sha256', key).update(text).digest();

/**
 * The fields with which a server lets a browser upload (S3 API reference, "Browser-based uploads using
 * POST").
 */
function signed(fields: Fields, conditions: readonly unknown[] = [], policy: Policy = {}): Fields {
  const { accessKeyId, secretAccessKey } = readCredentials(server.credentialsFile);
  const date = `${new Date().toISOString().replaceAll(/[-:]|\.\d+/g, '')}`;
  const scope = [date.slice(0, 8), 'us-east-1', 's3', 'aws4_request'];
  const ofSignature = {
    'x-amz-algorithm': 'AWS4-HMAC-SHA256',
    'x-amz-credential': [accessKeyId, ...scope].join('/'),
    'x-amz-date': date,
  };
  const all = [
    { bucket: 'uploads' },
    ...Object.entries(ofSignature).map((each) => Object.fromEntries([each])),
  ];
  const document = { expiration: later(HOUR), conditions: [...all, ...conditions], ...policy };
  const text = Buffer.from(JSON.stringify(document)).toString('base64');
  const key = scope.reduce<string | Buffer>((last, part) => hmac(last, part), `AWS4${secretAccessKey}`);
  return { ...fields, ...ofSignature, policy: text, 'x-amz-signature': hmac(key, text).toString('hex') };
}

const BOUNDARY = 'a boundary';
const part = (name: string, value: string, more = ''): string =>
  `--${BOUNDARY}\r\nContent-Disposition: form-data; name="${name}"${more}\r\n\r\n${value}\r\n`;
const formOf = (fields: Fields, file: string, fileName = 'photo.txt'): string =>
  Object.entries(fields)
    .map(([name, value]) => part(name, value))
    .join('') +
  part('file', file, `; filename="${fileName}"\r\nContent-Type: text/plain`) +
  part('submit', 'Upload') +
  `--${BOUNDARY}--\r\n`;

function post(body: string, headers: Fields = {}): Promise<S3Reply> {
  const { hostname, port, host } = new URL(server.endpoint);
  const type = { 'Content-Type': `multipart/form-data; boundary="${BOUNDARY}"`, Host: host };
  const length = { 'Content-Length': String(Buffer.byteLength(body)) };
  return send(
    { hostname, port, method: 'POST', path: '/uploads', headers: { ...type, ...length, ...headers } },
    body,
  );
}
const upload = (fields: Fields, file = 'content'): Promise<S3Reply> => post(formOf(fields, file));
const outcome = async (reply: Promise<S3Reply>): Promise<string> => {
  const { status, code = '' } = await reply;
  return `${status} ${code}`.trim();
};

describe('a form', () => {
  test('stores its file with the options in its fields', async () => {
    const fields = {
      key: `user/eric/\${filename}`,
      acl: 'private',
      'Content-Type': 'text/plain',
      'x-amz-meta-tag': 'grün',
      'x-amz-meta-name': `\${filename}`,
      tagging: '<Tagging><TagSet><Tag><Key>of</Key><Value>a form</Value></Tag></TagSet></Tagging>',
    };
    const conditions = [
      ['starts-with', '$key', 'user/eric/'],
      { acl: 'private' },
      ['STARTS-WITH', '$content-type', 'text/'],
      ['eq', '$X-Amz-Meta-Tag', 'grün'],
      ['eq', '$x-amz-meta-name', 'photo.txt'],
      ['starts-with', '$tagging', '<Tagging>'],
      ['content-length-range', 1, 100],
    ];
    const file = `a\r\n--${BOUNDARY.slice(0, 5)}\r\n--\r\n`;
    const reply = await upload(signed(fields, conditions), file);
    assert.equal(reply.status, 204, reply.text);
    assert.equal(reply.headers['x-amz-checksum-type'], 'FULL_OBJECT');
    const stored = await s3('GET', '/uploads/user/eric/photo.txt');
    assert.deepEqual([stored.text, stored.headers['content-type']], [file, 'text/plain']);
    assert.equal(stored.headers['x-amz-meta-name'], 'photo.txt');
    assert.equal(stored.headers['x-amz-meta-tag'], '=?UTF-8?Q?gr=C3=BCn?=');
    assert.match((await s3('GET', '/uploads/user/eric/photo.txt?tagging')).text, /<Value>a form</);
  });

  test('can redirect the browser', async () => {
    const answer = (more: Fields): Promise<S3Reply> =>
      upload(
        signed({ key: 'next', ...more }, [
          { key: 'next' },
          ...Object.entries(more).map((each) => Object.fromEntries([each])),
        ]),
      );
    const created = await answer({ success_action_status: '201' });
    assert.equal(created.status, 201);
    assert.match(created.text, /<Location>http:\/\/127.0.0.1:\d+\/uploads\/next<.*<Key>next</);
    assert.equal((await answer({ success_action_status: '404' })).status, 204);
    const moved = await answer({ success_action_redirect: 'http://example.com/done?a=b' });
    assert.equal(moved.status, 303);
    assert.match(
      String(moved.headers.location),
      /^http:\/\/example.com\/done\?a=b&bucket=uploads&key=next&etag=%22\w+%22$/,
    );
    const long = '日'.repeat(1025);
    assert.equal((await answer({ success_action_redirect: `http://日本.example/${long}` })).status, 303);
    // Each of these begins a host name, whose conversion to ASCII would take quadratic time.
    for (const start of ['http://', 'HTTPS:', 'http:\\\\', 'http:/\t/', 'http://a@'])
      assert.equal((await answer({ success_action_redirect: start + long })).status, 204, start);
  });

  test('is refused unless it satisfies its policy', async () => {
    const key = { key: 'k' };
    const cases: readonly (readonly [string, Fields])[] = [
      ['403 AccessDenied', signed({ key: 'other' }, [{ key: 'k' }])],
      ['403 AccessDenied', signed({ ...key, 'x-amz-meta-extra': '1' }, [key])],
      ['403 AccessDenied', signed(key, [key, ['starts-with', '$x-amz-meta-absent', '']])],
      [
        '403 AccessDenied',
        signed({ ...key, 'Content-Type': 'image/png,text/html' }, [
          key,
          ['starts-with', '$Content-Type', 'image/'],
        ]),
      ],
      ['403 AccessDenied', signed(key, [key], { expiration: later(-1) })],
      ['400 InvalidPolicyDocument', signed(key, [key], { expiration: 'tomorrow' })],
      ['400 InvalidPolicyDocument', signed(key, [], { conditions: undefined })],
      ['400 InvalidPolicyDocument', signed(key, [{ key: 'k', acl: 'private' }])],
      ['400 InvalidPolicyDocument', signed(key, [['like', '$key', 'k']])],
      ['400 EntityTooLarge', signed(key, [key, ['content-length-range', 0, 6]])],
      ['400 EntityTooSmall', signed(key, [key, ['content-length-range', 8, 100]])],
      ['403 SignatureDoesNotMatch', { ...signed(key, [key]), policy: 'e30=' }],
      ['400 InvalidArgument', { ...signed({}, [key]) }],
      ['400 InvalidArgument', { ...key, policy: 'e30=' }],
      ['403 InvalidAccessKeyId', { ...key, AWSAccessKeyId: 'AKIA', signature: 'x', policy: 'e30=' }],
      ['403 AccessDenied', key],
    ];
    for (const [expected, fields] of cases)
      assert.equal(await outcome(upload(fields)), expected, JSON.stringify(fields));
    assert.equal((await s3('GET', '/uploads/k')).code, 'NoSuchKey');
  });

  test('is refused if malformed, and limited in size until it is authenticated', async () => {
    const fields = signed({ key: 'k' }, [{ key: 'k' }]);
    const form = formOf(fields, 'content');
    assert.equal(await outcome(post(form, { 'Content-Type': 'text/plain' })), '412 PreconditionFailed');
    assert.equal(await outcome(post(form.slice(0, form.indexOf('content\r\n') + 4))), '400 IncompleteBody');
    assert.equal(await outcome(post('no form')), '400 MalformedPOSTRequest');
    assert.equal(await outcome(post(`--${BOUNDARY}--`)), '400 InvalidArgument');
    const long = formOf({ 'x-ignore-me': 'x'.repeat(21_000), ...fields }, 'content');
    assert.equal(await outcome(post(long)), '400 MaxPostPreDataLengthExceeded');
    assert.equal(
      await outcome(post(formOf({ key: `\${filename}` }, 'content', 'folder/'))),
      '400 InvalidArgument',
    );
    const expanding = formOf({ key: `\${filename}`.repeat(800) }, 'content', 'x'.repeat(9000));
    assert.equal(await outcome(post(expanding)), '400 MaxPostPreDataLengthExceeded');
    assert.equal(await outcome(post(form, { 'x-amz-acl': 'private' })), '501 NotImplemented');
    const migrated = { key: 'k', 'x-amz-lockholm-source': 'aws' };
    const stating = formOf(signed(migrated, [{ key: 'k' }, { 'x-amz-lockholm-source': 'aws' }]), 'x');
    assert.equal(await outcome(post(stating)), '501 NotImplemented');
    assert.equal((await s3('GET', '/uploads/k')).code, 'NoSuchKey');
  });

  test(
    'that is refused is still received, because browsers read the response only afterwards',
    needsOneServer('half-closes its connection, which the proxy does not pass on'),
    async () => {
      const { hostname, port, host } = new URL(server.endpoint);
      const body = formOf(
        signed({ key: 'k' }, [{ key: 'k' }, ['content-length-range', 0, 6]]),
        'x'.repeat(20_000_000),
      );
      const type = `Content-Type: multipart/form-data; boundary="${BOUNDARY}"`;
      const socket = connect(Number(port), hostname);
      socket.end(
        `POST /uploads HTTP/1.1\r\nHost: ${host}\r\n${type}\r\nContent-Length: ${body.length}\r\n\r\n${body}`,
      );
      await once(socket, 'finish');
      assert.match(await readText(socket), /<Code>EntityTooLarge</);
    },
  );

  test('is subject to policy conditions on its lock', async () => {
    const Statement = {
      Effect: 'Deny',
      Principal: '*',
      Action: 's3:PutObjectRetention',
      Resource: 'arn:aws:s3:::uploads/*',
      Condition: { StringEquals: { 's3:object-lock-mode': 'COMPLIANCE' } },
    };
    assert.equal(await outcome(s3('PUT', '/uploads?policy', { body: JSON.stringify({ Statement }) })), '204');
    const uploadLocked = (mode: string): Promise<string> => {
      const fields = {
        key: 'locked',
        'x-amz-object-lock-mode': mode,
        'x-amz-object-lock-retain-until-date': later(HOUR),
      };
      const conditions = Object.entries(fields).map((each) => Object.fromEntries([each]));
      return outcome(upload(signed(fields, conditions)));
    };
    assert.equal(await uploadLocked('GOVERNANCE'), '204');
    assert.equal(await uploadLocked('COMPLIANCE'), '403 AccessDenied');
  });

  test('can upload a large file, and a file with two layers of encryption', async () => {
    const large = 'large '.repeat(500_000);
    const dsse = { 'x-amz-server-side-encryption': 'aws:kms:dsse' };
    for (const encryption of [{}, dsse]) {
      const fields = { key: 'large', ...encryption };
      const conditions = Object.entries(fields).map((each) => Object.fromEntries([each]));
      assert.equal(await outcome(upload(signed(fields, conditions), large)), '204');
      assert.equal((await s3('GET', '/uploads/large')).text === large, true);
    }
  });
});
