/**
 * `lockholm init --restore --stolen`, for an operator who runs only the last line that each command prints.
 * The restore is killed at each step, and the attacker tries the stolen access keys throughout. The backup is
 * older than the last rotation of the seal. init-restore.system.test.ts has the steps with custodians.
 */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { hash } from 'node:crypto';
import { once } from 'node:events';
import {
  appendFileSync,
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  realpathSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { Agent } from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import {
  CreateBucketCommand,
  GetObjectCommand,
  PutObjectCommand,
  S3Client,
  S3ServiceException,
} from '@aws-sdk/client-s3';
import { callOperator, callOperatorIfRunning } from '../../src/cli/client/operator-client.ts';
import { createSealFile } from '../../src/keys/seal/file/file.ts';
import { type AwsCredentials, credentialsIn, parseSection } from '../../src/platform/bucket/aws-files.ts';
import { lockholm } from '../support/command-line.ts';
import { lockholmFunction, runShell } from '../support/documents.ts';
import { lockholmMain, programEnvironment } from '../support/environment.ts';
import { reservePorts } from '../support/free-address.ts';
import { waitFor } from '../support/polling.ts';
import { rounds } from '../support/random.ts';

// Subjects: src/cli/commands/init src/cli/commands/account src/backup/restore/
// Subjects: src/seal-rotation/

const cwd = realpathSync(mkdtempSync(join(tmpdir(), 'lockholm-stolen-')));
const at = (path: string): string => join(cwd, path);
const read = (path: string): string => readFileSync(at(path), 'utf8');
const url = `https://127.0.0.1:${await reservePorts()}`;
const env = { ...programEnvironment, HOME: at('home') };
const data = at('server/data');
const COMPANY = '111122223333';
const TENANT = '444455556666';
const RESTORE = 'init --folder server --restore safe --from run --stolen';
/**
 * The first word of each line that announces a step. The review, whose last line begins with "The", is first.
 */
const STEPS = 'The settings seal data backup service start promote rotate recovery profiles drill'.split(' ');
const PAPER = { Bucket: 'papers', Key: 'plan' };
let stolenKeys: readonly AwsCredentials[] = [];
let hashOfRun = '';

async function run(line: string, code = 0): Promise<string> {
  const { code: exited, stdout, stderr } = await lockholm(line.split(' '), { cwd, env });
  assert.equal(exited, code, `${line}\n${stdout}${stderr}`);
  return stdout + stderr;
}

/**
 * Runs a line in a shell. The output goes to a file, because a server in the background would keep a pipe
 * open.
 */
async function shell(line: string): Promise<string> {
  const { code } = await runShell(`${lockholmFunction}\nexec > output 2>> errors\n${line}`, { cwd, env });
  assert.equal(code, 0, `${line}\n${read('output')}${read('errors')}`);
  return read('output');
}

const start = () =>
  shell(
    'lockholm serve --config server/lockholm.yaml > log & lockholm admin wait --config server/lockholm.yaml',
  );

async function stop(): Promise<void> {
  const status = await callOperatorIfRunning(data, 'GetStatus', {});
  if (status === undefined) return;
  process.kill(status.ProcessId);
  const isAlive = () => /\) [^Z]/.test(readFileSync(`/proc/${status.ProcessId}/stat`, 'utf8'));
  await waitFor('the process to end', async () => !(await Promise.try(isAlive).catch(() => false)));
}

const keyOf = (profile: string): AwsCredentials =>
  credentialsIn(parseSection(read('safe/credentials'), profile)) ?? assert.fail(`no profile ${profile}`);

/** Without `ca`, the client accepts any certificate, as the attacker's does. */
const s3 = ({ accessKeyId, secretAccessKey }: AwsCredentials, endpoint: string, ca?: string) =>
  new S3Client({
    endpoint,
    region: 'us-east-1',
    credentials: { accessKeyId, secretAccessKey },
    forcePathStyle: true,
    maxAttempts: 1,
    requestHandler: { httpsAgent: new Agent(ca === undefined ? { rejectUnauthorized: false } : { ca }) },
  });

const readPaper = async (client: S3Client) =>
  (await client.send(new GetObjectCommand(PAPER))).Body?.transformToString();

/** Tries each stolen key wherever the server listens. Returns whether the server has refused all of them. */
async function attack(): Promise<boolean> {
  const status = await callOperator(data, 'GetStatus', {}).catch(() => undefined);
  if (!status?.Endpoint) return false;
  assert.ok(status.Theft, 'The server listens, but has no record of the theft.');
  let isRefused = true;
  for (const key of stolenKeys) {
    const outcome: unknown = await readPaper(s3(key, status.Endpoint)).catch((error: unknown) => error);
    assert.ok(outcome instanceof Error, 'A stolen access key has read the object.');
    isRefused &&= outcome instanceof S3ServiceException && outcome.$metadata.httpStatusCode === 403;
  }
  return isRefused;
}

async function underAttack<T>(work: Promise<T>): Promise<T> {
  const ended = work.then(
    () => true,
    () => true,
  );
  while (!(await Promise.race([ended, delay(300, false)]))) await attack();
  return work;
}

