/** A rekey across kills and a rotation of the seal. On nodes, its pages alternate between them. */
import assert from 'node:assert/strict';
import { hash, randomBytes } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { registerRekey } from '../../src/cli/commands/key/rekey.ts';
import { anyCaller, element, succeeded } from '../support/any-service.ts';
import { inThisProcess, lockholm } from '../support/command-line.ts';
import { NODES_DATABASE, needsOneServer } from '../support/one-server.ts';
import { waitFor } from '../support/polling.ts';
import { startServer } from '../support/server.ts';
import { type S3Call, s3Caller } from './s3-raw.ts';

const folder = mkdtempSync(join(tmpdir(), 'lockholm-rekey-'));
const data = join(folder, 'data');
let server = await startServer({ data });
after(async () => {
  await server.stop();
  rmSync(folder, { recursive: true, force: true });
});

const SSE = 'x-amz-server-side-encryption';
const kms = async (operation: string, input?: object) =>
  JSON.parse(succeeded(await anyCaller(server)(`kms:${operation}`, input)) || '{}');
const newKey = async (): Promise<string> => (await kms('CreateKey')).KeyMetadata.Arn;
const rekey = (...args: string[]) =>
  inThisProcess(registerRekey, ['rekey', ...args, '--data', data, '--endpoint-url', server.endpoint], {});

/** The SHA-256 of each version, by its path. */
type Written = Map<string, string>;

async function put(s3: S3Call, path: string, size: number, headers = {}): Promise<[string, string]> {
  const body = randomBytes(size);
  const reply = await s3('PUT', path, { body, headers });
  succeeded(reply);
  return [`${path}?versionId=${reply.headers['x-amz-version-id'] ?? 'null'}`, hash('sha256', body)];
}

async function putInParts(s3: S3Call, path: string): Promise<[string, string]> {
  const id = element(succeeded(await s3('POST', `${path}?uploads`)), 'UploadId');
  const bodies = [randomBytes(5 * 1024 ** 2), randomBytes(10)];
  const parts = await Array.fromAsync(bodies.entries(), async ([i, body]) => {
    const { headers } = await s3('PUT', `${path}?uploadId=${id}&partNumber=${i + 1}`, { body });
    return `<Part><PartNumber>${i + 1}</PartNumber><ETag>${headers.etag}</ETag></Part>`;
  });
  const body = `<CompleteMultipartUpload>${parts.join('')}</CompleteMultipartUpload>`;
  succeeded(await s3('POST', `${path}?uploadId=${id}`, { body }));
  return [path, hash('sha256', Buffer.concat(bodies))];
}

async function expectIntact(written: Written): Promise<void> {
  const s3 = s3Caller(server);
  const check = async ([path, digest]: [string, string]) =>
    assert.equal(hash('sha256', (await s3('GET', path)).bytes), digest, path);
  await Promise.all([...written].map(check));
}

/** Requests pages until the last, or until the server is gone. Resolves with how long a pass took. */
async function runPass(key: string): Promise<number> {
  const s3 = s3Caller(server);
  const began = performance.now();
  let marker = '';
  do {
    const path = `/killed?rekey&key-id=${encodeURIComponent(key)}&marker=${marker}`;
    marker = element((await s3('POST', path).catch(() => undefined))?.text ?? '', 'NextMarker');
  } while (marker !== '');
  return performance.now() - began;
}

test('kills during a rekey lose no version, and the next run finishes it', async () => {
  const s3 = s3Caller(server);
  succeeded(await s3('PUT', '/killed', { headers: { 'x-amz-bucket-object-lock-enabled': 'true' } }));
  const versions = Array.from({ length: 450 }, (_, i) => put(s3, `/killed/${i % 50}`, i % 9 ? 500 : 200_000));
  const written: Written = new Map(await Promise.all([...versions, putInParts(s3, '/killed/25-parts')]));
  const listing = succeeded(await s3('GET', '/killed?versions'));
  const keys = [await newKey()];
  const passMs = await runPass(keys[0] ?? '');
  // The kills are spread over a pass. Wherever one lands, every version must be whole.
  for (const share of [0.25, 0.5, 0.8]) {
    keys.unshift(await newKey());
    const running = runPass(keys[0] ?? '');
    await Promise.race([running, new Promise((resolve) => setTimeout(resolve, share * passMs))]);
    await server.kill();
    await running;
    server = await startServer({ data });
    await expectIntact(written);
  }
  const [last = '', ...earlier] = keys;
  const { code, stdout, stderr } = await rekey('killed', '--key', last);
  assert.equal(code, 0, stdout + stderr);
  for (const KeyId of earlier) await kms('DisableKey', { KeyId });
  await expectIntact(written);
  assert.equal(succeeded(await s3Caller(server)('GET', '/killed?versions')), listing);
});

const ON_NODES = { skip: NODES_DATABASE === undefined && 'one server has no failover' };

test('the command outlasts the loss of a node', ON_NODES, async () => {
  const s3 = s3Caller(server);
  succeeded(await s3('PUT', '/failover'));
  const objects = Array.from({ length: 450 }, (_, i) => put(s3, `/failover/${i}`, 500));
  const written: Written = new Map(await Promise.all(objects));
  const key = await newKey();
  const running = rekey('failover', '--key', key);
  await waitFor('the first page', async () => (await s3('HEAD', '/failover/0')).headers[SSE] === 'aws:kms');
  process.kill(server.pid, 'SIGKILL');
  const { code, stdout, stderr } = await running;
  assert.equal(code, 0, stdout + stderr);
  await server.kill();
  server = await startServer({ data });
  await expectIntact(written);
  assert.match(
    (await rekey('failover', '--key', key)).stdout,
    /: 0\. Already under the newest material: 450\./,
  );
});

test(
  'after a rotation of the seal, objects move to the new material of the default keys',
  needsOneServer('nodes rotate their seal in steps of their own'),
  async () => {
    const s3 = s3Caller(server);
    succeeded(await s3('PUT', '/renewed'));
    const written: Written = new Map([await putInParts(s3, '/renewed/parts')]);
    for (const [i, algorithm] of ['AES256', 'aws:kms', 'aws:kms:dsse'].entries())
      written.set(...(await put(s3, `/renewed/${i}`, 100, { [SSE]: algorithm })));
    succeeded(await s3('POST', '/renewed/open?uploads'));
    assert.match((await rekey('renewed')).stdout, /: 0\. Already under the newest material: 5\./);
    const rotated = await lockholm(['seal', 'rotate', '--yes', '--data', data]);
    assert.equal(rotated.code, 0, rotated.stderr);
    // The new API process listens on another port.
    await server.stop();
    server = await startServer({ data });
    assert.match((await rekey('renewed')).stdout, /: 5\. Already under the newest material: 0\./);
    assert.match((await rekey('renewed')).stdout, /: 0\. Already under the newest material: 5\./);
    await expectIntact(written);
  },
);
