/** The commands that change the seal also save it to the recovery folder. The tests run in order. */

import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  chmodSync,
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  realpathSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { callOperator } from '../../src/cli/client/operator-client.ts';
import { waitUntilServing } from '../../src/cli/client/seal-rotation.ts';
import { approvedRequest, establishCustodians } from '../support/custodians.ts';
import { runShell } from '../support/documents.ts';
import { lockholmMain, programEnvironment } from '../support/environment.ts';
import { waitFor } from '../support/polling.ts';
import { printedCommand } from '../support/printed-commands.ts';

const cwd = realpathSync(mkdtempSync(join(tmpdir(), 'lockholm-saving-')));
const at = (path: string): string => join(cwd, path);
const read = (path: string): string => readFileSync(at(path), 'utf8');
const [SEAL, COPY, data] = ['server/seal/seal', 'stick/safe/seal', at('server/data')];
const disks = ['backups', 'stick', 'spare'].map(at);
const env = { ...programEnvironment, HOME: cwd, TEST_DISKS: disks.join(':') };
const PRELOAD = join(import.meta.dirname, '../support/separate-disks.ts');
let server: ChildProcess | undefined;

async function run(line: string, code = 0, more: Readonly<Record<string, string>> = {}): Promise<string> {
  const script = `lockholm() { '${process.execPath}' --import '${PRELOAD}' '${lockholmMain}' "$@"; }\n${line}`;
  const config = existsSync(at('server')) && { LOCKHOLM_CONFIG: at('server/lockholm.yaml') };
  const ended = await runShell(script, { cwd, env: { ...env, ...config, ...more } });
  assert.equal(ended.code, code, `${line}\n${ended.stdout}${ended.stderr}`);
  return ended.stdout + ended.stderr;
}

async function start(): Promise<void> {
  const args = [lockholmMain, 'serve', '--config', at('server/lockholm.yaml')];
  server = spawn(process.execPath, args, { env: programEnvironment, stdio: 'ignore' });
  await waitUntilServing(data);
}

async function stop(): Promise<void> {
  if (server?.kill()) await once(server, 'close');
}

before(async () => {
  for (const disk of disks) mkdirSync(disk);
  await run(
    'lockholm init --folder server --backup backups/lockholm --recovery-folder stick/safe --jurisdiction DE --provider nobody ' +
      `--listen 127.0.0.1:0 --admin-listen 127.0.0.1:0 --console-listen off`,
  );
  await run(`lockholm admin set 'seal-command=echo ${'0123456789abcdef'.repeat(4)}'`);
  copyFileSync(at('server/lockholm.yaml'), at('stick/safe/lockholm.yaml'));
  await start();
});
after(async () => {
  await stop();
  rmSync(cwd, { recursive: true, force: true });
});

/** Runs `work` while the recovery folder's disk is in its safe. */
async function whileDisconnected<T>(work: () => Promise<T>): Promise<T> {
  renameSync(at('stick/safe'), at('in-safe'));
  try {
    return await work();
  } finally {
    renameSync(at('in-safe'), at('stick/safe'));
  }
}

const sealsIn = (folder: string) =>
  readdirSync(at(folder)).filter((name) => name.startsWith('seal') && name !== 'seal.used-by');
const slotsOf = (path: string): string[] => JSON.parse(read(path)).slots.map(({ id }: { id: string }) => id);
const awaitAlert = (isRaised: boolean) =>
  waitFor(`the alert to be ${isRaised ? 'raised' : 'ended'}`, async () => {
    const { Problems } = await callOperator(data, 'GetStatus', {});
    return Problems.some(({ Kind, Level }) => Kind === 'SealNotSaved' && Level === 'critical') === isRaised;
  });

