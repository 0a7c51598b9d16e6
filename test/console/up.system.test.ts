/** What `npm run up` prints and builds for the console. */
import assert from 'node:assert/strict';
import { type ChildProcessWithoutNullStreams, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { appendFileSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, type TestContext, test } from 'node:test';
import { apiOf } from '../support/console.ts';
import { lockholmMain } from '../support/environment.ts';
import { requirePrograms } from '../support/programs.ts';
import { Clone } from '../tools/clone.ts';

await requirePrograms('script');
const data = mkdtempSync(join(tmpdir(), 'lockholm-up-'));
after(() => rmSync(data, { recursive: true }));
const args = ['--data', data, '--listen', '127.0.0.1:0', '--console-listen', '127.0.0.1:0'];
const up = [process.execPath, join(import.meta.dirname, '../../tools/bootstrap/up.mjs'), ...args];

/** Resolves with the output so far, once it matches. */
function outputUntil(child: ChildProcessWithoutNullStreams, pattern: RegExp): Promise<string> {
  let output = '';
  return new Promise((resolve, reject) => {
    for (const stream of [child.stdout, child.stderr])
      stream.on('data', (chunk) => {
        output += chunk;
        if (pattern.test(output)) resolve(output);
      });
    child.once('close', () => reject(new Error(output)));
  });
}

/**
 * Returns what a server prints when it starts. It is stopped after the test, by Ctrl-C if it has a terminal.
 */
function serve(t: TestContext, command: readonly string[], hasTerminal: boolean): Promise<string> {
  const line = `exec ${command.map((word) => `'${word}'`).join(' ')}`;
  const child = hasTerminal ? spawn('script', ['-qec', line, '/dev/null']) : spawn('sh', ['-c', line]);
  const closed = once(child, 'close');
  t.after(async () => {
    if (hasTerminal) child.stdin.write('\x03');
    else child.kill();
    await closed;
  });
  return outputUntil(child, /#sign-in=.*LOCKHOLM_DATA=\S+\s|lockholm console/s);
}

test('on a terminal, npm run up prints a link that signs in, and a line after which lockholm runs anywhere', async (t) => {
  const output = await serve(t, up, true);
  assert.match(output, /(?:\n {2}export .*\r){3}\n?$/);
  assert.doesNotMatch(output, /"level":"info"/);
  const [, endpoint = '', accessKeyId = '', secretAccessKey = ''] =
    /(http:[^ ]+)\/us-east-1\/#sign-in=(\w+)\.(\S+)/.exec(output) ?? assert.fail(output);
  const link = { accessKeyId, secretAccessKey, sessionToken: 'console' };
  await apiOf({ endpoint }, link).json('lockholm', 'Lockholm.RedeemSignInLink');

  const { exports } = (await (await fetch(`${endpoint}/console.json`)).json()) as { exports: string };
  assert.ok(output.includes(exports));
  const shell = { cwd: '/', env: { PATH: '/usr/bin:/bin', HOME: data }, stdio: 'pipe' } as const;
  assert.match(String(execFileSync('sh', ['-c', `${exports}\nlockholm console`], shell)), /#sign-in=/);
});

for (const [name, command, hasTerminal] of [
  ['into a pipe, npm run up', up, false],
  ['even on a terminal, lockholm serve', [process.execPath, lockholmMain, 'serve', ...args], true],
] as const)
  test(`${name} prints the address and no link`, async (t) => {
    const output = await serve(t, command, hasTerminal);
    assert.match(output, /The console is at http:\/\/127\.0\.0\.1:[0-9]+/);
    assert.doesNotMatch(output, /#sign-in/);
  });

/** Returns a clone whose server asks for a console that is not built yet. */
function cloneWithConsole(t: TestContext): Clone {
  const clone = new Clone();
  t.after(() => clone.remove());
  for (const folder of ['console/src', 'console/node_modules', 'src/base', 'src/custody-rules', 'docs'])
    mkdirSync(join(clone.path, folder), { recursive: true });
  for (const name of ['package-lock.json', 'index.html', 'vite.config.js'])
    clone.write(`console/${name}`, '');
  clone.write('SECURITY.md', '');
  clone.write(
    'src/main.ts',
    "process.on('SIGTERM', () => process.exit(7)).on('disconnect', process.exit).send({});",
  );
  return clone;
}

test('the console is installed after the server has started, and a failed build does not stop that', async (t) => {
  const clone = cloneWithConsole(t);
  const child = clone.up();
  assert.match(await outputUntil(child, /The API works without the console/), /could not be built/);
  assert.match(clone.npmCalls()[1] ?? '', /^ci --prefix .*console --include=dev --ignore-scripts/);
  child.kill();
  assert.deepEqual(await once(child, 'close'), [7, null]);
});

for (const signal of ['SIGINT', 'SIGKILL'] as const)
  test(`${signal} also stops the installation of the console`, async (t) => {
    const clone = cloneWithConsole(t);
    const watcher = createServer().listen(join(data, signal));
    t.after(() => void watcher.close());
    // This npm catches SIGTERM, as the real one does, and runs for as long as its connection is open.
    appendFileSync(
      join(clone.path, 'npm.mjs'),
      `if (process.argv.includes('--prefix')) {
        process.on('SIGTERM', () => {});
        (await import('node:net')).connect(${JSON.stringify(watcher.address())}).resume();
      }`,
    );
    const child = clone.up();
    const [npm] = await once(watcher, 'connection');
    t.after(() => void npm.destroy());
    child.kill(signal);
    await once(npm.resume(), 'close');
  });
