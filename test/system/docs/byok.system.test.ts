/** Runs the script that docs/kms/importing-key-material.md links to. */
import assert from 'node:assert/strict';
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { runShell } from '../../support/documents.ts';
import { requirePrograms } from '../../support/programs.ts';
import { startServer, type TestServer } from '../../support/server.ts';
import { clientEnvironment, root } from '../clients/environment.ts';

// Subjects: src/kms/ examples/shell/
await requirePrograms('python-clients', 'bash', 'openssl');

let server: TestServer;
let folder: string;
before(async () => {
  folder = await mkdtemp(join(tmpdir(), 'lockholm-byok-'));
  server = await startServer();
});
after(async () => {
  await server.stop();
  await rm(folder, { recursive: true, force: true });
});

test('key material is imported, deleted and reimported with the aws command', async () => {
  const { code, stdout, stderr } = await runShell(`bash '${root}/examples/shell/import-key.sh'`, {
    cwd: folder,
    env: { ...clientEnvironment(server), AWS_DEFAULT_OUTPUT: 'json' },
  });
  assert.equal(code, 0, `${stdout}\n${stderr}`);
  const states = [...stdout.matchAll(/^"?(PendingImport|Enabled)"?$/gm)].map(([, state]) => state);
  assert.deepEqual(states, ['PendingImport', 'Enabled', 'PendingImport']);
  assert.equal(stdout.split('attack at dawn').length, 4, 'decrypted before, and under both imports after');
  assert.match(stdout, /"KEY_MATERIAL_EXPIRES"/);
  assert.match(stdout, /"KeyMaterialState": "NON_CURRENT"/);
  assert.match(stdout, /"KeyMaterialDescription": "second"/);
  assert.ok(!(await readFile(join(folder, 'secret.enc'))).includes('attack'));
});
