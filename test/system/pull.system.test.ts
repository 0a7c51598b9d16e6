/**
 * packaging/lockholm-pull.sh against a hostile server, with the real rsync and rclone. The tests share one
 * server, and run in order. platforms/intrusion.platform.test.ts runs the unit, and the day after.
 */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { initRepository } from '../../src/backup/repository/folder.ts';
import { NO_PROXIES } from '../../src/base/net/proxy.ts';
import { loadProfile } from '../../src/cli/client/api-profile.ts';
import { BucketClient } from '../../src/platform/bucket/client.ts';
import { folderByHand } from '../backup/made-by-hand.ts';
import { filesIn, startSite } from '../backup/site.ts';
import { succeeded } from '../support/any-service.ts';
import { lockholm } from '../support/command-line.ts';
import { lockholmFunction, runShell } from '../support/documents.ts';
import { freeAddress } from '../support/free-address.ts';
import { fileNeedsOneServer } from '../support/one-server.ts';
import { requirePrograms } from '../support/programs.ts';

// Subjects: packaging/lockholm-pull.sh src/cli/commands/backup src/backup/repository/
await fileNeedsOneServer('copies the repository of one server');
await requirePrograms('bash', 'rsync', 'rclone');
const site = await startSite();
after(() => site[Symbol.asyncDispose]());
const { path } = site;
const SCRIPT = join(import.meta.dirname, '../../packaging/lockholm-pull.sh');
const LARGE = randomBytes(50_000).toString('hex');

/** A machine that pulls into a new folder. Its clock shows noon on the given day of January 2030. */
function newPuller(name: string, env: Readonly<Record<string, string>> = {}) {
  const FOLDER = path(name);
  fs.mkdirSync(FOLDER);
  const nameOf = (day: number) => `203001${String(day).padStart(2, '0')}T120000Z`;
  return {
    run: (day: number) => join(FOLDER, nameOf(day)),
    /** Returns the days of the runs, such as `01 02.damaged`. */
    days: () =>
      fs
        .globSync('*', { cwd: FOLDER })
        .map((run) => run.slice(6, 8) + run.slice(16))
        .sort()
        .join(' '),
    async pull(day: number, SOURCE: string, expectedCode = 0): Promise<string> {
      const { code, stdout, stderr } = await runShell(
        `${lockholmFunction}; date() { echo ${nameOf(day)}; }; export -f lockholm date; bash '${SCRIPT}'`,
        { cwd: FOLDER, env: { PATH: process.env.PATH ?? '', HOME: FOLDER, FOLDER, SOURCE, ...env } },
      );
      assert.equal(code, expectedCode, stdout + stderr);
      return stdout + stderr;
    },
  };
}

const pathsIn = (folder: string) =>
  fs.readdirSync(folder, { recursive: true, encoding: 'utf8' }).map((name) => join(folder, name));
const largeFileIn = (folder: string) =>
  pathsIn(join(folder, 'files')).find((file) => fs.statSync(file).size > LARGE.length) ?? assert.fail();

const damagedRunsIn = (printed: string) => printed.match(/(?<=^ {2})\S+Z$/gm);

/** Returns all that the server must not change: contents, modes and times. */
const stateOf = async (run: string) => ({
  contents: await filesIn(run),
  attributes: pathsIn(run).map((file) => [fs.lstatSync(file).mode, fs.lstatSync(file).mtimeMs]),
});

/** Returns a copy of the repository with a new point, which a test can spoil. */
async function newSource(name: string): Promise<string> {
  await site.saved();
  await runShell(`rsync --archive repo/ ${name} || true`, {
    cwd: path('.'),
    env: { PATH: process.env.PATH ?? '' },
  });
  return path(name);
}

const puller = newPuller('off-site', { DAYS: '2' });

test('each run is a whole repository, and shares unchanged files with the one before', async () => {
  succeeded(await site.s3('PUT', '/files/large', { body: LARGE }));
  for (const day of [1, 2]) {
    await site.saved();
    await puller.pull(day, path('repo'));
  }
  const [first, second] = [1, 2].map((day) => fs.statSync(largeFileIn(puller.run(day))).ino);
  assert.equal(first, second);
  assert.notEqual(first, fs.statSync(largeFileIn(path('repo'))).ino);
});

test('a restore from a run goes back in time, so the server never continues in the run', async () => {
  const { stdout } = await lockholm([
    'backup',
    'restore',
    puller.run(2),
    '--seal',
    path('seal'),
    '--data',
    path('back'),
    '--json',
  ]);
  const { Rollback, Losses } = JSON.parse(stdout);
  assert.deepEqual([Rollback, Losses], [true, []]);
});

