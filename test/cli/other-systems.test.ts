/** The parts of the client commands that differ on Windows and macOS. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { registerConsole } from '../../src/cli/commands/console.ts';
import { quoteForProfile } from '../../src/cli/commands/login/launcher.ts';
import { newProgram } from '../../src/cli/program/program.ts';
import { refuseServerCommands } from '../../src/cli/program/server-commands.ts';
import { browserCommand } from '../../src/cli/terminal/open-browser.ts';
import { quoteForPowerShell } from '../../src/cli/terminal/output.ts';
import { assertRefused, scriptServer } from './scripted-server.ts';

const HOSTILE_LINKS = ['file:///C:/evil.exe', 'ms-msdt:/id', '-a', 'https://a/$(evil)', 'https://a/?`evil`'];

test('a browser gets only an HTTP URL, as one argument of a program that is not a shell', () => {
  const url = 'https://example.com/?a=1&calc';
  assert.deepEqual(browserCommand(url, 'darwin'), ['open', url]);
  assert.deepEqual(browserCommand(url, 'win32'), [
    'C:\\Windows\\System32\\rundll32.exe',
    'url.dll,FileProtocolHandler',
    url,
  ]);
  assert.equal(browserCommand('https://a/" b', 'win32')?.at(-1), 'https://a/%22%20b');
  for (const link of HOSTILE_LINKS) assert.equal(browserCommand(link, 'win32'), undefined);
});

test('console prints no link that a shell or an opener would run', async (t) => {
  const { run, answers } = scriptServer(t, registerConsole);
  for (const Url of HOSTILE_LINKS) {
    answers.CreateSignInLink = { Url, Expiration: 0 };
    assertRefused(await run('console'), /invalid link/);
  }
});

test('words are quoted for PowerShell, and for credential_process on Windows', () => {
  const words = ['--profile', 'C:\\keys\\a.pem', "a'; evil", 'a\u2019; evil', '$(evil)', '@a', 'a,b'];
  const quoted = [
    '--profile',
    'C:\\keys\\a.pem',
    "'a''; evil'",
    "'a\u2019\u2019; evil'",
    "'$(evil)'",
    "'@a'",
    "'a,b'",
  ];
  assert.deepEqual(words.map(quoteForPowerShell), quoted);
  assert.equal(quoteForProfile('C:\\Users\\ana\\a.cmd', true), 'C:\\Users\\ana\\a.cmd');
  assert.equal(quoteForProfile('C:\\Users\\A & B\\a.cmd', true), '"C:\\Users\\A & B\\a.cmd"');
});

test('on Windows, a server command says that it needs Linux, and a client command runs', async (t) => {
  const action = t.mock.fn();
  const program = newProgram();
  const key = program.command('key');
  for (const command of [
    program.command('backup').command('create'),
    program.command('serve'),
    key.command('list'),
  ])
    command.action(action);
  refuseServerCommands(program);
  const run = (...words: string[]) => program.parseAsync(words, { from: 'user' });
  await assert.rejects(run('backup', 'create'), /backup create needs Linux/);
  await assert.rejects(run('serve'), /serve needs Linux/);
  await run('key', 'list');
  assert.equal(action.mock.callCount(), 1);
});
