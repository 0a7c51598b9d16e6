/** PutBucketPolicy refuses a condition that a mistake has emptied, and stored policies keep working. */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { retrievedBucketXml } from '../../src/s3/model/migration/retrieved-bucket.ts';
import type { BucketRow } from '../../src/s3/model/rows.ts';
import { temporaryFolder } from '../platform/audit/sample.ts';
import { lockholm } from '../support/command-line.ts';
import { startServer } from '../support/server.ts';
import { clientEnvironment } from '../system/clients/environment.ts';
import { s3Caller } from './s3-raw.ts';

// Subjects: src/policy/

const server = await startServer();
after(() => server.stop());
const s3 = s3Caller(server);
await s3('PUT', '/papers');

const ROOT = 'arn:aws:iam::000000000000:root';
const statement = (Action: string | string[], Condition: object, more: object = {}, bucket = 'papers') => ({
  Effect: 'Deny',
  Principal: { AWS: ROOT },
  Action,
  Resource: [`arn:aws:s3:::${bucket}`, `arn:aws:s3:::${bucket}/*`],
  Condition,
  ...more,
});
const policyOf = (...Statement: object[]): string => JSON.stringify({ Version: '2012-10-17', Statement });
const put = (body: string, bucket = 'papers') => s3('PUT', `/${bucket}?policy`, { body });
const on = (key: string, operator = 'StringEquals', value: unknown = 'x') => ({
  [operator]: { [key]: value },
});
const get = (...condition: Parameters<typeof on>) => statement('s3:GetObject', on(...condition));
const allow = (...condition: Parameters<typeof on>) => ({ ...get(...condition), Effect: 'Allow' });

const TAG = 's3:ExistingObjectTag/keep';
const refused: readonly (readonly [object, string])[] = [
  [statement('s3:DeleteObject', on(TAG)), `s3:DeleteObject has no condition key ${TAG}`],
  [statement(['s3:GetObject', 's3:DeleteObject'], on(TAG)), `s3:DeleteObject has no condition key ${TAG}`],
  [get('s3:prefix', 'StringLike'), 's3:GetObject has no condition key s3:prefix'],
  [statement('s3:Get*', on('s3:prefix')), 's3:Get* has no condition key s3:prefix'],
  [statement('s3:DeleteObject', on('s3:VersionId')), 'has no condition key s3:VersionId'],
  ...[
    's3:ExistingObjectTags/keep',
    's3:ExistingObjectTag',
    's3:ExistingObjectTag/',
    's3:ExistingObjectTag:keep',
    's3:x-amz-server-side-encrytion',
    's3:authType ',
    's3:SourceIp',
    'asw:username',
    'kms:ViaService',
    'aws:SecureTranport',
    'aws:PrincipalTags/team',
    'aws:PrincipalTag:team',
    'aws:PrincipalTag',
    'aws:TlsVersion',
  ].map((key) => [get(key), `invalid condition key: ${key}`] as const),
  [{ ...get('s3:prefx'), Action: undefined, NotAction: 's3:GetObject' }, 'invalid condition key: s3:prefx'],
  [get('s3:prefx', 'StringNotEquals'), 'invalid condition key: s3:prefx'],
  [get('aws:SourceVpcee', 'Null', false), 'invalid condition key: aws:SourceVpcee'],
  [allow('s3:ExistingObjectTags/secret', 'StringNotEquals'), 'invalid condition key: s3:ExistingObjectTags'],
  [allow('s3:prefix', 'StringLikeIfExists'), 'has no condition key s3:prefix'],
  [allow('aws:usrname', 'ForAllValues:StringEquals'), 'invalid condition key: aws:usrname'],
  [get(TAG, 'StringEquals', `\${aws:usrname}`), 'invalid variable: aws:usrname'],
  [{ ...get(TAG), Resource: `arn:aws:s3:::papers/\${aws:usrname}/*` }, 'invalid variable: aws:usrname'],
  [get('aws:SourceIp', 'StringEquals', '10.0.0.0/8'), 'can never match aws:SourceIp'],
  [allow('aws:SourceIp', 'StringNotEquals', '10.0.0.0/8'), 'can never match aws:SourceIp'],
  [get('aws:SecureTransport', 'StringEquals', 'False'), 'can never match aws:SecureTransport'],
  [get('aws:PrincipalArn', 'ArnLike', 'role/intern'), 'can never match aws:PrincipalArn'],
];

