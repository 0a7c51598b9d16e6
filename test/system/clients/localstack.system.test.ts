/**
 * The habits of LocalStack's users that docs/getting-started/testing.md promises, and their absence without
 * `--dev`.
 */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { createHmac, generateKeyPairSync } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { request } from 'node:http';
import { Agent } from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { type CreateKeyRequest, KMS } from '@aws-sdk/client-kms';
import { S3 } from '@aws-sdk/client-s3';
import { HttpHead } from '../../../src/base/net/http-head.ts';
import { localStackStatus } from '../../../src/platform/api/localstack-status.ts';
import { lockholm } from '../../support/command-line.ts';
import { shellScript } from '../../support/documents.ts';
import { lockholmMain, programEnvironment } from '../../support/environment.ts';
import { fileNeedsOneServer } from '../../support/one-server.ts';
import { startServer } from '../../support/server.ts';
import { readFiles } from '../chaos/files.ts';
import { readCredentials } from './environment.ts';

// Subjects: src/operator/dev/ src/operator/init/

await fileNeedsOneServer('uses --dev');

const FROM_FILE = '00000000-0000-0000-0000-000000000001';
const FROM_TAGS = '00000000-0000-0000-0000-000000000002';
const folder = mkdtempSync(join(tmpdir(), 'lockholm-localstack-'));
const init = join(folder, 'init.yaml');
writeFileSync(init, `keys: [{id: ${FROM_FILE}, material: "${Buffer.alloc(32, 1).toString('base64')}"}]\n`);

/** Starts a second dev server as the section on TLS says, and waits for it as Testcontainers does. */
async function startWithTls() {
  const flags = ['--dev', '--tls', 'auto', '--data', 'data', '--init', init, '--console-listen', 'off'];
  const child = spawn(process.execPath, [lockholmMain, 'serve', '--listen', '127.0.0.1:0', ...flags], {
    cwd: folder,
    env: programEnvironment,
    stdio: ['ignore', 'pipe', 'ignore'],
  });
  const exited = once(child, 'exit');
  const output = await new Promise<string>((resolve, reject) => {
    let text = '';
    child.stdout.on('data', (chunk) => {
      text += chunk;
      if (text.includes('\nReady.\n')) resolve(text);
    });
    void exited.then(() => reject(new Error(`the server ended: ${text}`)));
  });
  const [, bundle = ''] =
    /AWS_CA_BUNDLE="\$PWD([^"]+)"/.exec(shellScript('docs/getting-started/testing.md')) ?? [];
  return {
    endpoint: `https://localhost:${/ serves https:\/\/[\d.]+:(\d+) /.exec(output)?.[1]}`,
    requestHandler: { httpsAgent: new Agent({ ca: readFileSync(folder + bundle) }) },
    stop: () => child.kill() && exited,
  };
}

const [dev, real, { stop: stopSecond, ...second }] = await Promise.all([
  startServer({ args: ['--dev', '--init', init] }),
  startServer(),
  startWithTls(),
]);
after(async () => {
  await Promise.all([dev.stop(), real.stop(), stopSecond()]);
  rmSync(folder, { recursive: true, force: true });
});

const client = {
  endpoint: dev.endpoint,
  region: 'us-east-1',
  credentials: { accessKeyId: 'testcontainers-localstack', secretAccessKey: 'any' },
};
const kms = new KMS(client);
const s3 = new S3({ ...client, forcePathStyle: true });
const materialTag = (bytes: Buffer) => ({
  TagKey: '_custom_key_material_',
  TagValue: bytes.toString('base64'),
});
const idTag = { TagKey: '_custom_id_', TagValue: FROM_TAGS };
const createWith = async (material: Buffer, kind: CreateKeyRequest = {}) =>
  (await kms.createKey({ ...kind, Tags: [materialTag(material)] })).KeyMetadata?.KeyId;

