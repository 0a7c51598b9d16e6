/** Bucket policies that reach beyond the bucket's account, and Block Public Access over them. */
import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import aws4 from 'aws4';
import { lockholm } from '../support/command-line.ts';
import { startServer, type TestServer } from '../support/server.ts';
import { readCredentials } from '../system/clients/environment.ts';
import {
  expectPut,
  expectRefusal,
  type Refused,
  type S3Call,
  type S3Options,
  type S3Reply,
  s3Caller,
  send,
} from './s3-raw.ts';

let folder: string;
let server: TestServer;
let s3: S3Call;
/** The root of another account. */
let other: S3Options;
let otherAccount: string;
const PROXY = '127.0.0.2';
before(async () => {
  folder = await mkdtemp(join(tmpdir(), 'lockholm-public-'));
  await writeFile(join(folder, 'lockholm.yaml'), '');
  const args = ['--config', join(folder, 'lockholm.yaml'), '--trusted-proxies', PROXY];
  server = await startServer({ args });
  s3 = s3Caller(server);
  const made = await lockholm(['account', 'create', '--name', 'other', '--data', server.data, '--json']);
  const { AccountId, AccessKey } = JSON.parse(made.stdout);
  otherAccount = AccountId;
  other = {
    credentials: { accessKeyId: AccessKey.AccessKeyId, secretAccessKey: AccessKey.SecretAccessKey },
  };
  for (const bucket of ['shared', 'open', 'settings']) await s3('PUT', `/${bucket}`);
  await expectPut(s3, '/shared/a', 'for the other account');
  await expectPut(s3, '/open/a', 'for everybody');
});
after(async () => {
  await server.stop();
  await rm(folder, { recursive: true, force: true });
});

const refused: Refused = (...request) => expectRefusal(s3, ...request);
const document = (body: string): S3Options => ({
  body,
  headers: { 'Content-MD5': hash('md5', body, 'base64') },
});
const statement = (bucket: string, more: object): string =>
  JSON.stringify({
    Version: '2012-10-17',
    Statement: [
      {
        Effect: 'Allow',
        Principal: '*',
        Action: 's3:GetObject',
        Resource: `arn:aws:s3:::${bucket}/*`,
        ...more,
      },
    ],
  });
const block = (settings: Readonly<Record<string, boolean>>): S3Options =>
  document(
    `<PublicAccessBlockConfiguration>${Object.entries(settings)
      .map(([name, isOn]) => `<${name}>${isOn}</${name}>`)
      .join('')}</PublicAccessBlockConfiguration>`,
  );
const putPolicy = async (bucket: string, policy: string): Promise<void> => {
  const reply = await s3('PUT', `/${bucket}?policy`, document(policy));
  assert.equal(reply.status, 204, reply.text);
};

