/** Runs the shell blocks of docs/kms/signing.md in their order, in one shell, as a reader would. */
import assert from 'node:assert/strict';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { runShell, shellBlocks } from '../../support/documents.ts';
import { requirePrograms } from '../../support/programs.ts';
import { startServer } from '../../support/server.ts';
import { clientEnvironment } from '../clients/environment.ts';

// Subjects: src/server/services/kms/ src/keys/algorithms/
await requirePrograms('python-clients', 'bash', 'openssl');

test('a file is signed by the server and verified without it, as the page says', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'lockholm-sign-'));
  const server = await startServer();
  try {
    const blocks = shellBlocks('docs/kms/signing.md');
    const { code, stdout, stderr } = await runShell(blocks.join('\n'), {
      cwd: folder,
      env: clientEnvironment(server),
    });
    assert.equal(code, 0, `${stdout}\n${stderr}`);
    assert.match(stdout, /^Verified OK$/m);
  } finally {
    await server.stop();
    await rm(folder, { recursive: true, force: true });
  }
});
