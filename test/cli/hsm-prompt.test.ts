/** Questions on a terminal: what is typed is not shown, and new passwords are asked for twice. */
import assert from 'node:assert/strict';
import { PassThrough } from 'node:stream';
import { test } from 'node:test';
import { askForIdentity } from '../../src/cli/hsm-client/ask-identity.ts';
import { newPassword } from '../../src/cli/hsm-client/new-password.ts';
import { ask, askHidden, askYesOrNo, terminal as processTerminal } from '../../src/cli/terminal/prompt.ts';
import { typing } from '../support/typing.ts';

function terminal(isTTY = true) {
  const output = new PassThrough();
  const input = Object.assign(new PassThrough(), { isTTY, setRawMode: () => input });
  let shown = '';
  output.setEncoding('utf8').on('data', (text) => {
    shown += text;
  });
  const settled = () => new Promise((resolve) => setImmediate(resolve));
  return { input, output, shown: () => settled().then(() => shown) };
}

test('a password prompt hides the input and handles backspace', async () => {
  const { input, output, shown } = terminal();
  const asked = askHidden('Password: ', 'unused', String, { input, output });
  input.write('secrex\u007ft\r');
  assert.equal(await asked, 'secret');
  assert.equal(await shown(), 'Password: \n');
});

test('an interrupted prompt does nothing', async () => {
  for (const given of ['\u0003', '\u0004']) {
    const { input, output } = terminal();
    const asked = askHidden('Password: ', 'unused', String, { input, output });
    input.write(given);
    await assert.rejects(asked, { exitCode: 130, message: /nothing was done/ });
  }
});

test('without a terminal, the error names an alternative to the prompt', async () => {
  const { input, output, shown } = terminal(false);
  await assert.rejects(askHidden('Password: ', 'Use --password-file.', String, { input, output }), {
    exitCode: 2,
    message: 'Use --password-file.',
  });
  assert.equal(await shown(), '');
});

test('an ordinary prompt shows the question and returns the answer', async () => {
  const { input, output, shown } = terminal();
  const asked = ask('Approve it? ', 'unused', String, { input, output });
  input.write('yes\n');
  assert.equal(await asked, 'yes');
  assert.equal(await shown(), 'Approve it? ');
});

test('a question is not repeated after the end of the input', async () => {
  const { input, output } = terminal();
  const asked = askYesOrNo('Type yes: ', '', { input, output });
  input.end('y');
  await assert.rejects(asked, { exitCode: 130 });
});

const IDENTITY = 'a'.repeat(64);
for (const [name, prompt, typed, expected] of [
  ['a confirmation', () => askYesOrNo('Type yes: ', ''), ['y', 'yse', 'yes'], true],
  ['a refusal', () => askYesOrNo('Type yes: ', ''), ['y', 'no'], false],
  ['an identity', askForIdentity, ['abc', IDENTITY], IDENTITY],
  [
    'a new password',
    () => newPassword({ data: 'no-server', trustAnchor: '' }, 'ann'),
    ['', 'short', 'password', 'passwrod', 'password2', 'password2'],
    'password2',
  ],
] as const)
  test(`${name} is asked for again after an invalid answer`, async (t) => {
    const before = { ...processTerminal };
    t.after(() => void Object.assign(processTerminal, before));
    Object.assign(processTerminal, typing(typed));
    assert.equal(await prompt(), expected);
  });