describe('a bucket policy', () => {
  test('grants access to another account, whose own policies also apply', async () => {
    await putPolicy('shared', statement('shared', { Principal: { AWS: otherAccount } }));
    assert.equal((await s3('GET', '/shared/a', other)).text, 'for the other account');
    assert.equal((await s3('GET', '/shared', other)).code, 'AccessDenied');
    assert.equal((await s3('DELETE', '/shared/a', other)).code, 'AccessDenied');
  });

  test('can let another account do everything but see and change the policy', async () => {
    const owner = { Principal: { AWS: otherAccount } };
    const everything = ['arn:aws:s3:::settings', 'arn:aws:s3:::settings/*'];
    const policy = statement('settings', { ...owner, Action: 's3:*', Resource: everything });
    await putPolicy('settings', policy);
    assert.equal((await s3('GET', '/settings?versioning', other)).status, 200);
    const requests = { GET: {}, PUT: document(statement('settings', owner)), DELETE: {} };
    for (const [method, options] of Object.entries(requests))
      await refused([405, 'MethodNotAllowed'], method, '/settings?policy', { ...options, ...other });
    assert.match((await s3('GET', '/settings?policy')).text, /"s3:\*"/);
    assert.equal((await s3('DELETE', '/settings?policy')).status, 204);
  });

  test("shows actual readers in the owner's journal, and possible readers in the custody report", async () => {
    const run = async (...args: string[]) => (await lockholm([...args, '--data', server.data])).stdout;
    const read = await run('audit', 'tail', '--account', '000000000000', '--event', 'GetObject');
    assert.match(read, new RegExp(`^\\S+  000000000000 .* ${otherAccount}:${otherAccount} 127`, 'm'));
    const readers = async (subject: string): Promise<readonly string[]> => {
      const { groups } = JSON.parse(await run('custody', 'report', subject, '--json'));
      const [group] = Object.values<{ rows: { actor: { id: string; kind: string } }[] }>(groups);
      return (group?.rows ?? []).flatMap(({ actor: { id, kind } }) => (kind === 'other-account' ? [id] : []));
    };
    assert.deepEqual(await readers('s3://shared/a'), [`account ${otherAccount}`]);
    assert.deepEqual(await readers('s3://open/a'), []);
  });

  test('is refused if it is malformed or has an invalid principal or resource', async () => {
    const policies: readonly (readonly [string, RegExp])[] = [
      ['', /first byte must be/],
      ['{}', /Missing required field Statement/],
      [
        statement('shared', { Principal: undefined, NotPrincipal: { AWS: otherAccount } }),
        /Allow with NotPrincipal/,
      ],
      [statement('shared', { Principal: { CanonicalUser: 'a' } }), /Invalid principal/],
      [statement('shared', { Principal: { AWS: 'nobody' } }), /Invalid principal/],
      [statement('other', {}), /invalid resource/],
    ];
    for (const [policy, message] of policies)
      assert.match(
        await refused([400, 'MalformedPolicy'], 'PUT', '/shared?policy', document(policy)),
        message,
      );
  });

  test('is public as AWS defines it, and then needs BlockPublicPolicy to be off', async () => {
    const status = async (): Promise<string | undefined> =>
      /<IsPublic>([a-z]+)</.exec((await s3('GET', '/settings?policyStatus')).text)?.[1];
    const conditions: readonly (readonly [boolean, object | undefined])[] = [
      [true, undefined],
      [true, { IpAddress: { 'aws:SourceIp': '0.0.0.0/1' } }],
      [true, { StringLike: { 'aws:PrincipalArn': 'arn:aws:iam::*:role/x' } }],
      [true, { StringNotEquals: { 'aws:PrincipalAccount': otherAccount } }],
      [true, { StringEqualsIfExists: { 'aws:PrincipalAccount': otherAccount } }],
      [true, { StringEquals: { 'aws:PrincipalAccount': 'anonymous' } }],
      [true, { StringEqualsIgnoreCase: { 'aws:userid': 'Anonymous' } }],
      [true, { StringEquals: { 's3:prefix': 'a' } }],
      [true, { StringEquals: { 'aws:SourceIp': '10.0.0.0/8' } }],
      [true, { IpAddress: { 'aws:SourceIp': '::/32' } }],
      [true, { IpAddress: { 'aws:SourceIp': '::ffff:0:0/96' } }],
      [false, { StringEquals: { 'aws:PrincipalAccount': otherAccount } }],
      [false, { IpAddress: { 'aws:SourceIp': ['10.0.0.0/8', '2001:db8::/32'] } }],
    ];
    for (const [isPublic, Condition] of conditions) {
      const policy = document(statement('settings', { Condition }));
      const reply = await s3('PUT', '/settings?policy', policy);
      assert.equal(reply.code, isPublic ? 'AccessDenied' : undefined, JSON.stringify(Condition));
    }
    assert.equal(await status(), 'false');
    assert.equal(
      (await s3('PUT', '/settings?publicAccessBlock', block({ BlockPublicAcls: true }))).status,
      200,
    );
    await putPolicy('settings', statement('settings', {}));
    assert.equal(await status(), 'true');
  });
});

test('a bucket policy can check how and when a request was signed', async () => {
  await s3('PUT', '/signed');
  await expectPut(s3, '/signed/a', 'x');
  const presigned = (ageMs: number): Promise<S3Reply> => {
    const { hostname, port, host } = new URL(server.endpoint);
    const date = new Date(Date.now() - ageMs).toISOString().replaceAll(/[-:]|\.\d+/g, '');
    const path = `/signed/a?X-Amz-Date=${date}&X-Amz-Expires=3600`;
    const request = { service: 's3', region: 'us-east-1', method: 'GET', host, path, signQuery: true };
    const signed = aws4.sign(request, readCredentials(server.credentialsFile));
    return send({ hostname, port, method: 'GET', path: signed.path, headers: { host } }, '');
  };
  const minute = 60_000;
  const denied: readonly (readonly [object, inHeader: number, inNewUrl: number, inOldUrl: number])[] = [
    [{ NumericGreaterThan: { 's3:signatureAge': 10 * minute } }, 200, 200, 403],
    [{ StringNotEquals: { 's3:authType': 'REST-HEADER' } }, 200, 403, 403],
    [{ StringEquals: { 's3:x-amz-content-sha256': 'UNSIGNED-PAYLOAD' } }, 200, 403, 403],
    [{ StringEquals: { 's3:signatureversion': 'AWS4-HMAC-SHA256' } }, 403, 403, 403],
  ];
  for (const [Condition, ...expected] of denied) {
    await putPolicy('signed', statement('signed', { Effect: 'Deny', Condition }));
    const replies = [await s3('GET', '/signed/a'), await presigned(0), await presigned(20 * minute)];
    assert.deepEqual(
      replies.map(({ status }) => status),
      expected,
      JSON.stringify(Condition),
    );
  }
});