/** Sends a request without a signature. */
const send = (url: string, method = 'GET', headers = {}) =>
  new Promise<{ status: number | undefined; text: string }>((resolve, reject) => {
    request(url, { method, headers }, async (response) =>
      resolve({ status: response.statusCode, text: (await response.setEncoding('utf8').toArray()).join('') }),
    )
      .once('error', reject)
      .end();
  });

test('a key with a fixed id and material decrypts on a fresh server', async () => {
  const fresh = new KMS({ ...client, ...second });
  for (const each of [kms, fresh])
    await each.createKey({ Tags: [idTag, materialTag(Buffer.from('sixteen bytes...'))] });
  for (const KeyId of [FROM_FILE, FROM_TAGS]) {
    const { CiphertextBlob } = await kms.encrypt({ KeyId, Plaintext: Buffer.from('fixture') });
    assert.equal(
      Buffer.from((await fresh.decrypt({ CiphertextBlob })).Plaintext ?? []).toString(),
      'fixture',
    );
  }
});

test('chosen material is neither a tag of the key, nor in the data folder', async () => {
  const tag = materialTag(Buffer.alloc(32, 'not to be stored'));
  const kept = { TagKey: 'team', TagValue: 'a-tag-that-is-kept' };
  const { KeyMetadata: key } = await kms.createKey({ Tags: [tag, kept] });
  assert.equal(key?.Origin, 'AWS_KMS');
  assert.deepEqual((await kms.listResourceTags({ KeyId: key?.KeyId })).Tags, [kept]);
  const stored = Array.from(readFiles(dev.data), ([, bytes]) => bytes);
  assert.ok(stored.some((bytes) => bytes.includes(kept.TagValue)));
  assert.ok(!stored.some((bytes) => bytes.includes(tag.TagValue)));
});

test('an HMAC key of any length gives the standard MAC', async () => {
  const Message = Buffer.from('a message');
  for (const bits of [224, 256, 384, 512] as const)
    for (const length of [5, 100, 200]) {
      const material = Buffer.alloc(length, 'secret');
      const KeyId = await createWith(material, { KeySpec: `HMAC_${bits}`, KeyUsage: 'GENERATE_VERIFY_MAC' });
      const { Mac = [] } = await kms.generateMac({ KeyId, Message, MacAlgorithm: `HMAC_SHA_${bits}` });
      assert.deepEqual(Buffer.from(Mac), createHmac(`sha${bits}`, material).update(Message).digest());
    }
});

test('a private key is taken in both DER encodings, even if it is too long for a tag', async () => {
  for (const [KeySpec, own, { privateKey, publicKey }] of [
    ['ECC_SECG_P256K1', 'sec1', generateKeyPairSync('ec', { namedCurve: 'secp256k1' })],
    ['ECC_NIST_P521', 'sec1', generateKeyPairSync('ec', { namedCurve: 'P-521' })],
    ['RSA_2048', 'pkcs1', generateKeyPairSync('rsa', { modulusLength: 2048 })],
  ] as const)
    for (const type of [own, 'pkcs8'] as const) {
      const material = privateKey.export({ format: 'der', type });
      const KeyId = await createWith(material, { KeySpec, KeyUsage: 'SIGN_VERIFY' });
      const { PublicKey = [] } = await kms.getPublicKey({ KeyId });
      assert.deepEqual(Buffer.from(PublicKey), publicKey.export({ format: 'der', type: 'spki' }));
    }
});

test('material that cannot be used is refused, and other tags keep their limit', async () => {
  const material = Buffer.alloc(32, 1);
  for (const KeySpec of ['ECC_NIST_P256', 'RSA_2048', 'ML_DSA_44'] as const)
    await assert.rejects(
      createWith(material, { KeySpec, KeyUsage: 'SIGN_VERIFY' }),
      /must hold a private RSA or ECC key/,
    );
  await assert.rejects(createWith(Buffer.alloc(0)), /must hold key material/);
  await assert.rejects(createWith(material, { Origin: 'EXTERNAL' }), /cannot be used with origin/);
  const Tags = [materialTag(material), { TagKey: 'long', TagValue: 'x'.repeat(257) }];
  await assert.rejects(kms.createKey({ Tags }), { name: 'ValidationException' });
});