test('rubbish of the same sizes and times changes no earlier run, and expires none', async () => {
  const before = await stateOf(puller.run(2));
  const source = await newSource('rubbish');
  for (const file of pathsIn(source)) {
    const found = fs.statSync(file);
    if (!found.isFile()) continue;
    fs.writeFileSync(file, randomBytes(found.size));
    fs.utimesSync(file, found.atime, found.mtime);
    fs.chmodSync(file, 0o4777);
  }
  await puller.pull(10, source, 1);
  assert.equal(puller.days(), '01 02 10.damaged');
  assert.deepEqual(await stateOf(puller.run(2)), before);
});

test('a server that shows an old state, or does not answer, makes no run and expires none', async () => {
  assert.match(await puller.pull(11, puller.run(1), 1), /no new point/);
  await puller.pull(12, path('nowhere'), 1);
  assert.equal(puller.days(), '01 02 10.damaged');
});

test('only regular files of the repository’s own folders arrive, and only their owner can read them', async () => {
  const source = await newSource('tricks');
  fs.symlinkSync(puller.run(2), join(source, 'files/link'));
  fs.symlinkSync('/etc/passwd', join(source, 'off-site'));
  fs.writeFileSync(join(source, 'manifest.json'), '');
  fs.writeFileSync(join(source, 'files/-rf \n\u001b[2J'), '', { mode: 0o6777 });
  await runShell('mkfifo files/pipe', { cwd: source, env: { PATH: process.env.PATH ?? '' } });
  assert.ok(!(await puller.pull(20, source)).includes('\u001b'));
  const modes = pathsIn(puller.run(20)).map((file) => fs.lstatSync(file).mode.toString(8));
  assert.deepEqual([...new Set(modes)].sort(), ['100600', '40700']);
});

test('days without a good run do not count, so a long outage expires no more than one day does', () => {
  assert.equal(puller.days(), '02 10.damaged 20');
});

test('damage on the pulling machine is reported for each run that shares it, and is not passed on', async () => {
  const file = largeFileIn(puller.run(20));
  const { size, atime, mtime } = fs.statSync(file);
  fs.writeFileSync(file, Buffer.alloc(size));
  fs.utimesSync(file, atime, mtime);
  await site.saved();
  const printed = await puller.pull(21, path('repo'), 3);
  assert.deepEqual(damagedRunsIn(printed), [puller.run(2), puller.run(20)]);
  assert.equal(puller.days(), '20 21');
});

test('damage that changes the size of a file is reported too, and only for the runs that share it', async () => {
  const other = newPuller('truncated');
  await other.pull(1, path('repo'));
  fs.cpSync(other.run(1), other.run(2), { recursive: true, preserveTimestamps: true });
  fs.truncateSync(largeFileIn(other.run(2)), 10);
  await site.saved();
  assert.deepEqual(damagedRunsIn(await other.pull(3, path('repo'), 3)), [other.run(2)]);
});

test('another repository that verifies cleanly is reported, and expires nothing', async (t) => {
  const forged = await folderByHand(t);
  fs.writeFileSync(join(forged.backup, 'repository.json'), '{"format":4,"id":"forged"}\n');
  await forged.point(1, { repository: 'forged' });
  assert.match(await puller.pull(22, forged.backup, 1), /another repository/);
  assert.equal(puller.days(), '20 21 22');
});

test('a repository whose format an upgrade has raised is still the same repository', async (t) => {
  const upgraded = newPuller('upgraded');
  const { backup, point } = await folderByHand(t);
  for (const [day, format] of [4, 5].entries()) {
    fs.writeFileSync(join(backup, 'repository.json'), `{"format":${format},"id":"repo"}\n`);
    fs.utimesSync(join(backup, 'repository.json'), day, day);
    await point(day + 1);
    await upgraded.pull(day + 1, backup);
  }
});

