/** A right ends while an upload waits for its body: on one server, and on another node than the upload's. */

import assert from 'node:assert/strict';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { after, describe, test } from 'node:test';
import { FIRST_ACCOUNT } from '../../../src/base/ids.ts';
import { callUnchecked } from '../../../src/cli/client/operator-client.ts';
import { expectPut, s3Caller } from '../../s3/s3-raw.ts';
import { anyCaller, credentialsIn, element, policyOf, succeeded } from '../../support/any-service.ts';
import { startNodes } from '../../support/nodes.ts';
import { waitFor } from '../../support/polling.ts';
import { startPostgres } from '../../support/postgres.ts';
import { requirePrograms } from '../../support/programs.ts';
import { folderOnly, startProcess, type TestServer } from '../../support/server.ts';
import { type Credentials, readCredentials } from '../../system/clients/environment.ts';

await requirePrograms('postgres');
const [server, postgres] = await Promise.all([startProcess(), startPostgres()]);
await expectPut(s3Caller(server), '/content', '');
const objects = ['--objects', 's3://content', '--objects-endpoint', server.endpoint];
const cluster = await startNodes(await postgres.createDatabase(), 2, {
  args: [...objects, '--objects-credentials', server.credentialsFile],
});
after(async () => {
  await cluster.stop();
  await Promise.all([server.stop(), postgres.destroy()]);
});

const allowS3 = policyOf({ Effect: 'Allow', Action: ['s3:*', 'sts:AssumeRole'], Resource: '*' });
const deny = { Effect: 'Deny', Action: 's3:PutObject', Resource: '*' };
let count = 0;

/** Creates a bucket with one object, and a user and a role of the same name that may write to it. */
async function setUp(uploadsTo: TestServer, revokesOn: TestServer, root: Credentials) {
  const name = `writer-${count++}`;
  const [s3, ownerS3, call] = [s3Caller(uploadsTo), s3Caller(revokesOn), anyCaller(revokesOn)];
  const owner = async (action: string, input: object, credentials = root) =>
    succeeded(await call(action, input, { credentials }));
  const ownerPut = async (path: string, body = '') =>
    succeeded(await ownerS3('PUT', `/${name}${path}`, { body, credentials: root }));
  await ownerPut('');
  await ownerPut('/report', 'original');
  const trust = policyOf({ Effect: 'Allow', Action: 'sts:AssumeRole', Principal: { AWS: FIRST_ACCOUNT } });
  const named = { UserName: name, RoleName: name, PolicyName: 'own' };
  await owner('iam:CreateUser', named);
  await owner('iam:CreateRole', { ...named, AssumeRolePolicyDocument: trust });
  for (const action of ['iam:PutUserPolicy', 'iam:PutRolePolicy'])
    await owner(action, { ...named, PolicyDocument: allowS3 });
  const key = credentialsIn(await owner('iam:CreateAccessKey', named));
  const role = { RoleArn: `arn:aws:iam::${FIRST_ACCOUNT}:role/${name}`, RoleSessionName: 'job' };
  const session = credentialsIn(await owner('sts:AssumeRole', role, key));
  const read = async (path: string) => (await s3('GET', `/${name}${path}`, { credentials: root })).text;
  return {
    name,
    key,
    session,
    ownerPut,
    read,
    iam: (action: string, input = {}) =>
      owner(`iam:${action}`, { ...named, AccessKeyId: key.accessKeyId, ...input }),
    /** Resolves with the error code of an upload, whose body is sent after `beforeBody`. */
    async upload(credentials: Credentials, beforeBody: () => Promise<unknown>, query = '', body = 'forged') {
      const { code } = await s3('PUT', `/${name}/report${query}`, { body, credentials, beforeBody });
      assert.equal(await read('/report'), code === undefined && query === '' ? body : 'original');
      return code;
    },
    async beginUpload() {
      const { text } = await s3('POST', `/${name}/report?uploads`, { credentials: key });
      return `?uploadId=${element(text, 'UploadId')}`;
    },
  };
}

const [first = assert.fail(), second = assert.fail()] = cluster.nodes;
const onOneServer = () => setUp(server, server, readCredentials(server.credentialsFile));
const deployments = [
  ['on one server', onOneServer, server],
  ['on two nodes', () => setUp(first, second, cluster.credentials), second],
] as const;

for (const [title, begin, { data }] of deployments)
  describe(title, () => {
    test('an upload fails once its access key is deactivated or deleted', async () => {
      const { key, upload, iam } = await begin();
      const deactivate = () => iam('UpdateAccessKey', { Status: 'Inactive' });
      assert.equal(await upload(key, deactivate), 'InvalidAccessKeyId');
      await iam('UpdateAccessKey', { Status: 'Active' });
      assert.equal(await upload(key, () => iam('DeleteAccessKey')), 'InvalidAccessKeyId');
    });

    test('an upload fails once a Deny revokes its session', async () => {
      const { session, upload, iam } = await begin();
      const Condition = { DateLessThan: { 'aws:TokenIssueTime': '2200-01-01T00:00:00Z' } };
      const policy = { PolicyName: 'revoke', PolicyDocument: policyOf({ ...deny, Condition }) };
      assert.equal(await upload(session, () => iam('PutRolePolicy', policy)), 'AccessDenied');
    });

    test('an upload fails once its role is deleted', async () => {
      const { session, upload, iam } = await begin();
      const deleteRole = () => iam('DeleteRolePolicy').then(() => iam('DeleteRole'));
      assert.equal(await upload(session, deleteRole), 'InvalidAccessKeyId');
    });

    test('an object and a part fail once the bucket policy denies them', async () => {
      for (const isPart of [false, true]) {
        const { name, key, upload, beginUpload, ownerPut, read } = await begin();
        const policy = policyOf({ ...deny, Principal: '*', Resource: `arn:aws:s3:::${name}/*` });
        const id = await beginUpload();
        const query = isPart ? `${id}&partNumber=1` : '';
        assert.equal(await upload(key, () => ownerPut('?policy', policy), query), 'AccessDenied');
        assert.doesNotMatch(await read(`/report${id}`), /<Part>/);
      }
    });

    test('an upload succeeds after changes that leave its right alone', async () => {
      const { name, session, upload, iam, ownerPut } = await begin();
      const other = { ...deny, Resource: `arn:aws:s3:::${name}/other` };
      const change = async () => {
        await iam('PutRolePolicy', { PolicyName: 'other', PolicyDocument: policyOf(other) });
        await ownerPut('?policy', policyOf({ ...other, Principal: '*' }));
      };
      assert.equal(await upload(session, change), undefined);
    });

    test('an upload fails once the operator revokes all sessions', async () => {
      const { session, upload } = await begin();
      assert.equal(await upload(session, () => callUnchecked(data, 'RevokeSessions', {})), 'ExpiredToken');
    });
  });

test('a refused upload leaves no file', folderOnly, async () => {
  const files = () =>
    readdirSync(join(server.data, 'objects'), { recursive: true }).filter((name) =>
      /^\w\w\/\w{32}$/.test(String(name)),
    );
  const { key, upload, beginUpload, iam } = await onOneServer();
  const before = new Set(files());
  for (const query of ['', `${await beginUpload()}&partNumber=1`]) {
    await iam('PutUserPolicy', { PolicyDocument: allowS3 });
    assert.equal(await upload(key, () => iam('DeleteUserPolicy'), query, 'x'.repeat(1e6)), 'AccessDenied');
  }
  await waitFor('the files are removed', async () => files().every((name) => before.has(name)));
});
