/**
 * What ends the sessions of a running server. Each session is used first, so that the server has cached it.
 */
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { AwsClient } from 'aws4fetch';
import { lockholm } from '../../support/command-line.ts';
import { startServer, type TestServer } from '../../support/server.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';
import { readCredentials } from '../../system/clients/environment.ts';
import { type AnyCredentials, credentialsIn, query } from '../../system/clients/query.ts';

const folder = await temporaryFolder();
const data = `${folder.path}/data`;
let server: TestServer;
let root: AnyCredentials;
before(async () => {
  server = await startServer({ data });
  root = readCredentials(server.credentialsFile);
});
after(async () => {
  await server.stop();
  await folder.remove();
});

const iam = (action: string, input: Record<string, string>) => query(server, root, 'iam', action, input);
const newSession = async () => credentialsIn(await query(server, root, 'sts', 'GetSessionToken'));
async function outcome(session: AnyCredentials): Promise<string | undefined> {
  const { Arn, Code } = await query(server, session, 'sts', 'GetCallerIdentity');
  return Arn === undefined ? Code : 'accepted';
}

test('a presigned URL cannot drop parts of its session token by writing them as wide characters', async () => {
  const session = credentialsIn(
    await query(server, root, 'sts', 'GetFederationToken', { Name: 'adminxxxxx' }),
  );
  const identify = async (sessionToken = '') => {
    const client = new AwsClient({ ...session, sessionToken, service: 'sts', region: 'us-east-1' });
    const response = await client.fetch(`${server.endpoint}/?Action=GetCallerIdentity`, {
      aws: { signQuery: true },
    });
    return response.text();
  };
  assert.match(await identify(session.sessionToken), /federated-user\/adminxxxxx</);
  const group = btoa('xxx');
  const wide = String.fromCharCode(...Array.from(Buffer.from(group), (byte) => byte + 0x100));
  assert.match(await identify(session.sessionToken?.replace(group, wide)), /InvalidClientTokenId/);
});

test('a session cannot become a root by keeping only chosen characters of its token', async () => {
  const { sessionToken: ofRoot = '' } = credentialsIn(await query(server, root, 'sts', 'GetSessionToken'));
  const { type, account, source, issued, expires, key } = JSON.parse(
    Buffer.from(ofRoot.slice(5), 'base64url').toString(),
  );
  const accessKeyId = 'ASIA0000000000000000';
  const claims = JSON.stringify({ accessKeyId, type, account, source, issued, expires, key });
  const wanted = [...Buffer.from(claims).toString('base64url')];
  // At any offset, the base64 of three equal bytes contains the digit for their low six bits.
  const bytesFor = (digit: string) => String.fromCharCode(0x40 | atob(`AAA${digit}`).charCodeAt(2)).repeat(3);
  const Condition = { StringEquals: { 'aws:userid': wanted.map(bytesFor).join('') } };
  const Policy = JSON.stringify({ Statement: { Effect: 'Deny', Action: '*', Resource: '*', Condition } });
  const session = credentialsIn(
    await query(server, root, 'sts', 'GetFederationToken', { Name: 'app', Policy }),
  );
  const sessionToken = (session.sessionToken ?? '').replaceAll(/(?<=.{5})./g, (each) =>
    each === wanted[0] ? (wanted.shift() ?? '') : String.fromCharCode(0x100 + each.charCodeAt(0)),
  );
  assert.deepEqual(wanted, []);
  const client = new AwsClient({
    ...session,
    accessKeyId,
    sessionToken,
    service: 'sts',
    region: 'us-east-1',
  });
  const response = await client.fetch(`${server.endpoint}/?Action=GetCallerIdentity`, {
    aws: { signQuery: true },
  });
  assert.match(await response.text(), /InvalidClientTokenId/);
});

test('a cached session ends when its role is deleted, even if the name is used again', async () => {
  const { Arn: AWS } = await iam('CreateUser', { UserName: 'app' });
  const user = credentialsIn(await iam('CreateAccessKey', { UserName: 'app' }));
  const Statement = { Effect: 'Allow', Action: 'sts:AssumeRole', Principal: { AWS } };
  const role = {
    RoleName: 'worker',
    AssumeRolePolicyDocument: JSON.stringify({ Version: '2012-10-17', Statement }),
  };
  const { Arn: RoleArn = '' } = await iam('CreateRole', role);
  const session = credentialsIn(
    await query(server, user, 'sts', 'AssumeRole', { RoleArn, RoleSessionName: 'run' }),
  );
  assert.equal(await outcome(session), 'accepted');
  await iam('DeleteRole', { RoleName: 'worker' });
  assert.equal(await outcome(session), 'InvalidClientTokenId');
  await iam('CreateRole', role);
  assert.equal(await outcome(session), 'InvalidClientTokenId');
});

test('revoke-sessions ends cached and unused sessions, and a kill does not undo it', async () => {
  const cached = await newSession();
  const unused = await newSession();
  const command = ['admin', 'domain', 'revoke-sessions', '--data', data];
  assert.equal((await lockholm(command)).code, 2);
  assert.equal(await outcome(cached), 'accepted');
  assert.equal((await lockholm([...command, '--yes'])).code, 0);
  const sessions = [cached, unused, await newSession()];
  const expected = ['ExpiredToken', 'ExpiredToken', 'accepted'];
  assert.deepEqual(await Promise.all(sessions.map(outcome)), expected);
  await server.kill();
  server = await startServer({ data });
  assert.deepEqual(await Promise.all(sessions.map(outcome)), expected);
});