test('beside moto, our commands call the server that has KMS', async () => {
  const env = {
    AWS_ENDPOINT_URL: 'http://127.0.0.1:1',
    AWS_ENDPOINT_URL_KMS: dev.endpoint,
    AWS_ACCESS_KEY_ID: 'test',
    AWS_SECRET_ACCESS_KEY: 'test',
    AWS_REGION: 'us-east-1',
  };
  const run = (...args: string[]) => lockholm(args, { env, cwd: tmpdir() });
  assert.ok((await run('admin', 'wait', '--json')).stdout.includes(dev.endpoint));
  assert.ok((await run('key', 'list')).stdout.includes(FROM_FILE));
  // A bucket is where `aws s3api` finds it.
  const { stderr } = await run('policy', 'remove-statement', 'arn:aws:s3:::in-moto', '0');
  assert.match(stderr, /The call to http:\/\/127\.0\.0\.1:1 failed/);
});

test("an init file's tag with material is never stored, and a real server refuses it", async (t) => {
  const file = join(folder, 'tagged.yaml');
  const tags = `{team: shop, _custom_key_material_: "${Buffer.alloc(16, 1).toString('base64')}"}`;
  // The second item finds the key of the first, as a restart does.
  writeFileSync(file, `keys:\n${`  - {aliases: [alias/tagged], tags: ${tags}}\n`.repeat(2)}`);
  const server = await startServer({ args: ['--dev', '--init', file] });
  t.after(() => server.stop());
  const own = new KMS({ ...client, endpoint: server.endpoint });
  const KeyId = (await own.describeKey({ KeyId: 'alias/tagged' })).KeyMetadata?.KeyId;
  assert.deepEqual((await own.listResourceTags({ KeyId })).Tags, [{ TagKey: 'team', TagValue: 'shop' }]);
  await assert.rejects(
    startServer({ args: ['--init', file] }).then((started) => started.stop()),
    /tagged\.yaml:2: key material in a tag can be chosen only with --dev/,
  );
});

const WAITED_FOR = {
  '/_localstack/health': [
    '"kms": "running"',
    '"kms": "available"',
    '"s3": "available"',
    '"edition": "community"',
  ],
  '/health?reload': ['"s3": "running"', '"initScripts": "initialized"'],
  '/_localstack/info': ['"version": "'],
  '/_localstack/init': ['"READY": true, "SHUTDOWN": false'],
  '/_localstack/init/ready': ['"completed": true', '"name": "init.yaml", "state": "SUCCESSFUL"'],
};

