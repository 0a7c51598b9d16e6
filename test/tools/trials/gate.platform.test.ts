/** The gate of `npm run try:aws` passes only reads, whatever a command behind it sends. */
import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { IAM } from '@aws-sdk/client-iam';
import { KMS } from '@aws-sdk/client-kms';
import { S3 } from '@aws-sdk/client-s3';
import { STS } from '@aws-sdk/client-sts';
import { HttpRequest } from '@smithy/core/protocols';
import { NodeHttpHandler } from '@smithy/node-http-handler';
import { startGate } from '../../../tools/trials/aws/gate.ts';
import { lockholm } from '../../support/command-line.ts';
import { programEnvironment } from '../../support/environment.ts';
import { startServer } from '../../support/server.ts';
import { readCredentials } from '../../system/clients/environment.ts';
import { runTool } from '../run-tool.ts';
import { startRecorder } from './recorder.ts';

// Unlike moto, a Lockholm checks the signatures that the gate makes.
const server = await startServer({ args: ['--s3-domain', 's3.us-east-1.amazonaws.com'] });
const recorder = await startRecorder(server.endpoint);
const folder = mkdtempSync(join(tmpdir(), 'lockholm-gate-'));
after(async () => {
  recorder.stop();
  await server.stop();
  rmSync(folder, { recursive: true });
});

const region = 'us-east-1';
const owner = { region, endpoint: server.endpoint, credentials: readCredentials(server.credentialsFile) };
const object = { Bucket: 'papers', Key: 'a ü+%.txt' };
await new S3({ ...owner, forcePathStyle: true }).createBucket(object);
await new S3({ ...owner, forcePathStyle: true }).putObject({ ...object, Body: 'secret' });
const KeyId = (await new KMS(owner).createKey()).KeyMetadata?.Arn;
const encrypt = async () =>
  (await new KMS(owner).encrypt({ KeyId, Plaintext: Buffer.of(1) })).CiphertextBlob ?? assert.fail();

async function openGate(maxRequests = 100) {
  recorder.calls.length = 0;
  const gate = await startGate(folder, maxRequests, {
    credentials: async () => owner.credentials,
    handler: new NodeHttpHandler(),
    standIn: new URL(recorder.endpoint),
  });
  const { HTTPS_PROXY, AWS_CA_BUNDLE } = gate.environment;
  const httpsAgent = { proxyEnv: { HTTPS_PROXY }, ca: readFileSync(AWS_CA_BUNDLE) };
  const requestHandler = new NodeHttpHandler({ httpsAgent });
  const client = { region, credentials: gate.credentials, requestHandler, maxAttempts: 1 };
  return Object.assign(gate, { client });
}

const isRefused = (error: { $metadata?: { httpStatusCode?: number } }) =>
  error.$metadata?.httpStatusCode === 403;

test('reads of settings pass, with a valid signature', async () => {
  using gate = await openGate();
  await new KMS(gate.client).describeKey({ KeyId });
  await new IAM(gate.client).listRoles();
  for (const forcePathStyle of [false, true]) {
    const listed = await new S3({ ...gate.client, forcePathStyle }).listObjectVersions({
      Bucket: object.Bucket,
      Prefix: 'a ü+',
    });
    assert.equal(listed.Versions?.[0]?.Key, object.Key);
  }
  assert.equal(gate.refused.size, 0);
});

test('no write, stored content, use of a key or new credential passes', async () => {
  using gate = await openGate();
  const [kms, s3] = [new KMS(gate.client), new S3(gate.client)];
  const CiphertextBlob = await encrypt();
  for (const attempt of [
    () => kms.scheduleKeyDeletion({ KeyId }),
    () => kms.decrypt({ CiphertextBlob }),
    () => new IAM(gate.client).createUser({ UserName: 'intruder' }),
    () => new STS(gate.client).getSessionToken(),
    () => s3.deleteBucketPolicy(object),
    () => s3.putObject({ ...object, Body: 'x' }),
    () => s3.deleteObjects({ ...object, Delete: { Objects: [{ Key: object.Key }] } }),
    () => s3.getObject(object),
    () => new S3({ ...gate.client, forcePathStyle: true }).getObject(object),
    () => new KMS({ ...gate.client, endpoint: 'https://kms.example.com' }).listKeys(),
    () => new KMS({ ...gate.client, credentials: owner.credentials }).listKeys(),
  ])
    await assert.rejects(attempt, isRefused, `${attempt}`);
  assert.deepEqual(recorder.calls, []);
});