test('a bucket policy can require HTTPS and a TLS version, which only a trusted proxy can forward', async () => {
  await s3('PUT', '/tls');
  await expectPut(s3, '/tls/a', 'x');
  const proxy = s3Caller(server, PROXY);
  const https = { 'X-Forwarded-Proto': 'https' };
  const requests: readonly (readonly [S3Call, Readonly<Record<string, string>>])[] = [
    [s3, {}],
    [s3, { ...https, 'X-Amzn-Tls-Version': 'TLSv1.3' }],
    [proxy, { 'X-Forwarded-Proto': 'http' }],
    [proxy, { 'X-Forwarded-Proto': 'https, http', 'X-Amzn-Tls-Version': 'TLSv1.3' }],
    [proxy, { ...https, 'X-Amzn-Tls-Version': 'TLSv1.3' }],
    [proxy, { ...https, 'X-Amzn-Tls-Version': 'TLSv1.3, TLSv1.3' }],
    [proxy, { ...https, 'X-Amzn-Tls-Version': 'TLSv1.2' }],
    [proxy, { ...https, 'X-Amzn-Tls-Version': 'TLSv1.3, TLSv1.2' }],
    // Without a version that can be read, the connection counts as older than all.
    [proxy, https],
    [proxy, { ...https, 'X-Amzn-Tls-Version': '1.3' }],
  ];
  const denied: readonly (readonly [object, readonly number[]])[] = [
    [{ Bool: { 'aws:SecureTransport': 'false' } }, [403, 403, 403, 403, 200, 200, 200, 200, 200, 200]],
    // As on AWS, requests by HTTP lack the key.
    [{ NumericLessThan: { 's3:TlsVersion': 1.3 } }, [200, 200, 200, 200, 200, 200, 403, 403, 403, 403]],
  ];
  for (const [Condition, expected] of denied) {
    await putPolicy('tls', statement('tls', { Effect: 'Deny', Condition }));
    const replies = await Promise.all(requests.map(([call, headers]) => call('GET', '/tls/a', { headers })));
    assert.deepEqual(
      replies.map(({ status }) => status),
      expected,
      JSON.stringify(Condition),
    );
  }
});

test('a bucket policy can check the client address, even behind a trusted proxy', async () => {
  await s3('PUT', '/address');
  await expectPut(s3, '/address/a', 'x');
  const proxy = s3Caller(server, PROXY);
  const inside = 'IpAddress';
  const outside = 'NotIpAddress';
  const requests: readonly (readonly [S3Call, forwardedFor: string, refusedIf: string])[] = [
    [s3, '192.0.2.7', outside],
    [proxy, '192.0.2.7', inside],
    [proxy, `192.0.2.7, ${PROXY}`, inside],
    // What a client sends itself comes first.
    [proxy, '192.0.2.7, 198.51.100.1', outside],
    // Some proxies add the port.
    [proxy, '192.0.2.7:4711', inside],
    [proxy, '198.51.100.1, [2001:db8::7]:4711', inside],
    [proxy, '192.0.2.7,', inside],
    // An address that cannot be read is not that of the proxy, which may be inside.
    [proxy, '192.0.2.7, unknown', outside],
    [proxy, '', outside],
  ];
  const networks = { 'aws:SourceIp': ['192.0.2.0/24', '2001:db8::/32', `${PROXY}/32`] };
  for (const operator of [inside, outside]) {
    await putPolicy('address', statement('address', { Effect: 'Deny', Condition: { [operator]: networks } }));
    for (const [call, forwardedFor, refusedIf] of requests) {
      const { status } = await call('GET', '/address/a', { headers: { 'X-Forwarded-For': forwardedFor } });
      assert.equal(status, operator === refusedIf ? 403 : 200, `${operator}: ${forwardedFor}`);
    }
  }
});

