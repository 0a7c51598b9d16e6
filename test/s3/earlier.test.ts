/** A data folder of the time when every object had a file of its own, and under SSE-S3 a data key of its own. */
import assert from 'node:assert/strict';
import { chmodSync, cpSync, existsSync, mkdtempSync, readdirSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { callOperator } from '../../src/cli/operator-client.ts';
import { waitFor } from '../support/cloudhsm.ts';
import { folderOnly, startServer } from '../support/server.ts';
import { pattern } from './object-file.ts';
import { expectPut, s3Caller } from './s3-raw.ts';

const written = join(import.meta.dirname, '..', 'vectors', 'data-folder');

test('objects that an earlier Lockholm stored are read, and can be replaced', folderOnly, async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'lockholm-earlier-'));
  const data = join(folder, 'data');
  cpSync(written, data, { recursive: true });
  for (const name of ['', ...readdirSync(data, { recursive: true }).map(String)]) {
    const path = join(data, name);
    chmodSync(path, statSync(path).isDirectory() ? 0o700 : 0o600);
  }
  const server = await startServer({ data });
  t.after(async () => {
    await server.stop();
    rmSync(folder, { recursive: true, force: true });
  });
  const s3 = s3Caller(server);
  for (const [name, size] of Object.entries({ small: 100, 'small-kms': 100, large: 70_000 })) {
    const { bytes, headers } = await s3('GET', `/before/${name}`);
    assert.ok(bytes.equals(pattern(size)), name);
    assert.equal(headers['x-amz-meta-size'], String(size));
  }
  const checksum = async (key: string) =>
    (await s3('HEAD', `/before/${key}`, { headers: { 'x-amz-checksum-mode': 'ENABLED' } })).headers[
      'x-amz-checksum-crc64nvme'
    ];
  assert.equal(await checksum('small'), undefined);
  assert.doesNotMatch((await s3('GET', '/before')).text, /Checksum/);
  await s3('PUT', '/before/copy', { headers: { 'x-amz-copy-source': 'before/small' } });
  assert.ok(await checksum('copy'));
  const files = () => readdirSync(join(data, 'objects', 'bb')).length;
  assert.equal(files(), 3);
  await expectPut(s3, '/before/small', 'replaced');
  await waitFor('the file to go', async () => files() === 2 || undefined);
  assert.equal((await s3('GET', '/before/small')).text, 'replaced');
  assert.ok(existsSync(join(data, 'objects', 'packs')));
  // It is unknown whether the encryption of such a bucket was put, so a copy without changes is accepted.
  await expectPut(s3, '/before/small', '', { 'x-amz-copy-source': 'before/small' });
  // Policies bind no root user in a folder of before, until the operator says so.
  const enforce = () => callOperator(data, 'EnforcePolicies', {});
  assert.deepEqual(await enforce(), { Enforced: true, WereEnforced: false, Refusing: [] });
  assert.equal((await enforce()).WereEnforced, true);
  assert.equal((await s3('GET', '/before/small-kms')).status, 200);
});