/**
 * Kills the restore and its servers `ms` after it has announced `step`, or a later step if that one is done.
 */
async function killAt(step: string, ms: number): Promise<void> {
  const child = spawn(process.execPath, [lockholmMain, ...RESTORE.split(' '), '--yes'], {
    cwd,
    env,
    detached: true,
  });
  const closed = once(child, 'close');
  const reached = Promise.withResolvers<void>();
  const awaited = STEPS.slice(STEPS.indexOf(step)).map((each) =>
    each === 'The' ? '\nThe file' : `\n  ${each} `,
  );
  let output = '';
  for (const stream of [child.stdout, child.stderr])
    stream.setEncoding('utf8').on('data', (chunk) => {
      output += chunk;
      if (awaited.some((line) => output.includes(line))) reached.resolve();
    });
  await Promise.race([reached.promise.then(() => delay(ms)), closed]);
  assert.equal(child.exitCode, null, output);
  process.kill(-(child.pid ?? assert.fail()), 'SIGKILL');
  await closed;
}

const filesIn = (folder: string): readonly string[] =>
  readdirSync(at(folder), { recursive: true, encoding: 'utf8' })
    .map((name) => join(folder, name))
    .filter((path) => statSync(at(path)).isFile())
    .toSorted();
const hashOf = (folder: string): string =>
  hash(
    'sha256',
    filesIn(folder)
      .map((path) => `${path} ${hash('sha256', readFileSync(at(path)))}`)
      .join(),
  );
const sealsIn = (folder: string) =>
  filesIn(folder)
    .filter((path) => path.startsWith(`${folder}/seal`))
    .map(read);
const lastLine = (output: string): string => output.trim().split('\n').at(-1)?.trim() ?? '';

/** Leaves an empty machine, and the recovery folder as the attacker has left it. */
async function replaceMachine(): Promise<void> {
  await stop();
  for (const lost of ['server', 'backup', 'home', 'safe']) rmSync(at(lost), { recursive: true, force: true });
  cpSync(at('found'), at('safe'), { recursive: true });
}

/** Repeats an interrupted restore in ways that must not continue it. */
async function tryWrongRepetitions(): Promise<void> {
  assert.match(await run('init --folder server --restore safe', 2), /--stolen is not finished/);
  assert.match(await run(`${RESTORE} --at 2020-01-01T00:00:00Z`, 2), /another backup or time/);
  assert.match(await run(RESTORE.replace('safe', 'found'), 2), /attacker could have changed it/);
  const newest = `run/points/${readdirSync(at('run/points')).toSorted().at(-1)}`;
  for (const [path, message] of [
    [newest, /another backup or time/],
    ['server/seal/seal', /Mount its disk/],
  ] as const) {
    renameSync(at(path), at('away'));
    assert.match(await run(RESTORE, 2), message);
    renameSync(at('away'), at(path));
  }
}

before(async () => {
  await run(
    `init --folder server --backup backup --recovery-folder safe --allow-single-disk yes --jurisdiction DE --provider nobody --public-url ${url} ` +
      `--admin-listen 127.0.0.1:0 --console-listen off --account ${COMPANY}`,
  );
  await start();
  await callOperator(data, 'CreateAccount', { AccountId: TENANT, Name: 'tenant' });
  stolenKeys = ['company', 'company-administrator'].map(keyOf);
  const owner = s3(keyOf('company'), url);
  await owner.send(new CreateBucketCommand({ Bucket: PAPER.Bucket }));
  await owner.send(new PutObjectCommand({ ...PAPER, Body: 'attack at dawn' }));
  for (const key of stolenKeys) assert.equal(await readPaper(s3(key, url)), 'attack at dawn');
  await stop();
  cpSync(at('backup'), at('run'), { recursive: true });
  writeFileSync(at('run/off-site'), '');
  hashOfRun = hashOf('run');

  // The backup has neither this rotation nor its record of the theft.
  await start();
  await run('seal rotate --stolen --yes', 3);
  await shell('mv safe/seal.generation-1 safe/seal.~1~');
  // This seal has the generation and the usual name of the one that the backup needs, but another root key.
  createSealFile(at('safe/seal.generation-1'));
  appendFileSync(at('safe/credentials'), `\n[company-root]\ncredential_process = touch ${at('ran')}\n`);
  cpSync(at('safe'), at('found'), { recursive: true });
  await replaceMachine();
});
after(async () => {
  await stop();
  rmSync(cwd, { recursive: true, force: true });
});

