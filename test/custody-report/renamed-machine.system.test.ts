/** Declarations follow the server's machine to a new host name, but do not follow the data elsewhere. */
import assert from 'node:assert/strict';
import { cp, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { after, test } from 'node:test';
import type { AskCustodyResponse } from '../../src/base/aws/shapes/lockholm.ts';
import { anyCaller, succeeded } from '../support/any-service.ts';
import { lockholm } from '../support/command-line.ts';
import { lockholmMain } from '../support/environment.ts';
import { requirePrograms } from '../support/programs.ts';
import { startProcess } from '../support/server.ts';
import { temporaryFolder } from '../support/temporary-folder.ts';

await requirePrograms('unshare');

const folder = await temporaryFolder();
after(() => folder.remove());

/** Writes a main file that runs Lockholm under a host name of its own, and returns its path. */
async function programOnHost(host: string): Promise<string> {
  const file = join(folder.path, `${host}.mjs`);
  const script = `${process.execPath} -e 'require("fs").writeFileSync("/proc/sys/kernel/hostname", "${host}")' && exec "$@"`;
  const command = ['env', 'unshare', '--uts', 'sh', '-c', script, 'sh', process.execPath, lockholmMain];
  const args = `[...${JSON.stringify(command)}, ...process.argv.slice(2)]`;
  await writeFile(file, `process.execve('/usr/bin/env', ${args});`);
  return file;
}

const skip = process.getuid?.() !== 0 && 'only root can change the host name';

test('declarations follow a renamed machine, and not a copy of its data', { skip }, async (t) => {
  const config = join(folder.path, 'lockholm.yaml');
  await writeFile(config, '');

  async function startOn(host: string, data = join(folder.path, 'data')) {
    const program = await programOnHost(host);
    const server = await startProcess({ program, data, args: ['--config', config] });
    t.after(() => server.stop());
    const custody = (...args: readonly string[]) =>
      lockholm(['custody', ...args, '--data', data], { program });
    return {
      ...server,
      async declare(...args: readonly string[]) {
        const { code, stderr } = await custody('declare', ...args, '--config', config);
        assert.equal(code, 0, stderr);
      },
      async ask(who: string, key: string) {
        const { Level, Warnings }: AskCustodyResponse = JSON.parse(
          (await custody('ask', who, key, '--json')).stdout,
        );
        return { Level, isWarned: Warnings.some((text) => text.includes('there is no machine')) };
      },
    };
  }

  const first = await startOn('first');
  await first.declare('--jurisdiction', 'DE', '--provider', 'Acme', '--provider-jurisdiction', 'FR');
  const key = JSON.parse(succeeded(await anyCaller(first)('kms:CreateKey', {}))).KeyMetadata.Arn;
  await first.stop();

  const renamed = await startOn('second');
  assert.deepEqual(await renamed.ask('French government', key), { Level: 'permanently', isWarned: false });
  assert.deepEqual(await renamed.ask('US government', key), { Level: 'no', isWarned: false });
  await renamed.stop();

  await cp(first.data, join(folder.path, 'copy'), { recursive: true });
  const moved = await startOn('third', join(folder.path, 'copy'));
  assert.deepEqual(await moved.ask('US government', key), { Level: 'permanently', isWarned: true });
  await moved.stop();

  // A new answer replaces the one that was given under the earlier name.
  const again = await startOn('second');
  await again.declare('--provider', 'nobody');
  assert.equal((await again.ask('French government', key)).Level, 'not-known');
});
