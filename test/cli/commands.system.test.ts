import assert from 'node:assert/strict';
import { chmodSync, existsSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { DAY_MS } from '../../src/base/clock.ts';
import { lockholmVersion } from '../../src/base/files/version.ts';
import { requireNode } from '../../src/cli/program/program.ts';
import { unusedAuthorityPath } from '../../src/operator/tls/authority-files.ts';
import { schedule } from '../../src/platform/jobs/job-runner.ts';
import type { OperatorOutput } from '../../src/platform/service/operator/api.ts';
import { lockholm } from '../support/command-line.ts';
import { startOperator, type TestOperator } from '../support/operator.ts';

const folder = mkdtempSync(join(tmpdir(), 'lockholm-cli-'));
let operator: TestOperator;
before(async () => {
  operator = await startOperator({ jobs: { destroy: { destructive: true, run: async () => undefined } } });
});
after(async () => {
  await operator.stop();
  rmSync(folder, { recursive: true });
});

/** On the server of these tests. */
const run = (...args: readonly string[]) => lockholm(args, { env: { LOCKHOLM_DATA: operator.data } });
async function json<T>(...args: readonly string[]): Promise<T> {
  const { code, stdout, stderr } = await run(...args, '--json');
  assert.equal(code, 0, stderr);
  return JSON.parse(stdout) as T;
}
async function fails(code: number, message: RegExp, ...args: readonly string[]): Promise<void> {
  const outcome = await run(...args);
  assert.equal(outcome.code, code, outcome.stderr);
  assert.match(outcome.stderr, message);
  assert.doesNotMatch(outcome.stderr, /^ {4}at /m, 'no stack');
  assert.equal(outcome.stdout, '');
}
interface Made {
  readonly AccountId: string;
  readonly AccessKey: { readonly AccessKeyId: string; readonly SecretAccessKey?: string };
}

test('version prints the version', async () => {
  const { stdout } = await run('--version');
  assert.equal(stdout, `lockholm ${lockholmVersion()}, node ${process.versions.node}\n`);
  assert.deepEqual(await json('--version'), {
    lockholm: lockholmVersion(),
    node: process.versions.node,
  });
});

test('help works as a command and as a flag', async () => {
  const byWord = await run('help');
  const byFlag = await run('--help');
  assert.deepEqual([byWord.code, byWord.stdout], [0, byFlag.stdout]);
  assert.match((await run('help', 'status')).stdout, /^Usage: lockholm status.*\nExample:\n/s);
});

test('help exits with 0, and an invalid command line with 2', async () => {
  const help = await run('--help');
  assert.equal(help.code, 0);
  assert.ok((help.stdout.match(/^ {2}[a-z]/gm) ?? []).length <= 24);
  await fails(2, /--proxy and --proxy-file/, ...'key-store create a --proxy https://a.example'.split(' '));
  await fails(
    2,
    /cannot be used with/,
    ...'key-store create a --proxy https://a.example --device b'.split(' '),
  );
  await fails(2, /unknown option '--bogus'/, 'status', '--bogus');
  await fails(2, /unknown command 'statsu'[\s\S]*status/, 'statsu');
  await fails(2, /missing required argument/, 'account', 'create-access-key');
  await fails(2, /Usage: lockholm account/, 'account');
});

test('common mistakes get an error that says what to do', async () => {
  await fails(2, /no account shpo.*lockholm account list/, 'account', 'create-access-key', 'shpo');
  await fails(2, /no account 12\./, 'audit', 'tail', '--account', '12');
  await fails(2, /lockholm orders list/, 'orders', 'show', '1234');
  await fails(2, /such as kms:Decrypt/, 'policy', 'who-can', 'decrypt', 'payroll');
  await fails(2, /ask the operator/, 'admin', 'storage', 'erase', '--profile', 'acme');
  await fails(1, /^lockholm: none.json: no such file or directory$/m, 'custodians', 'run', 'none.json');
  await fails(1, /There is no profile acm\./, 'custody', 'report', '--profile', 'acm', '--data', '/nowhere');
});

test('an empty path, as from an unset variable, is refused instead of meaning the current folder', async () => {
  const empty = /is invalid.*It is empty: name a path, or \. for this folder/;
  await fails(2, empty, 'backup', 'create', '');
  await fails(2, empty, 'backup', 'verify', '');
  await fails(2, empty, 'backup', 'restore', '', '--data', folder);
  await fails(
    2,
    /is invalid.*Give s3:/,
    'backup',
    'restore',
    folder,
    '--data',
    join(folder, 'new'),
    '--objects',
    '',
  );
  await fails(2, empty, 'account', 'create', '--profile-file', '');
});

test('a missing receipt file is named in the error', async () => {
  const file = join(folder, 'none.receipt');
  await fails(2, /none\.receipt cannot be read \(ENOENT\)/, 'custody', 'receipt', 'add', file);
});

test('the help of serve lists each flag with its variable and default', async () => {
  const { stdout } = await lockholm(['serve', '--help-all'], { env: { COLUMNS: '200' } });
  const text = stdout.replace(/\s+/g, ' ');
  assert.match(text, /--listen <host:port> .*\(LOCKHOLM_LISTEN; default: 127\.0\.0\.1:4566\)/);
  assert.match(text, /--hsm-port <port> .*\(LOCKHOLM_HSM_PORT; default: 2223\)/);
  assert.match(text, /--seal <file> .*\(LOCKHOLM_SEAL; default: <data>\/seal\)/);
});

test('the short help of serve has the 13 usual settings, and says where the others are', async () => {
  const { stdout } = await run('serve', '--help');
  assert.equal(stdout.match(/\(LOCKHOLM_(?!CONFIG)/g)?.length, 13);
  assert.match(stdout, /--help-all +also list the other \d+ settings/);
});

test('an older Node is refused because its sandbox is incomplete', () => {
  assert.throws(() => requireNode('24.21.0'), /runs on Node 26 or newer, and this is 24\.21\.0/);
  assert.doesNotThrow(() => requireNode('26.0.0'));
  assert.doesNotThrow(() => requireNode('100.1.0'));
});

test('status prints text or JSON', async () => {
  const { stdout, code } = await run('status', '--details');
  assert.equal(code, 0);
  assert.match(stdout, /^endpoint +http:\/\/127\.0\.0\.1:4566$/m);
  assert.match(stdout, /^seal +open, a file .*beside the data/m);
  const brief = (await run('status')).stdout;
  assert.match(brief, /^status +OK: no problems\nproblems +none\nbackup /);
  assert.doesNotMatch(brief, /^(?:endpoint|seal|engines|checkpoint) /m);
  const status = await json<{ Endpoint: string; Sealed: boolean }>('status');
  assert.deepEqual([status.Endpoint, status.Sealed], ['http://127.0.0.1:4566', false]);
});

test('the data folder comes from a flag, a variable or the settings file', async () => {
  const config = join(folder, 'lockholm.yaml');
  writeFileSync(config, `data: ${operator.data}\n`);
  for (const [args, env] of [
    [['--data', operator.data], {}],
    [['--config', config], {}],
    [[], { LOCKHOLM_CONFIG: config }],
  ] as const) {
    const { stdout } = await lockholm(['status', '--json', ...args], { env });
    assert.equal(JSON.parse(stdout).Endpoint, 'http://127.0.0.1:4566');
  }
  writeFileSync(config, 'dtaa: x\n');
  const wrong = await lockholm(['status', '--config', config]);
  assert.equal(wrong.code, 2);
  assert.match(wrong.stderr, /lockholm\.yaml:1: "dtaa".*"data"/);
});

test('creating an account shows its access key once, in the format of AWS clients', async () => {
  // A real server writes this file with its own profile.
  writeFileSync(unusedAuthorityPath(operator.data), '');
  const { stdout, code } = await run('account', 'create', '--name', 'Treasury', '--id', '222233334444');
  assert.equal(code, 0);
  assert.match(
    stdout,
    /\[lockholm-222233334444\]\naws_access_key_id = AKIA\w{16}\naws_secret_access_key = \S{40}\n/,
  );
  assert.match(stdout, /\[profile lockholm-222233334444\]\nregion = us-east-1\nendpoint_url = http:\S+\n/);
  assert.match(stdout, /^ca_bundle = .*trust-nothing\.pem$/m);
  assert.match(stdout, /use profile lockholm-222233334444(?!-root)/);
  assert.match(stdout, /\[lockholm-222233334444-root\]\naws_access_key_id = AKIA/);
  const listed = await run('account', 'list');
  assert.match(listed.stdout, /^ACCOUNT +CREATED +NAME\n(?:.*\n)*222233334444 +\S+ +Treasury$/m);
  await fails(1, /Account 222233334444 exists/, 'account', 'create', '--id', '222233334444');
});

test('an access key can be written to a credentials file instead of the terminal', async () => {
  const file = join(folder, 'credentials');
  writeFileSync(file, '[other]\naws_access_key_id = A', { mode: 0o600 });
  const made = await json<Made & { Profile: string }>(
    'account',
    'create',
    '--profile-file',
    file,
    '--profile',
    'p1',
  );
  assert.equal(made.AccessKey.SecretAccessKey, undefined);
  assert.equal(made.Profile, 'p1');
  const text = readFileSync(file, 'utf8');
  assert.match(
    text,
    /^\[other\]\naws_access_key_id = A\n\n\[p1\]\naws_access_key_id = AKIA\w{16}\naws_secret_access_key = \S{40}\n\n\[p1-root\]\naws_access_key_id = AKIA\w{16}\naws_secret_access_key = \S{40}\n$/,
  );
  const shown = await run('account', 'create-access-key', made.AccountId, '--profile-file', file);
  assert.match(shown.stdout, new RegExp(`profile lockholm-${made.AccountId} in `));
  for (const [secret] of readFileSync(file, 'utf8').matchAll(/(?<=secret_access_key = )\S+/g)) {
    assert.ok(!shown.stdout.includes(secret));
  }
});

test('an unusable credentials file is refused before the key is created', async () => {
  const file = join(folder, 'refused');
  const before = (await json<{ Accounts: readonly object[] }>('account', 'list')).Accounts.length;
  const create = ['account', 'create', '--profile-file', file, '--profile', 'taken'];
  writeFileSync(file, '[ taken ]\n', { mode: 0o600 });
  await fails(1, /has a profile taken already/, ...create);
  writeFileSync(file, '[free]\n');
  chmodSync(file, 0o644);
  await fails(1, /can be read by other users: run chmod 600/, ...create);
  await fails(1, /cannot be used/, 'account', 'create', '--profile-file', folder, '--profile', 'x');
  await fails(
    1,
    /cannot be used: ENOENT.*Name another file/,
    'account',
    'create',
    '--profile-file',
    join(folder, 'no', 'file'),
  );
  await fails(2, /A profile name may have/, 'account', 'create', '--profile', 'a]b');
  assert.equal((await json<{ Accounts: readonly object[] }>('account', 'list')).Accounts.length, before);
});

test('a new credentials file is accessible only to its owner', async () => {
  const file = join(folder, 'new-credentials');
  assert.equal((await run('account', 'create', '--profile-file', file)).code, 0);
  assert.equal(statSync(file).mode & 0o777, 0o600);
});

test('an account can be given by its name, unless that is ambiguous or another account’s id', async () => {
  const create = (name: string) => json<Made>('account', 'create', '--name', name);
  const { AccountId, AccessKey } = await create('bakery');
  await create(AccountId);
  for (const given of ['bakery', AccountId]) {
    const { stdout } = await run('account', 'access-key', 'list', '--account', given);
    assert.ok(stdout.includes(AccessKey.AccessKeyId), given);
  }
  assert.ok((await run('account', 'create-access-key', 'bakery')).stdout.includes(AccountId));
  await create('bakery');
  await fails(2, /Several accounts are named bakery/, 'account', 'create-access-key', 'bakery');
});

test('access keys are listed, named, disabled and enabled', async () => {
  const { AccountId, AccessKey } = await json<Made>('account', 'create');
  const id = AccessKey.AccessKeyId;
  const keys = async () =>
    (await json<OperatorOutput<'ListAccessKeys'>>('account', 'access-key', 'list', '--account', AccountId))
      .AccessKeys;
  const listed = async () => (await keys()).find((each) => each.AccessKeyId === id);
  assert.partialDeepStrictEqual(await listed(), { AccountId, Status: 'Active' });
  assert.equal((await run('account', 'access-key', 'deactivate', id)).code, 0);
  assert.equal((await listed())?.Status, 'Inactive');
  await json('account', 'access-key', 'activate', id);
  assert.equal((await listed())?.Status, 'Active');
  await fails(
    1,
    /no access key AKIAAAAAAAAAAAAAAAAA/,
    'account',
    'access-key',
    'activate',
    'AKIAAAAAAAAAAAAAAAAA',
  );
  await json('account', 'create-access-key', AccountId, '--name', 'nightly backup');
  const names = (await keys()).map(({ Name }) => Name);
  for (const name of ['first', 'nightly backup']) assert.ok(names.includes(name), name);
  assert.equal((await run('account', 'access-key', 'rename', id, 'web shop')).code, 0);
  const { stdout } = await run('account', 'access-key', 'list', '--account', AccountId);
  assert.match(stdout, new RegExp(`^${id} +${AccountId} +Active .* web shop$`, 'm'));
});

test('acknowledging the clock requires confirmation that it is correct', async () => {
  const { clock, rows, runner } = operator;
  assert.deepEqual(await json('admin', 'clock', 'acknowledge'), { Clock: 'trusted' });
  await rows.commit(schedule({ id: 'k', kind: 'destroy', due: clock.time, payload: {} }));
  await runner.poll();
  clock.time += 2 * DAY_MS;
  await rows.commit(schedule({ id: 'k2', kind: 'destroy', due: clock.time, payload: {} }));
  await runner.poll();
  await runner.poll();
  assert.match(
    (await run('status', '--details')).stdout,
    /WAITING: destroy[\s\S]*lockholm admin clock acknowledge --yes/,
  );
  assert.match(
    (await lockholm(['status', '--details', '--data', operator.data])).stdout,
    /acknowledge --data \S+ --yes/,
  );
  await fails(
    2,
    /In doubt: [\s\S]*Waiting: destroy[\s\S]*repeat this command with --yes/,
    'admin',
    'clock',
    'acknowledge',
  );
  assert.deepEqual(await json('admin', 'clock', 'acknowledge', '--yes'), {
    Clock: new Date(clock.time).toISOString(),
  });
});

test('without a server, commands say how to start one', async () => {
  const idle = join(folder, 'idle data');
  const { code, stderr } = await lockholm(['status', '--details', '--data', idle]);
  assert.equal(code, 1);
  assert.match(stderr, /no data folder .*idle data/);
  assert.ok(!existsSync(idle));
  const none = await lockholm(['account', 'list', '--data', folder]);
  assert.match(none.stderr, /lockholm serve --data /);
  assert.equal(none.code, 1);
});

test('stack traces are printed only on request', async () => {
  const { stderr } = await lockholm(['status', '--details', '--data', folder], {
    env: { LOCKHOLM_DEBUG: '1' },
  });
  assert.match(stderr, /^ {4}at /m);
});