test('the review comes before anything is run, and bad input changes nothing', async () => {
  for (const name of ['altered', 'linked', 'unsealed']) cpSync(at('safe'), at(name), { recursive: true });
  appendFileSync(at('altered/lockholm.yaml'), `seal-command: touch ${at('ran')}\n`);
  symlinkSync('/etc/hostname', at('linked/seal.old'));
  rmSync(at('unsealed/seal.~1~'));
  mkdirSync(at('used/points'), { recursive: true });
  const files = readdirSync(cwd, { recursive: true });
  for (const [flags, code, message] of [
    ['altered --from run', 2, /restore runs:\n {2}seal-command: touch .*--yes/s],
    ['altered --from run --dry-run', 0, /seal-command: touch .*seal\.~1~ \(generation 1\)/s],
    ['safe --yes', 2, /--stolen needs --restore .* --from/],
    ['linked --from run --yes', 2, /seal\.old is a link/],
    ['unsealed --from run --yes', 1, /No seal .* needs generation 1/],
    ['safe --from run --backup used --yes', 2, /needs a new repository/],
    ['safe --from run --backup run/new --yes', 2, /run must not change/],
    ['safe --from . --yes', 2, /would write to \S+safe,/],
    ['safe --from run --seal found/seal --yes', 2, /is never overwritten/],
  ] as const) {
    assert.match(await run(`init --folder server --stolen --restore ${flags}`, code), message);
    assert.deepEqual(readdirSync(cwd, { recursive: true }), files);
  }
});

for (let round = 0; round < rounds(1); round++)
  test(`a restore that is killed at each step completes, and no stolen key works (round ${round})`, async () => {
    await replaceMachine();
    for (const step of STEPS) {
      // The rotation is killed later, when the server may be in the middle of it.
      const isSlow = ['start', 'rotate', 'drill'].includes(step);
      await underAttack(killAt(step, isSlow ? 250 + ((round * 170) % 500) : round % 8));
      for (const seal of sealsIn('found'))
        assert.ok(sealsIn('safe').includes(seal), `A seal is lost at ${step}.`);
      if (step !== 'start') continue;
      // A reboot starts the service, and an impatient operator tries to resume the account.
      await start();
      assert.ok(await attack());
      assert.match(await run('backup promote', 3), /stolen seal is still in use.*--stolen --folder \S+\n$/s);
      assert.match(await run(`account resume ${COMPANY} --yes`, 1), /a compromise is recorded/);
      await stop();
      await tryWrongRepetitions();
    }
    const printed = await underAttack(run(`${RESTORE} --yes`));
    assert.match(printed, /passed a restore drill/);
    assert.equal(hashOf('run'), hashOfRun);
    assert.equal(read('safe/seal'), read('server/seal/seal'));
    assert.deepEqual(
      sealsIn('server/seal').filter((text) => text !== `${data}\n`),
      [read('safe/seal')],
    );
    for (const seal of sealsIn('found')) assert.ok(sealsIn('safe').includes(seal));
    assert.doesNotMatch(read('safe/credentials'), /credential_process/);

    // Without systemd, the first of these lines also starts the server.
    const followed: string[] = [];
    for (let line = lastLine(printed); !line.includes('custody report'); ) {
      followed.push(/lockholm (account \w+)/.exec(line)?.[1] ?? assert.fail(line));
      line = lastLine(await underAttack(shell(`${line.replace(' & ', ' > log & ')} --yes`)));
      assert.ok(await attack());
    }
    assert.deepEqual(followed, ['account secure', 'account resume']);
    for (const profile of ['company', 'company-administrator'])
      assert.equal(await readPaper(s3(keyOf(profile), url, read('safe/ca.pem'))), 'attack at dawn');
    await assert.rejects(readPaper(s3(keyOf('company'), url, read('found/ca.pem'))), /certificate/);
    assert.equal(existsSync(at('ran')), false);
  });

test('the seal was rotated once, the CA is not listed as stolen, and the tenant stays suspended', async () => {
  const { SealState, Backup, Theft } = await callOperator(data, 'GetStatus', {});
  assert.ok(Date.parse(read('safe/theft-reported').trim()) <= Date.parse(Theft?.Reported ?? ''));
  assert.equal(SealState.Generation, 2);
  assert.doesNotMatch(await run('custody report'), /- certificate authority/);
  assert.ok(Backup.SuspendedAccounts.includes(TENANT));
  assert.match(await run(`${RESTORE} --yes`, 2), /has data/);
});

test('an ordinary restore of the earlier backup sees the theft in the recovery folder', async () => {
  await stop();
  const refusal = await run(
    'init --folder plain-server --restore safe --from run --data plain --seal plain-seal --backup plain-backup',
    1,
  );
  assert.match(lastLine(refusal), /--stolen$/);
  assert.doesNotMatch(refusal, /--seal/);
  const printed = await run('backup restore run --data plain --seal safe/seal.~1~');
  assert.match(printed, /before a reported theft/);
  assert.doesNotMatch(printed, /To replace the old server/);
});

test('a stolen secret that the restore cannot replace is listed, and the exit code is 3', async () => {
  await replaceMachine();
  appendFileSync(at('safe/lockholm.yaml'), 'https-proxy: http://lockholm:hunter2@127.0.0.1:9\n');
  const printed = await run(`${RESTORE} --yes`, 3);
  assert.match(printed, /passed a restore drill.*STILL STOLEN.*https-proxy/s);
  assert.doesNotMatch(printed, /hunter2/);
});