test('a bucket policy can check whether a request creates an object, and its copy source', async () => {
  await s3('PUT', '/written');
  await expectPut(s3, '/written/a', 'x');
  const deny = (Condition: object): Promise<void> =>
    putPolicy('written', statement('written', { Effect: 'Deny', Action: 's3:PutObject', Condition }));
  await deny({ Null: { 's3:if-none-match': 'true' }, Bool: { 's3:ObjectCreationOperation': 'true' } });
  const isNew = { headers: { 'If-None-Match': '*' } };
  await refused([403, 'AccessDenied'], 'PUT', '/written/b', { body: 'x' });
  assert.equal((await s3('PUT', '/written/b', { ...isNew, body: 'x' })).status, 200);
  assert.equal((await s3('POST', '/written/c?uploads')).status, 200);
  await deny({ StringLike: { 's3:x-amz-copy-source': 'written/a*' } });
  for (const source of ['written/a', '/written/a', '/written/%61'])
    await refused([403, 'AccessDenied'], 'PUT', '/written/d', { headers: { 'x-amz-copy-source': source } });
  assert.equal(
    (await s3('PUT', '/written/d', { headers: { 'x-amz-copy-source': 'written/b' } })).status,
    200,
  );
});

test('access points are refused with an error that names them', async () => {
  for (const path of ['/arn:aws:s3:us-east-1:000000000000:accesspoint/a/key', '/a-s3alias/key'])
    assert.match(await refused([501, 'NotImplemented'], 'GET', path), /access points/);
});

describe('Block Public Access', () => {
  test('is on for a new bucket, can be set and deleted', async () => {
    const on = await s3('GET', '/open?publicAccessBlock');
    assert.equal(on.text.match(/true/g)?.length, 4, on.text);
    assert.equal((await s3('PUT', '/open?publicAccessBlock', block({ IgnorePublicAcls: true }))).status, 200);
    assert.match(
      (await s3('GET', '/open?publicAccessBlock')).text,
      /<IgnorePublicAcls>true<.*<BlockPublicPolicy>false</,
    );
    assert.equal((await s3('DELETE', '/open?publicAccessBlock')).status, 204);
    assert.equal((await s3('DELETE', '/open?publicAccessBlock')).status, 204);
    await refused([404, 'NoSuchPublicAccessBlockConfiguration'], 'GET', '/open?publicAccessBlock');
  });

  test('denies other accounts the access that a public policy grants', async () => {
    await putPolicy('open', statement('open', {}));
    assert.equal((await s3('GET', '/open/a', other)).text, 'for everybody');
    await s3('PUT', '/open?publicAccessBlock', block({ RestrictPublicBuckets: true }));
    assert.equal((await s3('GET', '/open/a', other)).code, 'AccessDenied');
    assert.equal((await s3('GET', '/open/a')).text, 'for everybody');
    await s3('DELETE', '/open?publicAccessBlock');
  });

  test('can be set for all buckets of an account', async () => {
    const path = '/v20180820/configuration/publicAccessBlock';
    const own = { 'x-amz-account-id': '000000000000' };
    await refused([404, 'NoSuchPublicAccessBlockConfiguration'], 'GET', path, { headers: own });
    const { body = '' } = block({ RestrictPublicBuckets: true });
    const put = (headers: Readonly<Record<string, string>>) => s3('PUT', path, { body, headers });
    assert.equal((await put({ 'x-amz-account-id': otherAccount })).code, 'AccessDenied');
    assert.equal((await put(own)).status, 200);
    assert.match((await s3('GET', path, { headers: own })).text, /<RestrictPublicBuckets>true</);
    assert.equal((await s3('GET', '/open/a', other)).code, 'AccessDenied');
    assert.equal((await s3('DELETE', path, { headers: own })).status, 204);
    assert.equal((await s3('GET', '/open/a', other)).text, 'for everybody');
    assert.match((await s3('GET', '/v20180820/accesspoint', { headers: own })).text, /<AccessPointList/);
    await refused([501, 'NotImplemented'], 'PUT', '/v20180820/accesspoint/a', { headers: own });
  });
});

