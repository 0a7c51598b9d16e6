/** docs/use/xks-proxy.md, run as a reader would. */
import assert from 'node:assert/strict';
import { dirname } from 'node:path';
import { test } from 'node:test';
import { clientEnvironment } from '../clients/environment.ts';
import { lockholmFunction, runShell, shellBlocks } from '../support/documents.ts';
import { requirePrograms } from '../support/programs.ts';
import { startServer } from '../support/server.ts';

await requirePrograms('python-clients', 'bash');

test('the commands of the page create, change and remove a proxy', async (t) => {
  const server = await startServer({ args: ['--xks-listen=127.0.0.1:0'] });
  t.after(server.stop);
  const cwd = dirname(server.data);
  const env = { ...clientEnvironment(server), XDG_STATE_HOME: cwd, LOCKHOLM_DATA: server.data };
  const script = [lockholmFunction, ...shellBlocks('docs/use/xks-proxy.md')].join('\n');
  const { code, stdout, stderr } = await runShell(script, { cwd, env });
  assert.equal(code, 0, stderr);
  assert.match(stdout, /payroll: arn:\S+, usage decrypt/);
  assert.match(stdout, /The proxy aws was deleted/);
});
