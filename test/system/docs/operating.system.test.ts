/**
 * Runs each shell block of docs/deployment/configuration.md in its order, as a reader would: `lockholm serve`
 * in the background.
 */
import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { lockholmFunction, runShell, shellBlocks } from '../../support/documents.ts';
import { lockholmMain, programEnvironment } from '../../support/environment.ts';
import { requirePrograms } from '../../support/programs.ts';
import { readCredentials, root } from '../clients/environment.ts';

// Subjects: src/cli/ src/operator/ src/settings/
await requirePrograms('bash');

const page = 'docs/deployment/configuration.md';
let folder: string;
let running: ChildProcess | undefined;
let endpoint = '';

before(async () => {
  folder = await mkdtemp(join(tmpdir(), 'lockholm-operating-'));
  for (const name of ['stick', 'lib']) await mkdir(join(folder, name), { mode: 0o700 });
});
after(async () => {
  await stop();
  await rm(folder, { recursive: true, force: true });
});

async function stop(): Promise<void> {
  if (running === undefined || running.exitCode !== null) return;
  const exited = once(running, 'exit');
  running.kill('SIGTERM');
  await exited;
}

const environment = (): Record<string, string> => ({
  ...programEnvironment,
  HOME: folder,
});

async function serve(args: readonly string[]): Promise<void> {
  await stop();
  const server = spawn(process.execPath, [lockholmMain, 'serve', ...args], {
    cwd: folder,
    env: { ...environment(), LOCKHOLM_LISTEN: '127.0.0.1:0' },
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  running = server;
  let said = '';
  endpoint = await new Promise((resolve, reject) => {
    for (const stream of [server.stdout, server.stderr]) {
      stream.on('data', (chunk) => {
        said += chunk;
        const found = / serves (\S+) /.exec(said)?.[1];
        if (found !== undefined) resolve(found);
      });
    }
    server.once('exit', (code) => reject(new Error(`ended with ${code}: ${said}`)));
  });
}

/** The page's places and ids, as they are here. */
const here = (text: string): string =>
  text
    .replaceAll('/media/stick', join(folder, 'stick'))
    .replaceAll('/var/lib/lockholm', join(folder, 'lib'))
    .replaceAll('/etc/lockholm.yaml', join(folder, 'etc.yaml'))
    .replaceAll('http://127.0.0.1:4566', endpoint)
    .replaceAll('AKIAIOSFODNN7EXAMPLE', readKeyId());

function readKeyId(): string {
  try {
    return readCredentials(join(folder, 'data', 'credentials')).accessKeyId;
  } catch {
    return '';
  }
}

async function yamlOf(file: string): Promise<string> {
  const text = await readFile(join(root, file), 'utf8');
  return /^```yaml\n(.*?)^```$/ms.exec(text)?.[1] ?? assert.fail(`${file} has no settings`);
}

test('every command on the page works', { timeout: 300_000 }, async () => {
  const settings = (await yamlOf(page)) + (await yamlOf('docs/reference/declared-facts.md'));
  await writeFile(join(folder, 'etc.yaml'), here(settings));
  let output = '';
  const run = async (script: string) => {
    const outcome = await runShell(here(`${lockholmFunction}\n${script}`), {
      cwd: folder,
      env: environment(),
    });
    assert.equal(outcome.code, 0, `${script}\n${outcome.stdout}\n${outcome.stderr}`);
    output += outcome.stdout;
  };
  // test/system/platforms/units.platform.test.ts runs the blocks that install a service.
  for (const block of shellBlocks(page).filter((each) => !each.includes('/var/lib/lockholm-seal'))) {
    const [first = '', ...arguments_] = block.split('lockholm serve');
    if (arguments_.length === 0) {
      await run(block);
      continue;
    }
    await stop();
    await run(first);
    await serve(
      here(arguments_.join(''))
        .trim()
        .split(/\s+/)
        .filter((word) => word !== ''),
    );
  }
  for (const expected of [
    /jurisdiction\(hosting company, EU\), by Head of compliance/,
    /alias\/payroll/,
    /is Inactive/,
  ]) {
    assert.match(output, expected);
  }
});
