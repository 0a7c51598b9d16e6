/** Bun's S3 client and version 2 of the AWS CLI, with their default settings. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { after, test } from 'node:test';
import { promisify } from 'node:util';
import { s3Caller } from '../../s3/s3-raw.ts';
import { succeeded } from '../../support/any-service.ts';
import { findProgram, requirePrograms } from '../../support/programs.ts';
import { startServer } from '../../support/server.ts';
import { clientEnvironment, readCredentials } from './environment.ts';

// Subjects: src/s3/ src/platform/auth/sigv4/

await requirePrograms('aws-v2', 'bun');

const server = await startServer();
after(() => server.stop());
const s3 = s3Caller(server);
const run = (program: 'aws-v2' | 'bun', ...args: readonly string[]) =>
  promisify(execFile)(findProgram(program) ?? program, args, { env: clientEnvironment(server) });

test('the AWS CLI copies a large object with all its properties', async () => {
  const body = randomBytes(4_500_000).toString('hex');
  succeeded(await s3('PUT', '/copies'));
  succeeded(await s3('PUT', '/copies/a', { body, headers: { 'x-amz-tagging': 'team=blue' } }));
  await run('aws-v2', 's3', 'cp', '--copy-props', 'all', 's3://copies/a', 's3://copies/b');
  assert.ok((await s3('GET', '/copies/b')).text === body);
  assert.match((await s3('GET', '/copies/b?tagging')).text, /<Value>blue</);
});

test('Bun uses a bucket in eu-central-1 without being told the Region', async () => {
  succeeded(await s3('PUT', '/frankfurt', { region: 'eu-central-1' }));
  const options = {
    ...readCredentials(server.credentialsFile),
    endpoint: server.endpoint,
    bucket: 'frankfurt',
  };
  const script = `
    const bucket = new Bun.S3Client(${JSON.stringify(options)});
    await bucket.write('a', 'hello');
    const { contents } = await bucket.list();
    console.log(JSON.stringify([await bucket.file('a').text(), contents[0].key, bucket.presign('a')]));`;
  const [text, key, url] = JSON.parse((await run('bun', '--eval', script)).stdout);
  assert.deepEqual([text, key], ['hello', 'a']);
  assert.match(url, /%2Fauto%2F/);
  assert.equal(await (await fetch(url)).text(), 'hello');
});
