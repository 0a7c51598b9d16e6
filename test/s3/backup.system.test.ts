/** Stored objects and backups: the index is in a backup, the content in the operator's copy of its folder. */
import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { copyFileSync, cpSync, mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { waitFor } from '../support/cloudhsm.ts';
import { lockholm } from '../support/command-line.ts';
import { startServer, type TestServer } from '../support/server.ts';
import { pattern } from './object-file.ts';
import { expectPut, expectRefusal, s3Caller } from './s3-raw.ts';

let folder = '';
let server: TestServer;
before(async () => {
  folder = mkdtempSync(join(tmpdir(), 'lockholm-objects-backup-'));
  server = await startServer({ data: join(folder, 'data') });
});
after(async () => {
  await server.stop();
  rmSync(folder, { recursive: true, force: true });
});
const path = (name: string): string => join(folder, name);
const succeeds = async (...args: readonly string[]): Promise<string> => {
  const { code, stdout, stderr } = await lockholm(args);
  assert.equal(code, 0, stderr);
  return stdout;
};

test('objects are restored from a copy of their folder, and those with missing content are listed', async () => {
  const s3 = s3Caller(server);
  await s3('PUT', '/kept');
  const bodies = { small: pattern(100), large: pattern(200_000) };
  for (const [name, body] of Object.entries(bodies)) await expectPut(s3, `/kept/${name}`, body);
  const listed = /lists 2 objects of S3 and does not hold their content/;
  const created = await succeeds('backup', 'create', path('backup'), '--data', server.data);
  assert.match(created, listed);
  assert.ok(
    created.includes(
      `after each backup, never before it:\n  rsync -aS --link-dest=../PREVIOUS ${server.data}/objects/ `,
    ),
    created,
  );
  assert.match(await succeeds('backup', 'verify', path('backup')), listed);
  assert.equal(JSON.parse(await succeeds('backup', 'verify', path('backup'), '--json')).Objects, 2);
  // Content that is deleted after the backup is kept for some days.
  assert.equal((await s3('DELETE', '/kept/large')).status, 204);
  await waitFor('the file', async () => readdirSync(path('data/objects/removed'), { recursive: true })[1]);
  cpSync(path('data/objects'), path('objects'), { recursive: true });
  // Gone from the copy: it was overwritten before the copy was made.
  rmSync(path('objects/packs'), { recursive: true });
  await server.kill();

  const said = await succeeds('backup', 'restore', path('backup'), '--data', path('restored'));
  assert.match(said, /content of 2 objects of S3 is not in a backup.*\n {2}cp -a \S+ \S+restored\/objects\n/);
  copyFileSync(path('data/seal'), path('restored/seal'));
  copyFileSync(path('data/credentials'), path('restored/credentials'));
  cpSync(path('objects'), path('restored/objects'), { recursive: true });
  server = await startServer({ data: path('restored') });
  const again = s3Caller(server);
  const line = await waitFor('the log', async () => /.*objects have no content.*/.exec(server.logged())?.[0]);
  assert.ok((await again('GET', '/kept/large')).bytes.equals(bodies.large));
  await expectRefusal(again, [422, 'ObjectContentMissing'], 'GET', '/kept/small');
  assert.match(line, /"objects":\["kept\/small"\]/);
});

describe('a restore with the journal', () => {
  const HOLD = '<LegalHold><Status>ON</Status></LegalHold>';
  const VERSIONING = '<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>';
  const LOCK =
    '<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled></ObjectLockConfiguration>';
  const BLOCK =
    '<PublicAccessBlockConfiguration><RestrictPublicBuckets>true</RestrictPublicBuckets></PublicAccessBlockConfiguration>';
  const TAG = '<Tag><Key>old</Key><Value>yes</Value></Tag>';
  const ACCOUNT_BLOCK = '/v20180820/configuration/publicAccessBlock';
  const expiry = (filter: string): string =>
    `<LifecycleConfiguration><Rule><Status>Enabled</Status><Filter>${filter}</Filter><Expiration><Date>2020-01-01T00:00:00Z</Date></Expiration></Rule></LifecycleConfiguration>`;
  let [output, version, later, account, key] = ['', '', '', '', ''];

  async function call(method: string, target: string, body = '', more = {}) {
    const headers = { ...(body !== '' && { 'Content-MD5': hash('md5', body, 'base64') }), ...more };
    const reply = await s3Caller(server)(method, target, { body, headers });
    assert.ok(reply.status < 300, `${target}: ${reply.text}`);
    return reply;
  }
  const read = async (target: string): Promise<string> => (await call('GET', target)).text;
  const anonymous = async (bucket: string): Promise<number> =>
    (await fetch(`${server.endpoint}/${bucket}/a`, { method: 'HEAD' })).status;
  function allow(bucket: string, AWS = '*') {
    const Statement = [
      { Effect: 'Allow', Principal: { AWS }, Action: 's3:GetObject', Resource: `arn:aws:s3:::${bucket}/*` },
    ];
    return call('PUT', `/${bucket}?policy`, JSON.stringify({ Version: '2012-10-17', Statement }));
  }
  async function createUser(): Promise<string> {
    const body = 'Action=CreateUser&Version=2010-05-08&UserName=alice';
    const headers = { 'Content-Type': 'application/x-www-form-urlencoded' };
    const { text } = await s3Caller(server)('POST', '/', { service: 'iam', body, headers });
    return /<Arn>(.*)<\/Arn>/.exec(text)?.[1] ?? assert.fail(text);
  }

  async function kms(name: string, input: object) {
    const headers = { 'Content-Type': 'application/x-amz-json-1.1', 'X-Amz-Target': `TrentService.${name}` };
    const { text } = await s3Caller(server)('POST', '/', {
      service: 'kms',
      body: JSON.stringify(input),
      headers,
    });
    return JSON.parse(text);
  }

  async function beforeBackup(): Promise<void> {
    await call('PUT', '/locked', '', { 'x-amz-bucket-object-lock-enabled': 'true' });
    version = String((await call('PUT', '/locked/a', 'a')).headers['x-amz-version-id']);
    const published = ['public', 'closed', 'narrowed', 'blocked', 'reused'];
    for (const bucket of [...published, 'opened', 'expiring', 'tagged']) {
      await call('PUT', `/${bucket}`);
      await call('PUT', `/${bucket}/a`, 'a', { 'x-amz-tagging': 'old=yes' });
      await call('DELETE', `/${bucket}?publicAccessBlock`);
    }
    for (const bucket of published) await allow(bucket);
    await call('PUT', '/expiring?lifecycle', expiry(''));
    await call('PUT', '/tagged?lifecycle', expiry(TAG));
    await call('PUT', '/public?lifecycle', expiry('<Prefix>tmp/</Prefix>'));
    key = (await kms('CreateKey', {})).KeyMetadata.Arn;
    const underKms = { 'x-amz-server-side-encryption': 'aws:kms' };
    await call('PUT', '/locked/safe', 'a', underKms);
    for (const body of ['older', 'current'])
      await call('PUT', '/locked/moved', body, {
        ...underKms,
        'x-amz-server-side-encryption-aws-kms-key-id': key,
      });
    await call('PUT', '/late');
    for (const name of ['same', 'overwritten']) await call('PUT', `/late/${name}`, 'old');
  }

  async function afterBackup(): Promise<void> {
    await call('PUT', '/locked/a?legal-hold', HOLD);
    const held = { 'x-amz-object-lock-legal-hold': 'ON' };
    later = String((await call('PUT', '/locked/later', 'x', held)).headers['x-amz-version-id']);
    await call('DELETE', '/expiring?lifecycle');
    await call('DELETE', '/tagged/a?tagging');
    await call('PUT', '/public?versioning', VERSIONING);
    await call('DELETE', '/closed?policy');
    const user = await createUser();
    account = user.split(':')[4] ?? '';
    await allow('narrowed', user);
    await call('PUT', '/blocked?publicAccessBlock', BLOCK);
    for (const target of ['/opened/a', '/reused/a', '/reused']) await call('DELETE', target);
    await allow('opened');
    await call('PUT', '/reused');
    await call('PUT', '/reused?versioning', VERSIONING);
    await call('PUT', '/reused?object-lock', LOCK);
    const block = BLOCK.replaceAll('RestrictPublicBuckets', 'BlockPublicPolicy');
    await call('PUT', ACCOUNT_BLOCK, block, { 'x-amz-account-id': account });
    await kms('ScheduleKeyDeletion', { KeyId: key });
    await call('PUT', '/late/overwritten', 'new');
    await call('PUT', '/late?versioning', VERSIONING);
    await call('PUT', '/late?object-lock', LOCK);
    for (const name of ['same', 'overwritten']) await call('PUT', `/late/${name}?legal-hold`, HOLD);
  }

  before(async () => {
    await beforeBackup();
    await succeeds('backup', 'create', path('second'), '--data', server.data);
    await afterBackup();
    await server.kill();
    const journal = ['--journal', join(server.data, 'journal')];
    output = await succeeds('backup', 'restore', path('second'), '--data', path('old'), ...journal);
    for (const name of ['seal', 'credentials']) copyFileSync(join(server.data, name), path(`old/${name}`));
    cpSync(join(server.data, 'objects'), path('old/objects'), { recursive: true });
    server = await startServer({ data: path('old') });
  });

  test('replays locks, and counts the locked objects that are lost', async () => {
    await expectRefusal(s3Caller(server), [403, 'AccessDenied'], 'DELETE', `/locked/a?versionId=${version}`);
    assert.match(
      server.logged(),
      new RegExp(`"objectLocksRepeated":2,"lockedObjectsLost":.*locked/later\\?versionId=${later}`),
    );
  });

  test('disables only the lifecycle rules that are out of date', async () => {
    for (const bucket of ['expiring', 'tagged']) {
      assert.match(await read(`/${bucket}?lifecycle`), /Disabled/);
      assert.equal(await read(`/${bucket}/a`), 'a');
      assert.match(output, new RegExp(`- ${bucket} of account \\d+: its lifecycle rules will be disabled`));
      assert.ok(server.logged().includes(`${bucket}: LifecycleDisabled`));
    }
    assert.match(await read('/public?lifecycle'), /Enabled/);
  });

  test('leaves a bucket public only if it was public in the backup and stayed so', async () => {
    assert.equal(await anonymous('public'), 200);
    for (const bucket of ['closed', 'narrowed', 'blocked', 'opened', 'reused'])
      assert.equal(await anonymous(bucket), 403, bucket);
    assert.match(output, /- opened of account \d+: public access will be blocked/);
    assert.match(await read('/narrowed?policy'), /"AWS":"AIDA/);
    const { text } = await call('GET', ACCOUNT_BLOCK, '', { 'x-amz-account-id': account });
    assert.match(text, /<BlockPublicPolicy>true/);
  });

  test('replays versioning, but not the settings of a later bucket with the same name', async () => {
    assert.match(await read('/public?versioning'), /Enabled/);
    assert.doesNotMatch(await read('/reused?versioning'), /Enabled/);
  });

  test('warns of objects whose key is pending deletion', () => {
    assert.match(
      output,
      new RegExp(`WARNING.*\n- ${key} is due for deletion at .*\n +2 objects in bucket locked\nTo keep`),
    );
  });

  test('locks a null version only if it has the content that was locked', async () => {
    await call('DELETE', '/late/overwritten?versionId=null');
    await expectRefusal(s3Caller(server), [403, 'AccessDenied'], 'DELETE', '/late/same?versionId=null');
    assert.match(server.logged(), /"lockedObjectsLost":\{"count":2,.*late\/overwritten\?versionId=null/);
  });
});