test('a rotation saves the final seal, and moves the earlier one beside it', async () => {
  const earlier = read(SEAL);
  await run('lockholm seal rotate --yes');
  assert.equal(read(COPY), read(SEAL));
  assert.ok(JSON.parse(read(COPY)).rotated);
  assert.equal(read(`${COPY}.generation-1`), earlier);
  assert.deepEqual(sealsIn('server/seal'), ['seal']);
  assert.doesNotMatch(await run('lockholm status --check || true'), /SealNotSaved|RecoveryFolder|SingleDisk/);
});

test('without the recovery folder, no command changes the seal', async () => {
  const present = read(SEAL);
  await whileDisconnected(async () => {
    for (const change of ['rotate --yes', 'add command', 'remove file', 'save'])
      assert.match(await run(`lockholm seal ${change}`, 2), /not connected.*--save-to/s);
    assert.deepEqual(readdirSync(at('stick')), []);
  });
  assert.equal(read(SEAL), present);
});

test('the folder of another server is refused', async (t) => {
  for (const name of [COPY, 'stick/safe/lockholm.yaml']) {
    const own = read(name);
    t.after(() => writeFileSync(at(name), own));
    writeFileSync(at(name), name === COPY ? '' : own.replace('server/data', 'other/data'));
  }
  assert.match(await run('lockholm seal rotate --yes', 2), /another server/);
});

test('a recovery folder that other users can read gets no seal', async (t) => {
  chmodSync(at('stick/safe'), 0o755);
  t.after(() => chmodSync(at('stick/safe'), 0o700));
  assert.match(await run('lockholm seal save', 2), /other users.*umask=077/);
});

test('a removed slot stays in no copy of its generation, and a seal of unknown origin is kept', async () => {
  await run('lockholm seal add command');
  assert.equal(read(COPY), read(SEAL));
  copyFileSync(at(COPY), at(`${COPY}.~1~`));
  await run(`rm ${COPY} && lockholm seal create ${COPY} --seal-command '' && rm -f ${COPY}.used-by`);
  const unknown = read(COPY);
  await run('lockholm seal remove file');
  assert.deepEqual(slotsOf(COPY), ['command']);
  assert.deepEqual(sealsIn('stick/safe'), ['seal', 'seal.generation-1', 'seal.generation-1.2']);
  assert.equal(read(`${COPY}.generation-1.2`), unknown);
});

test('another place ends the alert only if it is on another disk', async () => {
  await whileDisconnected(async () => {
    assert.match(await run('lockholm seal add file --save-to beside', 3), /same disk/);
    await awaitAlert(true);
    assert.match(
      await run('lockholm seal save --save-to backups/lockholm/seals', 2),
      /belongs to the server/,
    );
    assert.match(
      await run('mkdir -m 755 spare/open; lockholm seal save --save-to spare/open', 2),
      /other users/,
    );
    const saved = await run('lockholm seal save --save-to spare/seals');
    await awaitAlert(false);
    assert.match(saved, /connect the recovery folder.*seal save/);
    assert.match(await run('lockholm status --check', 1), /RecoveryFolderOutdated.*seal save/);
  });
  assert.equal(read('spare/seals/seal'), read(SEAL));
});

test('after a command that was killed before it saved, the backup keeps what the saved seal opens', async () => {
  await run('lockholm seal save');
  assert.doesNotMatch(await run('lockholm status || true'), /seal save/);
  await callOperator(data, 'AwaitRecoveryPoint', {});
  const points = readdirSync(at('backups/lockholm/snapshots'));
  await callOperator(data, 'RotateSeal', {});
  await waitUntilServing(data);
  await stop();
  // Moving the earlier seal away does not save the new one.
  renameSync(at(`${SEAL}.generation-2`), at('spare/earlier'));
  await start();
  await awaitAlert(true);
  assert.match(await run('lockholm backup prune --now --allow-incomplete --yes', 1), /seal save/);
  assert.partialDeepStrictEqual(readdirSync(at('backups/lockholm/snapshots')), points);
  // A drill proves nothing with the seal itself, or with a copy on its disk.
  await run(`cp ${SEAL} beside/seal && lockholm backup drill --seal beside/seal`);
  await awaitAlert(true);
  const advice = printedCommand(await run('lockholm status', 1), 'seal save');
  await run(advice);
  await awaitAlert(false);
  assert.equal(JSON.parse(read(`${COPY}.generation-2`)).generation, 2);
  await run('lockholm backup prune --now --yes');
});

