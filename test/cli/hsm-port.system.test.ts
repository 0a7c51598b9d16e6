/** Commands learn the port of the HSMs from the server. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { lockholmFunction, runShell } from '../support/documents.ts';
import { reservePorts } from '../support/free-address.ts';
import { requirePrograms } from '../support/programs.ts';
import { startServer } from '../support/server.ts';
import { temporaryFolder } from '../support/temporary-folder.ts';
import { clientEnvironment } from '../system/clients/environment.ts';

await requirePrograms('bash');

test('key-store create reaches HSMs on another port than 2223', async () => {
  const folder = await temporaryFolder();
  const args = ['--hsm-port', String(await reservePorts())];
  const server = await startServer({ data: join(folder.path, 'data'), args });
  try {
    const env = { ...clientEnvironment(server), HOME: folder.path };
    const script = `${lockholmFunction}\nlockholm key-store create vault\nlockholm key-store list`;
    const { code, stdout, stderr } = await runShell(script, { cwd: folder.path, env });
    assert.equal(code, 0, stdout + stderr);
    assert.match(stdout, /vault .*\bCONNECTED +never +-$/m);
  } finally {
    await server.stop();
    await folder.remove();
  }
});
