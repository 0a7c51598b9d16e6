/**
 * `lockholm init --restore` for an operator who lacks the old server's log, and runs only the printed
 * commands. The tests continue one server, which is lost several times.
 */
import assert from 'node:assert/strict';
import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { hash, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import {
  appendFileSync,
  cpSync,
  existsSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  realpathSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { restrictionFor } from '../../src/cli/off-site-backup/authorized-keys.ts';
import { s3Caller } from '../s3/s3-raw.ts';
import { anyCaller, succeeded } from '../support/any-service.ts';
import { bucketFlags, startLockholmStore } from '../support/buckets.ts';
import { lockholmFunction } from '../support/documents.ts';
import { lockholmMain, programEnvironment } from '../support/environment.ts';
import { reservePorts } from '../support/free-address.ts';
import { follow, printedCommand, runPrinted } from '../support/printed-commands.ts';
import { requirePrograms } from '../support/programs.ts';
import { startServer } from '../support/server.ts';

await requirePrograms('script', 'unshare');

const cwd = realpathSync(mkdtempSync(join(tmpdir(), 'lockholm-printed-')));
const at = (path: string): string => join(cwd, path);
const endpoint = `https://127.0.0.1:${await reservePorts()}`;
const terminal = { cwd, env: { AWS_SHARED_CREDENTIALS_FILE: at('safe/credentials') } };
const env = { ...programEnvironment, HOME: cwd, SHELL: '/bin/bash' };
const RESTORE = 'lockholm init --restore safe --folder server';
const REAL_WAIT = ['--import', join(import.meta.dirname, '../support/keep-quiet-period.ts')];
const OBJECT = randomBytes(6 * 2 ** 20);
let server: ChildProcess | undefined;
let ciphertext = '';

async function run(command: string, code = 0): Promise<string> {
  const { code: exited, output } = await runPrinted(command, terminal);
  assert.equal(exited, code, `${command}\n${output}`);
  return output;
}

/** Runs a command on a terminal, and gives the same answer to each question. */
async function answer(command: string, text: string, code = 0): Promise<string> {
  const child = spawn('script', ['-qec', `${lockholmFunction}\n${command}`, '/dev/null'], { cwd, env });
  let output = '';
  child.stdout.setEncoding('utf8').on('data', (chunk: string) => {
    output += chunk.replaceAll('\r', '');
    if (/(?:yes|\]): $/.test(output)) child.stdin.write(`${text}\n`);
  });
  assert.deepEqual(await once(child, 'close'), [code, null], output);
  assert.ok((output.match(/yes: /g)?.length ?? 0) <= 1, `more than one question:\n${output}`);
  return output;
}

async function start(...nodeFlags: readonly string[]): Promise<void> {
  const serve = [...nodeFlags, lockholmMain, 'serve', '--config', at('server/lockholm.yaml')];
  server = spawn(process.execPath, serve, { env, stdio: 'ignore' });
  await run('lockholm admin wait');
}

async function stop(): Promise<void> {
  if (server?.kill()) await once(server, 'close');
}

async function loseServer(): Promise<void> {
  await stop();
  rmSync(at('server'), { recursive: true, force: true });
}

const callee = () => ({
  endpoint,
  ca: readFileSync(at('safe/ca.pem'), 'utf8'),
  credentialsFile: at('safe/credentials'),
});
const kms = async (action: string, input: object) =>
  JSON.parse(succeeded(await anyCaller(callee())(`kms:${action}`, input)));

/** Returns the hash of each file in a folder, by its name. */
const hashesIn = (folder: string) =>
  Object.fromEntries(
    globSync('**', { cwd: at(folder) })
      .filter((name) => statSync(join(at(folder), name)).isFile())
      .map((name) => [name, hash('sha256', readFileSync(join(at(folder), name)))]),
  );

/** Returns the `recover` that a restore has printed. Starting the server must be the only other step. */
function promotionIn(printed: string): string {
  const [, steps = ''] = /^Next:\n((?: {2}.*\n)+)/m.exec(printed) ?? assert.fail(printed);
  assert.match(steps, /^.*(?:serve --config|systemctl).*\n {2}lockholm recover\n$/);
  return printedCommand(steps, 'recover');
}

before(async () => {
  await run(
    `lockholm init --folder server --backup backup --recovery-folder safe --allow-single-disk yes --jurisdiction DE --provider nobody --public-url ${endpoint} ` +
      '--admin-listen 127.0.0.1:0 --console-listen off',
  );
  await start();
  await run('lockholm key-store create vault --secrets safe && lockholm key create first --key-store vault');
  ciphertext = (await kms('Encrypt', { KeyId: 'alias/first', Plaintext: btoa('secret') })).CiphertextBlob;
  succeeded(await s3Caller(callee())('PUT', '/files'));
  succeeded(await s3Caller(callee())('PUT', '/files/large', { body: OBJECT }));
  await loseServer();
  cpSync(at('safe'), at('other-safe'), { recursive: true });
});
after(async () => {
  await stop();
  rmSync(cwd, { recursive: true, force: true });
});

const skip = spawnSync('unshare', ['-rm', 'true']).status !== 0 && 'needs user namespaces';

test('a restore onto a full disk names the folder, and a size that is enough', { skip }, async () => {
  mkdirSync(at('disk'));
  const restoreOnto = async (size: string, prepare = '') => {
    const restore = `${RESTORE} --data disk/data`;
    const script = `${lockholmFunction}; mount -t tmpfs -o size=${size} tmpfs disk; ${prepare} ${restore}`;
    const { code, output } = await runPrinted('unshare -rm bash -c "$SCRIPT"', {
      cwd,
      env: { SCRIPT: script },
    });
    await loseServer();
    return { code, output };
  };
  const sizes = new Set<string>();
  // The disk fills up in the middle of the objects, or is full from the start.
  for (const prepare of ['', 'cat /dev/zero > disk/other 2> /dev/null;']) {
    const { code, output } = await restoreOnto('4m', prepare);
    assert.equal(code, 1, output);
    assert.ok(output.includes(`${at('disk/data')} `), output);
    sizes.add(/needs about (\d+) MiB/.exec(output)?.[1] ?? assert.fail(output));
  }
  const [size, ...others] = sizes;
  assert.deepEqual(others, []);
  assert.ok(Number(size) > 6 && Number(size) < 40, size);
  const { code, output } = await restoreOnto(`${size}m`);
  assert.equal(code, 0, output);
});

test('a rehearsal is not promoted, and changes neither the running server nor its repository', async () => {
  await run(RESTORE);
  await start();
  await run('lockholm backup promote --up-to-date');
  const rehearsal = 'lockholm recover --yes --data rehearsal';
  await run('lockholm backup restore backup --seal safe/seal --data rehearsal');
  const flags = [
    '--data',
    at('rehearsal'),
    '--seal',
    at('safe/seal'),
    '--backup',
    at('backup'),
    '--listen',
    '127.0.0.1:0',
  ];
  const copy = spawn(process.execPath, [...REAL_WAIT, lockholmMain, 'serve', ...flags], {
    env: programEnvironment,
    stdio: 'ignore',
  });
  try {
    await run('lockholm admin wait --data rehearsal');
    // The idle server writes a recovery point within a minute.
    assert.match(await run(rehearsal, 1), /the old server has run since the restore/);
  } finally {
    if (copy.kill()) await once(copy, 'close');
  }
  await run('lockholm key create after-rehearsal');
  await loseServer();
});

test('a lost server takes three commands, keeps its repository, and shuts the old server out', async () => {
  assert.match(await answer(RESTORE, 'yes', 2), /Nothing was changed.*--from TRUSTED-BACKUP .*--stolen/s);
  assert.equal(existsSync(at('server')), false);
  await run(RESTORE);
  await start();
  await run('lockholm backup promote --up-to-date');
  succeeded(await s3Caller(callee())('PUT', '/files/deleted', { body: 'before the loss' }));
  await run('lockholm backup drill');
  const before = new Date().toISOString();
  succeeded(await s3Caller(callee())('DELETE', '/files/deleted'));
  await stop();
  renameSync(at('server'), at('old-server'));

  const recover = promotionIn(await answer(RESTORE, ''));
  await start(...REAL_WAIT);
  const untouched = hashesIn('backup');
  assert.match(await run(recover, 1), /repeat this command with --yes/);
  assert.match(await answer(recover, '', 1), /Nothing has changed.*lockholm recover/);
  assert.deepEqual(hashesIn('backup'), untouched);
  const promoted = await answer(recover, 'yes', 3);
  assert.match(
    promoted,
    /Waiting \d+ seconds.*accounts stay suspended.*vault .* on this machine.*passed a restore drill/s,
  );
  await answer(recover, '', 3);
  assert.equal((await s3Caller(callee())('GET', '/files/large')).status, 403);
  await follow(await answer(printedCommand(promoted, '--resume'), 'yes', 3), 'key-store restore', terminal);
  assert.match(await run(recover), /nothing to recover/);
  assert.deepEqual(globSync('backup-restored-*', { cwd }), []);
  await run(`lockholm backup retrieve s3://files/deleted --at ${before}`);
  assert.equal((await s3Caller(callee())('GET', '/files/deleted')).text, 'before the loss');

  await loseServer();
  renameSync(at('old-server'), at('server'));
  await assert.rejects(
    startServer({ data: at('server/data'), args: ['--config', at('server/lockholm.yaml')] }),
    /has replaced it/,
  );
  await loseServer();
});

test('the answer no resumes the accounts at once', async () => {
  const recover = promotionIn(await run(RESTORE));
  await start();
  const printed = await answer(recover, 'no', 3);
  assert.match(printed, /its accounts are resumed/);
  assert.doesNotMatch(printed, /deletions can be cancelled/);
  assert.ok((await s3Caller(callee())('GET', '/files/large')).bytes.equals(OBJECT));
  await loseServer();
});

test('--new-backup needs an unused place, and an unused repository leads back', async () => {
  assert.match(await run(`${RESTORE} --new-backup safe`, 2), /outside \S+safe/);
  assert.match(await run(`${RESTORE} --new-backup server/data/inner`, 2), /outside \S+data/);
  assert.match(await run(`${RESTORE} --new-backup other-safe`, 2), /is not empty/);
  assert.match(await run(`${RESTORE} --new-backup backup/inner`, 2), /must not change/);
  assert.equal(existsSync(at('server')), false);
  promotionIn(await run(RESTORE));
  promotionIn(await run(`${RESTORE} --new-backup`));
  // A repeated run continues with the same repository.
  promotionIn(await run(RESTORE));
  assert.deepEqual(globSync('backup-restored-*', { cwd }), ['backup-restored-1']);

  await loseServer();
  const refused = await run(RESTORE, 2);
  assert.match(refused, /backup-restored-1 has no recovery point/);
  const [flag] = /--backup \S+/.exec(refused) ?? assert.fail(refused);
  promotionIn(await run(`${RESTORE} ${flag}`));
  await loseServer();
});

test('after --new-backup, a second loss restores from the new repository', async () => {
  await loseServer();
  const old = hashesIn('backup');
  const promote = promotionIn(await run(`${RESTORE} --new-backup`));
  // An image's file is named after a recovery point's number, and the image's id.
  const images = (folder: string) =>
    new Set(readdirSync(at(`${folder}/clusters`)).map((name) => name.replace(/^\d+-/, '')));
  assert.equal(images('backup-restored-1').intersection(images('backup')).size, 1);
  await start();
  assert.match(await answer(promote, 'resume', 3), /UNKNOWN.*Account 0{12} is resumed/s);
  await run('lockholm key create second');

  // The HSMs were never unlocked, so the new repository has their keys only from the old one.
  await loseServer();
  assert.deepEqual(hashesIn('backup'), old);
  assert.match(
    await run('lockholm init --restore other-safe --folder server', 2),
    /backup-restored-1, so \S+ may have older data/,
  );
  assert.match(await run(`${RESTORE} --backup backup --dry-run`), /continued in \S+backup-restored-1/);

  const again = promotionIn(await run(`${RESTORE} --new-backup`));
  await start();
  await follow(await run(`${again} --yes`, 3), 'key-store restore', terminal);
  assert.equal((await kms('Decrypt', { CiphertextBlob: ciphertext })).Plaintext, btoa('secret'));
  await kms('DescribeKey', { KeyId: 'alias/second' });
  assert.ok((await s3Caller(callee())('GET', '/files/large')).bytes.equals(OBJECT));
  assert.match(readFileSync(at('safe/lockholm.yaml'), 'utf8'), /^backup: \S+backup-restored-2$/m);
  assert.doesNotMatch((await runPrinted('lockholm status', terminal)).output, /LastCopy|BackupFailing/);
});

test('a restore refuses to guess if a server has kept writing to the former repository', async () => {
  await loseServer();
  const later = at(`backup-restored-1/points/${'9'.repeat(20)}`);
  writeFileSync(later, '');
  const refused = await run(RESTORE, 2).finally(() => rmSync(later));
  assert.match(refused, /kept writing to \S+backup-restored-1 /);
});

test('the advice for a rotated seal leaves the seal where the configuration has it', async () => {
  await loseServer();
  const printed = await run(RESTORE);
  await start();
  await run(`${promotionIn(printed)} --yes`, 3);
  await run('lockholm seal rotate --yes --save-to removable', 3);
  await stop();
  const [earlier, rotated] = ['safe/seal', 'server/seal/seal'].map((path) => readFileSync(at(path)));
  await loseServer();

  const refused = await run(RESTORE, 1);
  assert.doesNotMatch(refused, /--seal/);
  assert.match(await run(`${RESTORE} --seal safe/seal`, 2), /recovery folder/);
  const [, copy = ''] = /generation 2 .*`(install .*)`/.exec(refused) ?? assert.fail(refused);
  await run(copy.replace('SEAL-FILE', 'removable/seal'));
  rmSync(at('removable'), { recursive: true });
  const restored = await run(RESTORE);
  assert.deepEqual(readFileSync(at('server/seal/seal')), rotated);
  assert.deepEqual(readFileSync(at('safe/seal.~1~')), earlier);
  await start();
  await run(`${promotionIn(restored)} --yes`, 3);
  assert.ok((await s3Caller(callee())('GET', '/files/large')).bytes.equals(OBJECT));
});

test('a restore from a former repository says where its calls end, and keeps the record of the later one', async () => {
  const folderSettings = () => readFileSync(at('safe/lockholm.yaml'), 'utf8');
  const repository = () => /^backup: (\S+)$/m.exec(folderSettings())?.[1] ?? assert.fail();
  await loseServer();
  appendFileSync(at('safe/lockholm.yaml'), 'backup-days: 60\n');
  const [former, goBack] = [repository(), `${RESTORE} --at ${new Date().toISOString()}`];
  await run(`${RESTORE} --new-backup`);
  await start();
  assert.match(await run('lockholm backup promote --yes'), /All accounts are resumed/);
  await run('lockholm key create third');
  await stop();
  const later = repository();

  const refused = await run(goBack, 2);
  await run(/`(mv .*)`/.exec(refused)?.[1] ?? assert.fail(refused));
  assert.match(await run(goBack, 1), /it begins at .*former repository.*--backup/s);
  const restored = await run(`${goBack} --backup ${former}`);
  assert.deepEqual(readFileSync(at('safe/repositories'), 'utf8').split('\n').slice(-4), [
    former,
    later,
    repository(),
    '',
  ]);
  assert.match(folderSettings(), /^backup-days: 60$/m);
  await start();
  assert.match(
    await run(`${promotionIn(restored)} --yes`, 3),
    /are undone.*repository ends at \S+, so any calls after that are UNKNOWN/s,
  );
  assert.match(await run('lockholm recover --resume --yes', 3), /custody declare --confirm/);
  assert.match(await run('lockholm backup list'), /file "repositories"/);
});

test('a new repository in a bucket gets the last copies, and so does the prefix beside it', async (t) => {
  const store = await startLockholmStore();
  t.after(() => stop().then(store.stop));
  const prefix = store.newPrefix();
  for (const flags of [[prefix.url, ...bucketFlags('backup', prefix)], []]) {
    await loseServer();
    const promote = promotionIn(await run(`${RESTORE} --new-backup ${flags.join(' ')}`));
    await start();
    const promoted = await run(`${promote} --yes`, 3);
    if (flags.length === 0) await follow(promoted, 'key-store restore', terminal);
  }
  assert.equal((await kms('Decrypt', { CiphertextBlob: ciphertext })).Plaintext, btoa('secret'));
  assert.ok(readFileSync(at('safe/lockholm.yaml'), 'utf8').includes(`${prefix.url}-restored-1\n`));
});

test('a server that is lost with its backup disk is recovered from an off-site copy', async () => {
  await loseServer();
  const lost = `${RESTORE} --backup elsewhere`;
  assert.match(await run(lost, 2), /name it with --from/);
  const recover = promotionIn(await run(`${lost} --from backup-restored-2`));
  assert.match(readFileSync(at('safe/lockholm.yaml'), 'utf8'), /^backup: \S+elsewhere$/m);
  await start();
  await run('lockholm custody declare --off-site-backup us');
  const promoted = await run(`${recover} --yes`, 3);
  assert.match(promoted, /accounts stay suspended.*machine add off-site-backup/s);
  assert.match(await run('lockholm backup promote --yes'), /accounts stay suspended/);
  await run(`${recover} --yes`, 3);
  assert.equal((await s3Caller(callee())('GET', '/files/large')).status, 403);
  const resumed = await run(`${printedCommand(promoted, '--resume')} --yes`, 3);
  await follow(resumed, 'key-store restore', terminal);
  await follow(resumed, 'declare --confirm', terminal);
  assert.equal((await kms('Decrypt', { CiphertextBlob: ciphertext })).Plaintext, btoa('secret'));

  assert.doesNotMatch(await run(recover, 3), /suspended|key store|declarations/);
  mkdirSync(at('.ssh'));
  writeFileSync(
    at('.ssh/authorized_keys'),
    `${restrictionFor(at('elsewhere'), undefined)} ssh-ed25519 KEY\n`,
  );
  assert.match(await run(recover), /nothing to recover/);
});