test('a theft is recorded without the recovery folder, and a drill with a copy ends the alert', async () => {
  const output = await whileDisconnected(() => run('lockholm seal rotate --stolen --yes', 3));
  assert.match(output, /seal save.*The theft is recorded.*is not saved/s);
  await awaitAlert(true);
  await run(`cp ${SEAL} ${COPY} && lockholm backup drill --seal ${COPY}`);
  await awaitAlert(false);
});

test('a server whose settings are in variables can save its seal', async () => {
  rmSync(at(COPY));
  copyFileSync(at(`${SEAL}.generation-3`), at(COPY));
  const variables = {
    LOCKHOLM_SEAL: at(SEAL),
    LOCKHOLM_RECOVERY_FOLDER: at('stick/safe'),
  };
  await run(
    `unset LOCKHOLM_CONFIG; mv server/lockholm.yaml hidden; lockholm seal save --data ${data}`,
    0,
    variables,
  ).finally(() => renameSync(at('hidden'), at('server/lockholm.yaml')));
  assert.equal(read(COPY), read(SEAL));
});

test('a recovery folder on the server’s disk takes a rotated seal, which stays unsaved', async () => {
  const output = await run('lockholm seal rotate --yes', 3, { TEST_DISKS: cwd });
  assert.match(output, /is not saved.*same disk.*allow-single-disk/);
  assert.equal(read(COPY), read(SEAL));
  await awaitAlert(true);
});

test('a server on one disk fails the check, until the operator accepts that', async () => {
  const oneDisk = { TEST_DISKS: cwd };
  const output = await run('lockholm status --check', 1, oneDisk);
  assert.match(
    output,
    /SingleDisk.*backups\/lockholm is on the same disk.*SingleDisk.*stick\/safe is on the/s,
  );
  await run(printedCommand(output, 'allow-single-disk'));
  await run('lockholm seal save', 0, oneDisk);
  assert.doesNotMatch(await run('lockholm status --check || true', 0, oneDisk), /SingleDisk/);
  const { Findings } = JSON.parse(await run('lockholm doctor --json 2>/dev/null || true', 0, oneDisk));
  assert.partialDeepStrictEqual(Findings, [
    { Check: 'seal-copy', Level: 'accepted' },
    { Check: 'backup', Level: 'accepted' },
  ]);
});

test('after a loss with an unsaved rotation, the restore names --at, which works', async (t) => {
  await callOperator(data, 'AwaitRecoveryPoint', {});
  const time = new Date().toISOString();
  await callOperator(data, 'RotateSeal', {});
  await waitUntilServing(data);
  await callOperator(data, 'AwaitRecoveryPoint', {});
  await stop();
  renameSync(at('server'), at('lost'));
  t.after(async () => {
    rmSync(at('server'), { recursive: true, force: true });
    renameSync(at('lost'), at('server'));
    await start();
  });
  const restore = 'lockholm init --folder server --restore stick/safe';
  const refusal = await run(restore, 1);
  assert.match(await run(`${restore} --at ${time}`), /Restored the state/);
  await start();
  await stop();
  assert.match(refusal, /--at with a time before the rotation/);
});

test('an approved change is saved too, and is not used up while the folder is away', async () => {
  await establishCustodians(data);
  writeFileSync(
    at('request.json'),
    JSON.stringify(await approvedRequest(data, 'RemoveSealSlot', { Id: 'file' })),
  );
  await whileDisconnected(() => run('lockholm custodians run request.json', 2));
  await run('lockholm custodians run request.json --json');
  assert.deepEqual(slotsOf(COPY), ['command']);
});
