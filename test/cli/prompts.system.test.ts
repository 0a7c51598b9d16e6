/** Commands on a real terminal whose user only presses Enter, ends the input, or presses Ctrl-C. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readdir } from 'node:fs/promises';
import { after, test } from 'node:test';
import { quoteForShell } from '../../src/cli/terminal/output.ts';
import { lockholm } from '../support/command-line.ts';
import { lockholmMain, programEnvironment } from '../support/environment.ts';
import { fileNeedsOneServer } from '../support/one-server.ts';
import { requirePrograms } from '../support/programs.ts';
import { startServer } from '../support/server.ts';
import { temporaryFolder } from '../support/temporary-folder.ts';

// Subjects: src/cli/terminal/
await requirePrograms('script');
await fileNeedsOneServer('tests the terminal, which is the same for nodes');

const ENTER = '\r';
const END_OF_INPUT = '\x04';
const CTRL_C = '\x03';

const [server, home] = await Promise.all([startServer(), temporaryFolder()]);
after(() => Promise.all([server.stop(), home.remove()]));
const cwd = home.path;
const env = { HOME: cwd, LOCKHOLM_DATA: server.data };

async function succeed(line: string): Promise<string> {
  const { code, stdout, stderr } = await lockholm(line.split(' '), { cwd, env });
  assert.equal(code, 0, stderr);
  return stdout;
}

/** Runs a command on a terminal, and types `keys` at each prompt. A repeated prompt gets the end of input. */
async function press(keys: string, line: string) {
  const command = [process.execPath, lockholmMain, ...line.split(' ')].map(quoteForShell).join(' ');
  const child = spawn('script', ['--quiet', '--return', '--command', `exec ${command}`, '/dev/null'], {
    cwd,
    env: { ...programEnvironment, ...env },
  });
  let shown = '';
  const prompts = new Set<string>();
  child.stdout.setEncoding('utf8').on('data', (text: string) => {
    shown += text;
    if (!shown.endsWith(': ')) return;
    const prompt = shown.slice(shown.lastIndexOf('\n') + 1);
    child.stdin.write(prompts.has(prompt) ? END_OF_INPUT : keys);
    prompts.add(prompt);
  });
  const [code] = await once(child, 'close');
  return { code, shown };
}

await succeed('key create kept');
await succeed('account create --name active');
await succeed('account create --name suspended');
await succeed('account suspend suspended --yes');
const state = () => Promise.all([succeed('key list'), succeed('account list'), readdir(cwd)]);
const before = await state();

// The number is the exit code after Enter. It is 130 for a question that needs an answer, and so is repeated.
for (const [line, codeAfterEnter] of [
  ['custody declare --config lockholm.yaml', 0],
  [`custody declare --endpoint-url ${server.endpoint}`, 0],
  ['init --folder new', 130],
  ['key delete kept', 1],
  ['account suspend active', 1],
  ['account resume suspended', 1],
  ['machine add -', 130],
] as const)
  test(`${line.replace(server.endpoint, 'URL')} changes nothing without an answer`, async () => {
    for (const keys of [ENTER, END_OF_INPUT, CTRL_C]) {
      const { code, shown } = await press(keys, line);
      assert.equal(code, keys === ENTER ? codeAfterEnter : 130, shown);
      assert.doesNotMatch(shown, /^\s+at /m);
      if (code === 130) assert.match(shown, /^lockholm: Cancelled/m);
    }
  });

test('the cancelled commands have left no file, and changed no key or account', async () => {
  assert.deepEqual(await state(), before);
});
