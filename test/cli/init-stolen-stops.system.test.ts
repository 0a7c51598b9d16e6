/**
 * `lockholm init --restore --stolen` stops where a person must rotate the seal: with Shamir shares, a key
 * host or several nodes. Each test follows the printed commands to the end.
 */
import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, mkdirSync, mkdtempSync, readFileSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, test } from 'node:test';
import { generateIdentity, identityToRecipient } from 'age-encryption';
import { bucketFlags, startLockholmStore } from '../support/buckets.ts';
import { lockholm } from '../support/command-line.ts';
import { lockholmMain, programEnvironment } from '../support/environment.ts';
import { startKeyHost } from '../support/key-host.ts';
import { machinesFlag } from '../support/machines-setting.ts';
import { POSTGRES_PASSWORD, startPostgres } from '../support/postgres.ts';
import { requirePrograms } from '../support/programs.ts';
import { openTestAuthority } from '../support/test-authority.ts';

// Subjects: src/cli/commands/init src/cli/commands/seal

await requirePrograms('postgres');
let cwd = '';
let server: ChildProcess | undefined;
const at = (path: string): string => join(cwd, path);
const read = (path: string): string => readFileSync(at(path), 'utf8');
const INIT =
  'init --folder server --backup backup --recovery-folder safe --allow-single-disk yes --jurisdiction DE --provider nobody --console-listen off ' +
  '--public-url https://keys.test:4566 --listen 127.0.0.1:0 --admin-listen 127.0.0.1:0';
const RESTORE = 'init --folder server --restore safe --from run --stolen --yes';

async function run(line: string, code = 0): Promise<string> {
  const {
    code: exited,
    stdout,
    stderr,
  } = await lockholm(line.split(' '), { cwd, env: { HOME: at('home') } });
  assert.equal(exited, code, `${line}\n${stdout}${stderr}`);
  return stdout;
}

/** Runs the command in the last line of `output`, which must continue the restore. */
const resume = (output: string, code: number): Promise<string> =>
  run(/\n {2}lockholm (init --restore .*)\n$/.exec(output)?.[1] ?? assert.fail(output), code);

/** Runs the rotation that `output` asks for. */
const rotate = (output: string): Promise<string> =>
  run(/lockholm (seal rotate --stolen .*)/.exec(output)?.[1] ?? assert.fail(output));

async function start(): Promise<void> {
  const config = at('server/lockholm.yaml');
  server = spawn(process.execPath, [lockholmMain, 'serve', '--config', config], {
    env: programEnvironment,
    stdio: ['ignore', 'ignore', 'pipe'],
  });
  let log = '';
  server.stderr?.on('data', (chunk) => {
    log += chunk;
  });
  await run(`admin wait --config ${config}`).catch((cause: unknown) => {
    throw new Error(`The server did not become ready. Its log:\n${log}`, { cause });
  });
}

async function stop(): Promise<void> {
  if (server?.kill()) await once(server, 'close');
}

/** Leaves the recovery folder, and the backup as `run`. */
function loseServer(): void {
  cpSync(at('backup'), at('run'), { recursive: true });
  for (const lost of ['server', 'backup', 'home']) rmSync(at(lost), { recursive: true });
}

/** Restores, starts the server when asked to, and returns the output of the stop before the rotation. */
async function restoreUntilRotation(flags = ''): Promise<string> {
  const stolenProfiles = read('safe/credentials');
  const first = await run(RESTORE + flags, 3);
  assert.match(first, /NOT FINISHED.*The server must run/s);
  await start();
  const second = await resume(first, 3);
  assert.equal(read('safe/credentials'), stolenProfiles, 'An access key was created under the stolen seal.');
  return second;
}

beforeEach(() => {
  cwd = realpathSync(mkdtempSync(join(tmpdir(), 'lockholm-stops-')));
});
afterEach(async () => {
  await stop();
  rmSync(cwd, { recursive: true, force: true });
});

test('a slot that the attacker has added to the seal stops the restore, and gets no new share', async () => {
  await run(INIT);
  await start();
  const holders = await Array.fromAsync(
    ['eve', 'mallory'],
    async (name) => `${name}=${await identityToRecipient(await generateIdentity())}`,
  );
  await run(`seal add quorum --threshold 2 ${holders.join(' ')}`);
  await stop();
  cpSync(at('server/seal/seal'), at('safe/seal'));
  loseServer();

  const stopped = await restoreUntilRotation();
  assert.match(stopped, /the key, PIN or shares of a slot.*Remove each slot/s);
  await run('seal remove quorum-1');
  assert.match(await resume(await rotate(stopped), 0), /passed a restore drill/);
  assert.equal(read('safe/seal'), read('server/seal/seal'));
  assert.doesNotMatch(read('safe/seal'), /mallory/);
});

test('with a key host, the restore stops for the permit, and lists the pre-shared key', async (t) => {
  const host = await startKeyHost();
  t.after(() => host.stop());
  mkdirSync(at('key-disk'));
  cpSync(host.keyFile, at('key-disk/key'));
  const machines = machinesFlag({ kind: 'key-host', address: host.address, key: at('key-disk/key') });
  await run(`${INIT} ${machines.join(' ')}`);
  loseServer();

  const stopped = await restoreUntilRotation();
  assert.match(stopped, /the key host must permit it/);
  await run(`seal rotate --permit --data ${host.data}`);
  assert.match(
    await resume(await rotate(stopped), 3),
    /passed a restore drill.*STILL STOLEN.*pre-shared key/s,
  );
});

test('with several nodes, the restore continues only after the stolen root key has left the seal', async (t) => {
  const [postgres, store] = await Promise.all([startPostgres(), startLockholmStore()]);
  t.after(() => Promise.all([postgres.destroy(), store.stop()]));
  const { cert, key } = (await openTestAuthority(cwd)).issue(['keys.test']);
  writeFileSync(at('tls.pem'), cert + key);
  writeFileSync(at('password'), POSTGRES_PASSWORD);
  const newPlaces = async () => {
    const bucket = store.newPrefix();
    const database = (await postgres.createDatabase()).replace(`:${POSTGRES_PASSWORD}`, '');
    return ` --store ${database} --objects ${bucket.url} ${bucketFlags('objects', bucket).join(' ')}`;
  };
  const files = '--tls-cert tls.pem --tls-key tls.pem --store-password-file password';
  await run(`${INIT} --store-size 100GiB ${files}${await newPlaces()}`);
  loseServer();
  const stolenSeal = read('safe/seal');
  const installSeal = () => cpSync(at('server/seal/next-seal'), at('server/seal/seal'));

  const stopped = await restoreUntilRotation(await newPlaces());
  assert.match(stopped, /every node must restart/);
  const rotated = await rotate(stopped);
  installSeal();
  await stop();
  await start();
  const restarted = await resume(rotated, 3);
  assert.match(restarted, /still contains the stolen root key/);
  installSeal();
  assert.match(await resume(restarted, 3), /passed a restore drill.*STILL STOLEN.*database/s);
  assert.equal(read('safe/seal'), read('server/seal/seal'));
  assert.equal(read('safe/seal.generation-1'), stolenSeal);
  await stop();
});
