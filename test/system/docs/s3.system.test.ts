/**
 * Runs the shell blocks of docs/storage/s3-encryption.md in their order, as a reader would, against a running
 * server.
 */
import assert from 'node:assert/strict';
import { copyFile, mkdir, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { blockWith, runShell, shellBlocks } from '../../support/documents.ts';
import { requirePrograms } from '../../support/programs.ts';
import { startServer, type TestServer } from '../../support/server.ts';
import { clientEnvironment, root } from '../clients/environment.ts';

// Subjects: src/s3/ examples/s3/
await requirePrograms('python-clients', 'bash', 'curl', 'openssl');

let server: TestServer;
let folder: string;
before(async () => {
  server = await startServer({ args: ['--s3-customer-keys', 'http'] });
  folder = await mkdtemp(join(tmpdir(), 'lockholm-s3-page-'));
});
after(async () => {
  await server.stop();
  await rm(folder, { recursive: true, force: true });
});

test('every command on the page and in its example works', { timeout: 240_000 }, async () => {
  await mkdir(join(folder, 'data'));
  for (const name of ['credentials', 'config'] as const) {
    const from = name === 'config' ? server.configFile : server.credentialsFile;
    await copyFile(from, join(folder, 'data', name));
  }
  const { PATH = '' } = clientEnvironment(server);
  const env = { PATH, HOME: folder, AWS_EC2_METADATA_DISABLED: 'true' };
  const script = [
    blockWith('README.md', 'export LOCKHOLM_DATA'),
    blockWith('docs/getting-started/tutorial.md', 'export AWS_SHARED_CREDENTIALS_FILE'),
    ...shellBlocks('docs/storage/s3-encryption.md'),
    `'${join(root, 'examples/s3/features.sh')}'`,
  ];
  const outcome = await runShell(script.join('\n'), { cwd: folder, env });
  assert.equal(outcome.code, 0, `${outcome.stdout}\n${outcome.stderr}`);
  for (const expected of [
    /^for your eyes\nAES256\n/m,
    /^AWS\n/m,
    /^not readable now\nfor your eyes\n/m,
    /"SSEAlgorithm": "aws:kms"/,
    /^arn:aws:kms:us-east-1:000000000000:key\/[0-9a-f-]+$/m,
    /remove_bucket: features-/,
  ]) {
    assert.match(outcome.stdout, expected);
  }
  assert.doesNotMatch(outcome.stdout, /still readable|not locked/);
});
