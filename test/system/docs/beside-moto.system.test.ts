/** Runs the section "Beside moto" of docs/getting-started/testing.md, with moto's own server. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { runShell, shellBlocks } from '../../support/documents.ts';
import { programEnvironment } from '../../support/environment.ts';
import { startMoto } from '../../support/moto.ts';
import { fileNeedsOneServer } from '../../support/one-server.ts';
import { inVenv, requirePrograms } from '../../support/programs.ts';
import { startServer } from '../../support/server.ts';

await fileNeedsOneServer('uses --dev');
// Subjects: src/operator/dev/
await requirePrograms('moto', 'bash');

test("moto's services accept our keys, with the traps that the guide names", async (t) => {
  const moto = await startMoto();
  t.after(() => moto.stop());
  const server = await startServer({ args: ['--dev'] });
  t.after(() => server.stop());
  const block =
    shellBlocks('docs/getting-started/testing.md').find((each) => each.includes('_URL_KMS')) ?? '';
  const variables = block
    .replace('http://localhost:5000', moto.endpoint)
    .replace('http://localhost:4566', server.endpoint);
  const { code, stderr } = await runShell(`${variables}'${inVenv('moto', 'python')}' beside_moto.py`, {
    cwd: import.meta.dirname,
    env: programEnvironment,
  });
  assert.equal(code, 0, stderr);
  assert.match(stderr, /^Ran 4 tests/m);
});
