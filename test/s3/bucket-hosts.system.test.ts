/** A request reaches the bucket that its client named, or fails with the cure. The server is from `init`. */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { Agent } from 'node:https';
import { hostname } from 'node:os';
import { after, test } from 'node:test';
import { IAM } from '@aws-sdk/client-iam';
import { KMS } from '@aws-sdk/client-kms';
import { S3 } from '@aws-sdk/client-s3';
import { GetPublicAccessBlockCommand, S3ControlClient } from '@aws-sdk/client-s3-control';
import { reservePorts } from '../support/free-address.ts';
import { sdkSettings, startProductionServer, toLoopback } from '../support/production-server.ts';
import { send } from './s3-raw.ts';

const port = await reservePorts();
const server = await startProductionServer(
  `--public-url https://keys.test:${port} --listen 127.0.0.1:${port} --console-url https://console.keys.test`,
);
after(() => server.stop());
const [NODE = ''] = hostname().toLowerCase().split('.');
const settings = (name = 'keys.test', credentials = server.credentials) =>
  sdkSettings(`https://${name}:${port}`, server.ca, credentials);
const byPath = (name?: string) => new S3({ ...settings(name), forcePathStyle: true });
/** For a name that the server's certificate lacks, as if a proxy had its own. */
const anyName = { httpsAgent: { ca: server.ca, lookup: toLoopback, checkServerIdentity: () => undefined } };
const owner = byPath();
const keysIn = async (Bucket: string) =>
  (await owner.listObjectsV2({ Bucket })).Contents?.map(({ Key }) => Key) ?? [];

const { KeyMetadata: key } = await new KMS(settings()).createKey();
for (const Bucket of ['payroll', 'logs']) await owner.createBucket({ Bucket });
await owner.putBucketEncryption({
  Bucket: 'payroll',
  ServerSideEncryptionConfiguration: {
    Rules: [{ ApplyServerSideEncryptionByDefault: { SSEAlgorithm: 'aws:kms', KMSMasterKeyID: key?.Arn } }],
  },
});
const iam = new IAM(settings());
await iam.createUser({ UserName: 'app' });
await iam.putUserPolicy({
  UserName: 'app',
  PolicyName: 'write',
  PolicyDocument: JSON.stringify({
    Version: '2012-10-17',
    Statement: { Effect: 'Allow', Action: ['s3:PutObject', 'kms:GenerateDataKey'], Resource: '*' },
  }),
});
const { AccessKey } = await iam.createAccessKey({ UserName: 'app' });
const app = { accessKeyId: AccessKey?.AccessKeyId ?? '', secretAccessKey: AccessKey?.SecretAccessKey ?? '' };
const pay = { Bucket: 'payroll', Key: 'logs/pay.csv', Body: 'secret' };

async function doctorsAdvice(): Promise<string | undefined> {
  const { Findings } = JSON.parse((await server.run('doctor --json')).stdout);
  return Findings.find(({ Check }: { Check: string }) => Check === 's3-domain').Command;
}

test('an SDK with default settings stores an object in the bucket that it named, under that bucket’s key', async () => {
  assert.equal((await new S3(settings('keys.test', app)).putObject(pay)).SSEKMSKeyId, key?.Arn);
  assert.deepEqual([await keysIn('payroll'), await keysIn('logs')], [['logs/pay.csv'], []]);
  assert.match(server.summary, /add \*\.keys\.test to your DNS/);
  assert.equal(await doctorsAdvice(), undefined);
});

test('the names of the console and of a node are not buckets', async () => {
  for (const name of ['console', NODE])
    assert.equal((await byPath(`${name}.keys.test`).headObject(pay)).ContentLength, 6, name);
  await assert.rejects(owner.createBucket({ Bucket: 'console' }), { name: 'InvalidBucketName' });
  const belowNode = new S3({ ...settings(`${NODE}.keys.test`), requestHandler: anyName });
  await assert.rejects(belowNode.putObject(pay), { name: 'InvalidRequest' });
});

test('no object answers a path of the server, and the server does not answer for an object', async () => {
  const byHost = new S3(settings());
  for (const Key of ['healthz', '_lockholm/reset']) {
    const object = { Bucket: 'payroll', Key };
    await owner.putObject({ ...object, Body: 'forged' });
    const cure = { name: 'InvalidRequest', message: /path style/ };
    await assert.rejects(byHost.getObject(object), cure);
    await assert.rejects(byHost.putObject({ ...object, Body: 'x' }), cure);
  }
  await byHost.putObject({ Bucket: 'payroll', Key: 'healthz/report', Body: 'x' });
  const agent = new Agent({ ca: server.ca, lookup: toLoopback });
  const health = await send(
    { protocol: 'https:', host: 'payroll.keys.test', port, path: '/healthz', agent },
    '',
  );
  assert.match(health.text, /^\{"status":/);
});

test('under a name that the server does not know, a bucket in front of it is refused', async () => {
  const alias = { ...settings('storage.corp.test', app), requestHandler: anyName };
  await assert.rejects(new S3(alias).putObject(pay), {
    name: 'InvalidRequest',
    message: /add storage\.corp\.test to the setting s3-domain/,
  });
  assert.deepEqual(await keysIn('logs'), []);
  // A tenant cannot stop other accounts by creating a bucket with the name of the alias.
  const { stdout } = await server.run('account create --name other --json');
  const created = JSON.parse(stdout);
  const { AccessKeyId: accessKeyId, SecretAccessKey: secretAccessKey } = created.AccessKey ?? created;
  await new S3(settings('keys.test', { accessKeyId, secretAccessKey })).createBucket({ Bucket: 'storage' });
  await new S3({ ...alias, forcePathStyle: true }).putObject(pay);
});

test('a server without s3-domain refuses a bucket in its name, until the advice of doctor is followed', async () => {
  writeFileSync(
    server.config,
    readFileSync(server.config, 'utf8').replace(/^(?:s3-domain|console-url):.*\n/gm, ''),
  );
  await server.restart();
  const client = new S3(settings('keys.test', app));
  await assert.rejects(client.putObject(pay), {
    name: 'InvalidRequest',
    message: /path style, or have the operator add keys\.test to the setting s3-domain/,
  });
  assert.deepEqual(await keysIn('logs'), []);
  const block = new GetPublicAccessBlockCommand({ AccountId: '000000000000' });
  await assert.rejects(new S3ControlClient(settings()).send(block), {
    name: 'NoSuchPublicAccessBlockConfiguration',
  });
  await owner.createBucket({ Bucket: 'console' });

  const advice = /^lockholm (.*) --config/.exec((await doctorsAdvice()) ?? '')?.[1];
  assert.equal((await server.run(`${advice} console-url=https://console.keys.test`)).code, 0);
  await server.restart();
  assert.equal((await client.putObject(pay)).SSEKMSKeyId, key?.Arn);
});

test('a bucket that is older than a name of the server is reached only in path style', async () => {
  const object = { ...pay, Bucket: 'console' };
  await assert.rejects(new S3(settings()).putObject(object), {
    name: 'InvalidRequest',
    message: /path style/,
  });
  await owner.putObject(object);
  assert.deepEqual([await keysIn('console'), await keysIn('logs')], [['logs/pay.csv'], []]);
});
