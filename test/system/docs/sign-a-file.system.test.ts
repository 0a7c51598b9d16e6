/** Runs the shell blocks of three KMS guides on one server, each guide in one shell, as a reader would. */
import assert from 'node:assert/strict';
import { mkdtemp, rm, symlink } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import {
  blockWith,
  lockholmFunction,
  type Run,
  runShell,
  sampleAfter,
  shellScript,
} from '../../support/documents.ts';
import { requirePrograms } from '../../support/programs.ts';
import { startServer, type TestServer } from '../../support/server.ts';
import { clientEnvironment, root } from '../clients/environment.ts';

// Subjects: src/kms/ src/keys/algorithms/ examples/shell/
await requirePrograms('python-clients', 'bash', 'openssl');

let server: TestServer;
let folder: string;
before(async () => {
  folder = await mkdtemp(join(tmpdir(), 'lockholm-kms-guides-'));
  await symlink(join(root, 'examples'), join(folder, 'examples'));
  server = await startServer();
});
after(async () => {
  await server.stop();
  await rm(folder, { recursive: true, force: true });
});

/** Runs all shell blocks of a guide, which must succeed. */
async function follow(page: string): Promise<Run> {
  const run = await runShell(`${lockholmFunction}\n${shellScript(page)}`, {
    cwd: folder,
    env: { ...clientEnvironment(server), HOME: folder, LOCKHOLM_DATA: server.data },
  });
  assert.equal(run.code, 0, `${run.stdout}\n${run.stderr}`);
  return run;
}

test('a file is signed by the server and verified without it, as the page says', async () => {
  const { stdout } = await follow('docs/kms/signing.md');
  assert.equal(stdout.match(/^Verified OK$/gm)?.length, 2, stdout);
});

test('a file under a data key decrypts only with its encryption context', async () => {
  const { stdout, stderr } = await follow('docs/kms/envelope-encryption.md');
  assert.match(stdout, /^Invoice 42: two chairs\nrefused\n/m);
  assert.match(stderr, /InvalidCiphertextException/);
});

test('the key policy and the grant give access to the principals that the page shows', async () => {
  const page = 'docs/kms/key-policies-and-grants.md';
  const { stdout } = await follow(page);
  const [, , ...rows] = sampleAfter(page, blockWith(page, 'who-can')).split('\n');
  assert.equal(rows.length, 4);
  for (const row of rows) assert.ok(stdout.includes(row), `${row}\n${stdout}`);
});