test('a write cannot hide in a GET, or beside the name of a read', async () => {
  using gate = await openGate();
  const hostname = 'iam.amazonaws.com';
  const authorization = `AWS4-HMAC-SHA256 Credential=${gate.credentials.accessKeyId}/20250101/${region}/iam/aws4_request`;
  for (const [method, path, body, headers] of [
    ['GET', '/?Action=CreateUser', '', {}],
    ['POST', '/?Action=CreateUser', 'Action=ListRoles', {}],
    ['POST', '/', 'Action=ListRoles&Action=CreateUser', {}],
    ['POST', '/', 'Action=CreateUser', { 'x-amz-target': 'IAM.ListRoles' }],
  ] as const) {
    const request = {
      protocol: 'https:',
      hostname,
      method,
      path,
      body,
      headers: { ...headers, authorization },
    };
    const { response } = await gate.client.requestHandler.handle(new HttpRequest(request));
    assert.equal(response.statusCode, 403);
    response.body.resume();
  }
  assert.deepEqual(recorder.calls, []);
});

test('a sample opens its own bucket and ciphertext for reading, and nothing else', async () => {
  using gate = await openGate();
  const [own, other] = [await encrypt(), await encrypt()];
  const [kms, s3] = [new KMS(gate.client), new S3(gate.client)];
  gate.admit({ bucket: object.Bucket, ciphertext: own });
  await kms.decrypt({ CiphertextBlob: own });
  assert.equal(await (await s3.getObject(object)).Body?.transformToString(), 'secret');
  await assert.rejects(kms.decrypt({ CiphertextBlob: other }), isRefused);
  await assert.rejects(s3.getObject({ ...object, Bucket: 'papers-2' }), isRefused);
  await assert.rejects(s3.deleteObject(object), isRefused);
  assert.equal(recorder.calls.length, 2);
});

test('the number of requests, and so their cost, is limited', async () => {
  using gate = await openGate(2);
  await Promise.allSettled([1, 2, 3, 4].map(() => new KMS(gate.client).listKeys()));
  assert.equal(recorder.calls.length, 2);
});

test("if the profile has its own endpoint, the gate's requests go there too, and not to AWS", async (t) => {
  // Only the first call passes, which is the script's own, so that both commands end at once.
  recorder.calls.length = 0;
  t.mock.method(recorder, 'refuse', () => recorder.calls.length > 1);
  const created = await lockholm(['account', 'create', '--id=111122223333', '--data', server.data, '--json']);
  const { AccessKeyId, SecretAccessKey } = JSON.parse(created.stdout).AccessKey;
  const keys = `aws_access_key_id = ${AccessKeyId}\naws_secret_access_key = ${SecretAccessKey}\n`;
  const env = {
    ...programEnvironment,
    HOME: folder,
    TMPDIR: folder,
    AWS_CONFIG_FILE: join(folder, 'config'),
    AWS_MAX_ATTEMPTS: '1',
    HTTPS_PROXY: 'http://127.0.0.1:1',
  };
  writeFileSync(env.AWS_CONFIG_FILE, `[profile near]\nendpoint_url = ${recorder.endpoint}\n${keys}`);
  const args = ['--profile', 'near', '--region', region];
  const { stdout, stderr } = await runTool('tools/trials/aws/main.ts', args, { env });
  assert.match(stdout, /not AWS.*sts:GetCallerIdentity 400/s, stdout + stderr);
});
