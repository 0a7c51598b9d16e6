/** Runs the shell blocks of docs/use/hsms-on-your-machine.md in their order, in one shell, with ports that are free. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { root } from '../clients/environment.ts';
import { temporaryFolder } from '../operator/node.ts';
import { lockholmFunction, runShell, shellBlocks } from '../support/documents.ts';
import { programEnvironment } from '../support/environment.ts';
import { reservePorts } from '../support/free-address.ts';
import { requirePrograms } from '../support/programs.ts';

await requirePrograms('python-clients', 'bash');

/**
 * Each job is a shell and the program that it waits for, and `set -m` gives them a process group. The shell ends at once,
 * while the program still writes files. So the program inherits a copy of the output, and `runShell` waits for that to close.
 */
const endJobs = `set -m; exec 9>&1; trap 'for job in $(jobs -p); do kill -- -$job; done' EXIT`;

test('a server uses HSMs of another machine as the page says', { timeout: 120_000 }, async () => {
  const folder = await temporaryFolder();
  const port = await reservePorts();
  const blocks = shellBlocks('docs/use/hsms-on-your-machine.md').join('\n').replaceAll(':2220', `:${port}`);
  try {
    const { code, stdout, stderr } = await runShell([lockholmFunction, endJobs, blocks].join('\n'), {
      cwd: folder.path,
      env: {
        ...programEnvironment,
        PATH: `${join(root, 'test', '.cache', 'venv', 'bin')}:${programEnvironment.PATH}`,
        HOME: folder.path,
        AWS_EC2_METADATA_DISABLED: 'true',
        LOCKHOLM_LISTEN: '127.0.0.1:0',
        LOCKHOLM_HSM_PORT: String(port + 1),
      },
    });
    assert.equal(code, 0, `${stdout}\n${stderr}`);
    assert.match(stdout, new RegExp(`^localhost:${port + 1}$`, 'm'));
  } finally {
    await folder.remove();
  }
});