test('a bucket is pulled with rclone, and its encrypted files are verified and restored from the run', async () => {
  const { endpoint, credentialsFile } = site.server();
  const bucket = {
    url: 's3://files/backup',
    endpoint,
    proxies: NO_PROXIES,
    ca: null,
    credentials: credentialsFile,
  };
  const fromBucket = newPuller('from-bucket', {
    RCLONE_S3_PROVIDER: 'Other',
    RCLONE_S3_ENDPOINT: endpoint,
    RCLONE_S3_ENV_AUTH: 'true',
    AWS_SHARED_CREDENTIALS_FILE: credentialsFile,
  });
  await using owner = await startSite([], bucket);
  succeeded(await owner.s3('PUT', '/files/large', { body: LARGE }));
  await owner.saved();
  await fromBucket.pull(1, bucket.url);
  const run = fromBucket.run(1);
  const large = largeFileIn(run).slice(run.length + 1);
  // rclone and rsync skip a file whose size and second of modification are unchanged. Both copies get an old
  // time, so that the replacement is fetched even if it is written in the same second as the original.
  for (const folder of [run, path('from-bucket/.mirror')]) fs.utimesSync(join(folder, large), 1, 1);
  const before = await stateOf(run);

  await owner.saved();
  const client = new BucketClient(bucket);
  await client.put(large, randomBytes(fs.statSync(join(run, large)).size));
  await client.put(`files/../../${run.slice(-16)}/repository.json`, Buffer.from('rubbish'));
  client.close();
  await fromBucket.pull(2, bucket.url, 1);
  assert.deepEqual(await stateOf(run), before);

  const seal = ['--seal', owner.path('seal')];
  assert.match((await lockholm(['backup', 'verify', run, ...seal])).stdout, /oldest data.*is authentic/s);
  const restored = await lockholm(['backup', 'restore', run, '--data', owner.path('back'), ...seal]);
  assert.equal(restored.code, 0, restored.stderr);
});

const ACCOUNT = '000000000000';
const NEW_ROOT = `new-root-${ACCOUNT}`;
const operatorEnv = {
  PATH: process.env.PATH ?? '',
  HOME: path('.'),
  XDG_STATE_HOME: path('.'),
  AWS_CONFIG_FILE: path('operator-config'),
  AWS_SHARED_CREDENTIALS_FILE: path('operator-credentials'),
};

async function operator(line: string, expectedCode = 0): Promise<string> {
  const options = { cwd: path('.'), env: operatorEnv };
  const { code, stdout, stderr } = await runShell(`${lockholmFunction}\n${line}`, options);
  assert.equal(code, expectedCode, `${line}\n${stdout}${stderr}`);
  return stdout + stderr;
}

const commandsIn = (printed: string) =>
  [...printed.matchAll(/^ +(lockholm .*)/gm)].map(([, line = '']) => line);
const newRootKey = () => loadProfile({ data: path('.'), profile: NEW_ROOT }, operatorEnv);

test('after a restore from a run, the stolen root access key works after none of the printed steps', async () => {
  // The site's own calls are signed with the root access key from before the restore.
  const assertShutOut = async () => assert.equal((await site.s3('GET', '/files/large')).status, 403);
  await initRepository(path('new'), 'new');
  await site.use('back', 'new', { listen: await freeAddress() });
  const promoted = await operator('lockholm backup promote --data back');
  const [rotate] = commandsIn(promoted);
  assert.equal(rotate, `lockholm seal rotate --stolen --data ${path('back')}`);

  const steps = commandsIn(await operator(`${rotate} --yes`));
  const resume = steps.pop() ?? assert.fail();
  const again = commandsIn(await operator('lockholm backup promote --data back', 3));
  assert.deepEqual(
    again.filter((command) => !command.includes('declare --confirm')),
    [...steps, resume],
  );
  for (const step of steps) {
    assert.match(await operator(`${resume} --yes`, 1), /cannot be resumed/);
    await assertShutOut();
    await operator(step.includes('account secure') ? `${step} --yes` : step);
  }
  const { credentials } = await newRootKey();
  assert.notEqual((await site.call('lockholm:ResumeAccount', {}, { credentials })).status, 200);
  assert.deepEqual((await site.status()).SuspendedAccounts, [ACCOUNT]);
  await operator(`${resume} --yes`);
  await assertShutOut();
  assert.ok((await site.s3('GET', '/files/large', { credentials })).text === LARGE);
});

test('a compromise names the active accounts, and --up-to-date does not resume them after a restore', async () => {
  const { credentials } = await newRootKey();
  const rotated = await operator('lockholm seal rotate --stolen --yes --data back', 3);
  assert.match(rotated, new RegExp(`${ACCOUNT} is ACTIVE.*lockholm account secure`, 's'));

  await site.server().stop();
  await site.restore('newest', undefined, 'new');
  await site.use('newest', 'new');
  const promoted = await operator('lockholm backup promote --up-to-date --data newest', 3);
  assert.match(promoted, /lockholm account secure/);
  assert.equal((await site.s3('GET', '/files/large', { credentials })).status, 403);
  assert.deepEqual(Object.keys(await site.operator<object>('DescribeRecovery')), ['Restore']);
});