test('waiting loops find the text that they search for', async () => {
  for (const [path, texts] of Object.entries(WAITED_FOR)) {
    const { status, text } = await send(dev.endpoint + path);
    assert.equal(status, 200, path);
    assert.equal(typeof JSON.parse(text), 'object');
    for (const wanted of texts) assert.ok(text.includes(wanted), text);
    assert.equal((await send(dev.endpoint + path, 'HEAD')).status, 200);
  }
  assert.match((await send(`${dev.endpoint}/_localstack/diagnose`)).text, /testing\.md#what-to-change/);
});

test('waiting loops keep waiting while the server is not ready', async () => {
  const page = localStackStatus({
    services: ['kms'],
    init,
    unready: () => 'starting',
    isForBucket: () => false,
  });
  for (const path of Object.keys(WAITED_FOR)) {
    const reply = await page(new HttpHead('GET', path, [], ''));
    assert.equal(reply?.status, 503);
    assert.doesNotMatch(String(reply?.body), /running|available|true|SUCCESSFUL/);
  }
});

const bucketPolicy = (Bucket: string, statement: object) => ({
  Bucket,
  Policy: JSON.stringify({
    Version: '2012-10-17',
    Statement: [{ Principal: '*', Action: 's3:*', Resource: `arn:aws:s3:::${Bucket}/*`, ...statement }],
  }),
});

test("LocalStack's host names select a bucket, whose object may be called health", async () => {
  await s3.createBucket({ Bucket: 'hosted' });
  await s3.putObject({ Bucket: 'hosted', Key: 'health', Body: 'an object' });
  const signed = {
    authorization:
      'AWS4-HMAC-SHA256 Credential=test/20260101/us-east-1/s3/aws4_request, SignedHeaders=host, Signature=none',
    'x-amz-content-sha256': 'UNSIGNED-PAYLOAD',
  };
  for (const domain of ['s3.localhost.localstack.cloud:4566', 's3.localhost', 'localhost']) {
    const host = `hosted.${domain}`;
    assert.equal((await send(`${dev.endpoint}/health`, 'GET', { ...signed, host })).text, 'an object');
    assert.equal((await send(`${dev.endpoint}/health`, 'GET', { host })).status, 403);
    assert.equal(
      (await send(`${dev.endpoint}/hosted/health`, 'GET', { ...signed, host: domain })).text,
      'an object',
    );
  }
});

test('a policy that demands TLS is satisfied by --tls auto', async () => {
  async function putUnderPolicy(to: S3) {
    await to.createBucket({ Bucket: 'guarded' });
    const Condition = { Bool: { 'aws:SecureTransport': 'false' } };
    await to.putBucketPolicy(bucketPolicy('guarded', { Effect: 'Deny', Condition }));
    await to.putObject({ Bucket: 'guarded', Key: 'a', Body: 'a' });
  }
  await assert.rejects(putUnderPolicy(s3), { name: 'AccessDenied' });
  await putUnderPolicy(new S3({ ...client, ...second, forcePathStyle: true }));
});

test("LocalStack's reset leaves the init file's key, which still decrypts", async () => {
  const { CiphertextBlob } = await kms.encrypt({ KeyId: FROM_FILE, Plaintext: Buffer.from('fixture') });
  const reset = (headers = {}) => send(`${dev.endpoint}/_localstack/state/reset`, 'POST', headers);
  assert.equal((await reset({ origin: 'https://example.com' })).status, 400);
  assert.equal((await reset()).status, 200);
  assert.equal((await kms.listKeys()).Keys?.length, 1);
  await kms.decrypt({ CiphertextBlob });
});

test('a real server has none of this', async () => {
  const own = new KMS({
    ...client,
    endpoint: real.endpoint,
    credentials: readCredentials(real.credentialsFile),
  });
  const material = Buffer.alloc(32, 1);
  const Tags = [idTag, materialTag(material)];
  const created = await own.createKey({ KeySpec: 'HMAC_256', KeyUsage: 'GENERATE_VERIFY_MAC', Tags });
  const KeyId = created.KeyMetadata?.KeyId;
  assert.notEqual(KeyId, FROM_TAGS);
  assert.equal((await own.listResourceTags({ KeyId })).Tags?.length, 2);
  const { Mac = [] } = await own.generateMac({ KeyId, Message: material, MacAlgorithm: 'HMAC_SHA_256' });
  assert.notDeepEqual(Buffer.from(Mac), createHmac('sha256', material).update(material).digest());
  await assert.rejects(own.createKey({ Tags: [materialTag(Buffer.alloc(300))] }), {
    name: 'ValidationException',
  });
  for (const path of Object.keys(WAITED_FOR))
    assert.match((await send(real.endpoint + path)).text, /<Error>/);
  assert.match((await send(`${real.endpoint}/_localstack/state/reset`, 'POST')).text, /<Error>/);
  await own.describeKey({ KeyId });
});