test('a condition that protects nothing is refused, and the message names its key', async () => {
  const saved: string[] = [];
  for (const [each, expected] of refused) {
    const { code, text } = await put(policyOf(each));
    const [, message = ''] = /<Message>(.*)<\/Message>/.exec(text) ?? [];
    if (code !== 'MalformedPolicy' || !message.includes(expected)) saved.push(`${expected}: ${message}`);
  }
  assert.deepEqual(saved, []);
  assert.equal((await s3('GET', '/papers?policy')).code, 'NoSuchBucketPolicy');
});

test('conditions that work, here or on AWS, are accepted, and so is an Allow that grants nothing', async () => {
  for (const each of [
    get(TAG),
    get('S3:existingobjecttag/a/b:c'),
    statement('s3:Delete*', on(TAG)),
    statement('s3:*', on('s3:prefix'), { Resource: 'arn:aws:s3:::papers/*' }),
    statement('*', on('s3:prefix')),
    statement('s3:RekeyObjects', on('s3:x-amz-server-side-encryption')),
    statement(['s3:ListBucket', 's3:ListBucketVersions'], on('s3:prefix')),
    { ...get('s3:prefix'), Action: undefined, NotAction: 's3:GetObject' },
    ...['DataAccessPointArn', 'DataAccessPointAccount', 'AccessPointNetworkOrigin', 'AccessPointTag/a'].map(
      (key) => statement(['s3:GetObject', 's3:DeleteBucket'], on(`s3:${key}`)),
    ),
    ...['s3:TlsVersion', 's3:BucketTag/a', 'aws:PrincipalOrgID', 'aws:KeyOfNextYear'].map((key) => get(key)),
    ...['lambda:SourceFunctionArn', 'login.example.com/realms/a:sub', 'idp:8443:aud'].map((key) => get(key)),
    get('aws:SourceVpcee', 'StringNotEquals'),
    get('aws:username', 'StringEquals', []),
    get(TAG, 'StringEquals', `\${aws:PrincipalTag/team, 'none'}\${*}`),
    get('aws:SecureTransport', 'StringEquals', 'false'),
    get('aws:SecureTransport', 'StringEqualsIgnoreCase', 'False'),
    get('aws:SourceIp', 'IpAddress', '10.0.0.0/8'),
    get('aws:PrincipalArn', 'ArnLike', ['*', 'arn:*:iam::*:role/a']),
    allow('s3:prefix'),
  ]) {
    const { status, text } = await put(policyOf(each));
    assert.equal(status, 204, `${JSON.stringify(each)} ${text}`);
  }
});

const stale = (more = {}) => statement('s3:DeleteObject', on(TAG), more, 'old');
/** The CreateBucket of `backup retrieve` for a bucket in which an earlier release has stored such a Deny. */
const retrieval = {
  body: retrievedBucketXml({ encryption: { algorithm: 'AES256' } } as BucketRow, policyOf(stale())),
};

test('a stored Deny is retrieved, and does not prevent changes to the rest of its policy', async () => {
  assert.equal((await s3('PUT', '/old', retrieval)).status, 200);
  const grant = statement('s3:GetObject', {}, { Sid: 'Grant', Effect: 'Allow' }, 'old');
  assert.equal((await put(policyOf(grant, stale({ Sid: 'Named' })), 'old')).status, 204);
  const env = clientEnvironment(server);
  const removal = await lockholm(['policy', 'remove-statement', 'arn:aws:s3:::old', 'Grant'], { env });
  assert.equal(removal.code, 0, removal.stderr);
  for (const more of [{ Principal: '*' }, { Resource: 'arn:aws:s3:::old/new/*' }])
    assert.equal((await put(policyOf(stale(), stale(more)), 'old')).code, 'MalformedPolicy');
});

test('an init file applies a stored Deny again, but no new one', async (t) => {
  const folder = await temporaryFolder(t);
  const init = join(folder, 'init.json');
  async function withInit(deny: object | undefined, work: (call: typeof s3) => Promise<unknown>) {
    const buckets = deny ? [{ name: 'old', policy: JSON.parse(policyOf(deny)) }] : [];
    writeFileSync(init, JSON.stringify({ buckets }));
    const started = await startServer({ args: ['--init', init], data: join(folder, 'data') });
    await work(s3Caller(started)).finally(() => started.stop());
  }
  await withInit(undefined, (call) => call('PUT', '/old', retrieval));
  await withInit(stale(), async (call) => assert.equal((await call('DELETE', '/old?policy')).status, 204));
  await withInit(stale(), async (call) => assert.ok((await call('GET', '/old?policy')).text.includes(TAG)));
  await assert.rejects(
    withInit(stale({ Action: 's3:PutObject' }), async () => undefined),
    /s3:PutObject has no condition key s3:ExistingObjectTag\/keep/,
  );
});
