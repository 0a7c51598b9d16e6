/** `lockholm init` sets up no server that the loss of one disk would destroy. */
import '../support/separate-disks.ts';
import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, readdirSync, realpathSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { PassThrough } from 'node:stream';
import { after, test } from 'node:test';
import { registerInit } from '../../src/cli/commands/init/index.ts';
import { terminal } from '../../src/cli/terminal/prompt.ts';
import { inThisProcess } from '../support/command-line.ts';

// Own process: separate-disks.ts replaces a function of node:fs.

const cwd = realpathSync(mkdtempSync(join(tmpdir(), 'lockholm-disks-')));
after(() => rmSync(cwd, { recursive: true, force: true }));
const disks = ['backups', 'stick', 'small'].map((name) => join(cwd, name));
for (const disk of disks) mkdirSync(disk);
const env = { XDG_CONFIG_HOME: join(cwd, '.config'), TEST_DISKS: [cwd, ...disks].join(':') };

const INIT =
  'init --folder new --jurisdiction DE --provider nobody --listen 127.0.0.1:0 --admin-listen 127.0.0.1:0 --console-listen off';
const init = (flags: string) =>
  inThisProcess(registerInit, `${INIT} ${flags}`.trim().split(' '), { cwd, env });
const BACKUP = '--backup backups/lockholm';
const RECOVERY = '--recovery-folder stick/lockholm';

for (const [flags, named] of [
  ['--dry-run', ['--backup', '--recovery-folder']],
  [RECOVERY, ['--backup']],
  [BACKUP, ['--recovery-folder']],
  [`${BACKUP} --recovery-folder backups/recovery`, ['--recovery-folder']],
  [`${BACKUP} --seal stick/seal/seal ${RECOVERY}`, ['--recovery-folder']],
  [`${BACKUP} --seal backups/seal/seal ${RECOVERY}`, ['--backup']],
  [`--backup /dev/shm/lockholm-backup ${RECOVERY}`, ['--backup']],
  [`${BACKUP} --recovery-folder /dev/shm/lockholm-recovery`, ['--recovery-folder']],
  ['--allow-single-disk no', ['--backup', '--recovery-folder']],
] as const)
  test(`init ${flags} writes nothing, and asks for ${named.join(' and ')}`, async () => {
    const before = readdirSync(cwd, { recursive: true });
    const { code, stderr } = await init(flags.includes('--dry-run') ? flags : `${flags} --dry-run`);
    assert.equal(code, 2);
    assert.deepEqual(stderr.match(/(?<=Give )--[a-z-]+/g), named);
    assert.equal(stderr.includes('needs no disk'), named[0] === '--backup');
    assert.match(stderr, /--allow-single-disk yes/);
    assert.deepEqual(readdirSync(cwd, { recursive: true }), before);
  });

test('init with the default folders exits with 2 before it writes a file', async () => {
  const before = readdirSync(cwd, { recursive: true });
  assert.deepEqual([(await init('')).code, readdirSync(cwd, { recursive: true })], [2, before]);
});

test('separate disks need no option, and the option for a single disk is recorded', async () => {
  const apart = await init(`--dry-run ${BACKUP} ${RECOVERY}`);
  assert.equal(apart.code, 0, apart.stderr);
  assert.doesNotMatch(apart.stdout, /allow-single-disk/);
  const single = await init('--dry-run --allow-single-disk yes');
  assert.equal(single.code, 0, single.stderr);
  assert.match(single.stdout, /^allow-single-disk: yes$/m);
});

test('on a terminal, init lists the mounted disks, and asks until the answers are safe', async (t) => {
  const [input, output] = [Object.assign(new PassThrough(), { isTTY: true }), new PassThrough()];
  const real = { ...terminal };
  Object.assign(terminal, { input, output });
  t.after(() => Object.assign(terminal, real));
  const typed = ['', 'new/other', 'backups/lockholm', 'backups/recovery', 'stick/lockholm'];
  let shown = '';
  output.on('data', (text) => {
    shown += text;
    if (String(text).endsWith(': ')) setImmediate(() => input.write(`${typed.shift()}\n`));
  });
  const { code, stdout, stderr } = await init('--dry-run');
  assert.deepEqual([code, typed], [0, []], shown + stderr);
  for (const disk of disks) assert.ok(shown.includes(`\n  ${disk}`), shown);
  assert.match(stdout, /To repeat.*--backup \S+backups\/lockholm .*--recovery-folder \S+stick\/lockholm/s);
});