describe('an anonymous client', () => {
  const { hostname, port } = { hostname: '127.0.0.1', port: () => new URL(server.endpoint).port };
  const ask = (method: string, path: string, headers: object = {}, body = ''): Promise<S3Reply> =>
    send(
      { hostname, port: port(), method, path, headers: { ...headers, 'Content-Length': body.length } },
      body,
    );
  const refusal = async (...request: Parameters<typeof ask>): Promise<string> => {
    const { status, code } = await ask(...request);
    return `${status} ${code}`;
  };

  test('can do only what the policy allows everyone', async () => {
    const found = await ask('GET', '/open/a?utm_source=mail');
    assert.deepEqual([found.status, found.text], [200, 'for everybody'], found.text);
    assert.equal((await ask('HEAD', '/open/a')).status, 200);
    assert.equal((await ask('GET', '/open/a', { range: 'bytes=0-2' })).text, 'for');
    assert.equal(await refusal('GET', '/open/absent'), '403 AccessDenied');
    assert.equal(await refusal('GET', '/open'), '403 AccessDenied');
    assert.equal(await refusal('PUT', '/open/b', {}, 'x'), '403 AccessDenied');
    assert.equal(await refusal('POST', '/open?delete', {}, 'is not parsed'), '403 AccessDenied');
    assert.equal(await refusal('DELETE', '/open/a'), '403 AccessDenied');
    assert.equal(await refusal('GET', '/open/a?response-content-type=text/html'), '400 InvalidRequest');
    assert.equal(await refusal('GET', '/shared/a'), '403 AccessDenied');
    assert.equal((await ask('HEAD', '/shared')).headers['x-amz-bucket-region'], 'us-east-1');
    const halfSigned = '/open/a?X-Amz-Algorithm=AWS4-HMAC-SHA256';
    assert.equal(await refusal('GET', halfSigned), '400 AuthorizationQueryParametersError');
    assert.equal(await refusal('GET', '/no-such-bucket/a'), '404 NoSuchBucket');
    assert.equal(await refusal('PUT', '/made-by-nobody'), '403 AccessDenied');
  });

  test('can write where the policy allows it, and its objects belong to the owner of the bucket', async () => {
    const { body, headers } = document(
      statement('open', {
        Action: ['s3:GetObject', 's3:PutObject', 's3:ListBucket'],
        Resource: ['arn:aws:s3:::open', 'arn:aws:s3:::open/*'],
      }),
    );
    assert.equal((await s3('PUT', '/open?policy', { body: body ?? '', headers: headers ?? {} })).status, 204);
    assert.equal((await ask('PUT', '/open/dropped', {}, 'by a stranger')).status, 200);
    assert.equal((await s3('GET', '/open/dropped')).text, 'by a stranger');
    assert.match((await ask('GET', '/open?list-type=2')).text, /<Key>a<.*<Key>dropped</);
    await expectPut(s3, '/open/under-kms', 'x', { 'x-amz-server-side-encryption': 'aws:kms' });
    assert.equal(await refusal('GET', '/open/under-kms'), '400 InvalidArgument');
  });

  test('is journalled for the bucket owner, but only if the bucket has a public policy', async () => {
    await ask('GET', '/open/a', { 'user-agent': 'somebody' });
    await ask('GET', '/shared/a', { 'user-agent': 'somebody' });
    const { stdout } = await lockholm(['audit', 'tail', '--data', server.data, '--json', '-n', '50']);
    const events = stdout
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line));
    const found = events.filter(({ userAgent }) => userAgent === 'somebody');
    assert.deepEqual(
      found.map(({ userIdentity, recipientAccountId }) => [userIdentity, recipientAccountId]),
      [[{ type: 'AWSAccount', principalId: '', accountId: 'ANONYMOUS_PRINCIPAL' }, '000000000000']],
    );
  });

  test('is rate-limited or refused, as the operator configures', async () => {
    const limit = async (perSecond: number): Promise<void> => {
      await writeFile(join(folder, 'lockholm.yaml'), `anonymous-requests: ${perSecond}`);
      const { code, stderr } = await lockholm(['admin', 'reload', '--data', server.data]);
      assert.equal(code, 0, stderr);
    };
    await limit(1);
    const replies = await Promise.all(Array.from({ length: 40 }, () => refusal('GET', '/open/a')));
    assert.deepEqual([...new Set(replies)].sort(), ['200 undefined', '503 SlowDown']);
    await limit(0);
    // The message is the same for every name, so it does not reveal which buckets exist.
    for (const path of ['/open/a', '/no-such-bucket/a'])
      assert.match(await (await fetch(server.endpoint + path)).text(), /setting anonymous-requests is 0/);
    assert.equal(await refusal('GET', '/open/a'), '403 AccessDenied');
    assert.equal((await s3('GET', '/open/a', other)).text, 'for everybody');
  });
});
