/** `lockholm hsm` over the life of a cluster: activation, unlocking, users, members, zeroization. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { existsSync, readFileSync, statSync } from 'node:fs';
import { after, before, test } from 'node:test';
import { newKey, spkiOfKey } from '../../src/keys/hsm/certificates.ts';
import { identityFingerprint } from '../../src/keys/hsm/protocol/chain.ts';
import { keyUsages } from '../../src/keys/hsm/protocol/values.ts';
import { formatCode } from '../../src/keys/hsm/unlock/code.ts';
import { makeCustomerCa } from '../support/customer-ca.ts';
import { ADMIN, TestCluster } from '../support/hsm-cluster.ts';
import { HsmCommands } from '../support/hsm-command.ts';
import type { HostedHsm } from '../support/hsm-host.ts';

const cluster = new TestCluster();
let hsm: HostedHsm;
let commands: HsmCommands;
before(async () => {
  hsm = await cluster.first();
  commands = new HsmCommands(cluster, hsm);
});
after(() => cluster.remove());

interface Info {
  readonly hsms: readonly { 'hsm-id': string; state: string; proven: boolean; identity: string }[];
}
const code = (): string => readFileSync(commands.path('code.txt'), 'utf8').trim();

test('an HSM without a certificate is shown but not trusted', async () => {
  const { hsms } = await commands.json<Info>('info');
  const { identity } = await hsm.describe();
  assert.deepEqual(
    hsms.map((each) => [each['hsm-id'], each.state, each.proven, each.identity]),
    [[hsm.plan.hsmId, 'uninitialized', false, identityFingerprint(identity)]],
  );
  const shown = await commands.run(['info']);
  assert.match(shown.stdout, /proven +NO: these details could be forged/);
  await commands.fails(1, /Nothing was sent to it/, 'cluster', 'activate', '--password-file', 'admin.txt');
});

test('a command reports missing input', async () => {
  await commands.fails(2, /empty/, 'cluster', 'activate', '--password-file', commands.write('empty.txt', ''));
  await commands.failsInJson(2, /--password-file FILE \(- for standard input\)/, 'cluster', 'activate');
  await commands.fails(
    2,
    /cannot be read.*nowhere \(ENOENT\)/,
    'cluster',
    'activate',
    '--password-file',
    'nowhere',
  );
  const noHsm = await commands.run(['info'], { env: { LOCKHOLM_HSM: '' } });
  assert.equal(noHsm.code, 2);
  const badHsm = await commands.run(['info', '--hsm', 'here:there']);
  assert.deepEqual([badHsm.code, /takes a host and a port/.test(badHsm.stderr)], [2, true]);
  const down = await commands.run(['info', '--hsm', '127.0.0.1:1', '--json']);
  assert.equal(down.code, 1);
  assert.match(down.stdout, /ECONNREFUSED/);
  const elsewhere = await commands.run(['cluster', 'activate', '--password-file', 'admin.txt'], {
    env: { LOCKHOLM_HSM: '127.0.0.1:1' },
  });
  assert.match(elsewhere.stderr, /only on the HSM’s own machine/);
  await commands.fails(2, /customerCA\.crt in the guide/, 'info', '--trust-anchor', 'nowhere');
});

test('auto-unlock activation must be requested explicitly, and the mode is shown', async () => {
  const other = new TestCluster('cluster-automatic00');
  try {
    const automatic = await other.first({ mode: 'automatic' });
    await other.initialize(automatic);
    const commands = new HsmCommands(other, automatic);
    const given = ['cluster', 'activate', '--password-file', 'admin.txt', '--unlock-code-file', 'code.txt'];
    await commands.fails(1, /automatic unlock.*Nothing was activated.*--automatic-unlock/, ...given);
    assert.equal((await automatic.describe()).activated, false);
    assert.ok(!existsSync(commands.path('code.txt')), 'no empty file is left');
    const done = await commands.run([...given, '--automatic-unlock']);
    assert.equal(done.code, 0, done.stderr);
    assert.match(
      done.stdout,
      /It uses automatic unlock\. .*anyone who has the seal of their machine can decrypt/,
    );
  } finally {
    await other.remove();
  }
});

test('activation writes the unlock code to a new file, and only once', async () => {
  await cluster.initialize(hsm);
  await commands.fails(
    1,
    /password must have 7 to 32/,
    'cluster',
    'activate',
    '--password-file',
    commands.write('weak.txt', 'short'),
  );
  const given = ['cluster', 'activate', '--password-file', 'admin.txt', '--unlock-code-file', 'code.txt'];
  const taken = commands.write('taken.txt', 'mine');
  await commands.fails(2, /already exists/, ...given.slice(0, -1), taken);
  assert.equal(readFileSync(taken, 'utf8'), 'mine');
  const done = await commands.run(given);
  assert.equal(done.code, 0, done.stderr);
  assert.match(
    done.stdout,
    /The cluster is active[\s\S]*It uses manual unlock[\s\S]*Keep it[\s\S]*cannot be recovered/,
  );
  assert.match(code(), /^(?:[0-9A-HJKMNP-TV-Z]{4}-){6}[0-9A-HJKMNP-TV-Z]{4}$/);
  assert.equal(statSync(commands.path('code.txt')).mode & 0o777, 0o600);
  assert.doesNotMatch(done.stdout + done.stderr, new RegExp(code()));
  await commands.fails(
    1,
    /is active/,
    'cluster',
    'activate',
    '--password-file',
    'admin.txt',
    '--unlock-code-file',
    'second.txt',
  );
  assert.ok(!existsSync(commands.path('second.txt')), 'no empty file is left');
});

test('users are made, listed, given passwords and deleted', async () => {
  const made = await commands.run(
    ['user', 'create', '--username', 'alice', '--role', 'crypto-user', '--user', 'admin', '--json'].concat([
      '--password-file',
      '-',
      '--new-password-file',
      '-',
    ]),
    { input: 'admin-password\nalice-password\n' },
  );
  assert.deepEqual(JSON.parse(made.stdout), {
    error_code: 0,
    data: { username: 'alice', role: 'crypto-user' },
  });
  const byEnvironment = await commands.run(['user', 'create', '--username', 'bob', '--role', 'admin'], {
    env: {
      LOCKHOLM_HSM_USER: 'admin',
      LOCKHOLM_HSM_PASSWORD: 'admin-password',
      LOCKHOLM_HSM_NEW_PASSWORD: 'bob-password',
    },
  });
  assert.equal(byEnvironment.code, 0, byEnvironment.stderr);
  const { users } = await commands.aliceJson<{ users: readonly Record<string, unknown>[] }>('user', 'list');
  assert.deepEqual(
    users.map(({ username, role, locked }) => [username, role, locked]),
    [
      ['admin', 'admin', 'false'],
      ['alice', 'crypto-user', 'false'],
      ['bob', 'admin', 'false'],
      ['app_user', 'internal(APPLIANCE_USER)', 'false'],
    ],
  );
  assert.match(await commands.admin('user', 'list'), /alice +crypto-user +0/);
  const alice = ['--user', 'alice', '--password-file', 'alice.txt'];
  await commands.fails(
    1,
    /for administrators only.*Switch users/,
    'user',
    'delete',
    '--username',
    'bob',
    ...alice,
  );
  await commands.admin('user', 'delete', '--username', 'bob');
  commands.write('alice.txt', 'alice-password-2');
  await commands.admin('user', 'change-password', '--username', 'alice', '--new-password-file', 'alice.txt');
  await commands.alice('key', 'list');
  const owner = commands.write('own.txt', 'alice-password-3');
  await commands.alice('user', 'change-password', '--new-password-file', owner);
  commands.write('alice.txt', 'alice-password-3');
  await commands.alice('key', 'list');
});

test('wrong passwords delay logins from their address, except with the unlock code', async () => {
  commands.write('wrong.txt', 'wrong-password');
  const wrong = ['key', 'list', '--user', 'alice', '--password-file', 'wrong.txt'];
  for (let i = 0; i < 7; i++)
    await commands.fails(1, /The password is wrong, or there is no user alice/, ...wrong);
  // The error names an environment variable only if the password came from it.
  const env = { LOCKHOLM_HSM_PASSWORD: 'wrong-password' };
  const fromVariable = await commands.run(['key', 'list', '--user', 'alice'], { env });
  assert.match(fromVariable.stderr, /came from the environment variable LOCKHOLM_HSM_PASSWORD/);
  const fromPin = await commands.run(['key', 'list'], { env: { CLOUDHSM_PIN: 'alice:wrong-password' } });
  assert.match(fromPin.stdout + fromPin.stderr, /came from the environment variable CLOUDHSM_PIN/);
  const fromFile = await commands.run(wrong, { env });
  assert.match(fromFile.stderr, /there is no user alice\.$/m);
  assert.deepEqual([fromVariable.code, fromPin.code, fromFile.code], [1, 1, 1]);
  const other = commands.write('other-code.txt', formatCode(randomBytes(16)));
  const right = ['user', 'list', '--user', 'admin', '--password-file', 'admin.txt'];
  await commands.fails(1, /try again in \d+ s.*--with-unlock-code/, ...right);
  await commands.fails(1, /not the unlock code of the HSM/, ...right, '--with-unlock-code', other);
  const listed = await commands.run([...right, '--with-unlock-code', 'code.txt']);
  assert.match(listed.stdout, /alice +crypto-user +10 /);
  // The HSM forgets who gave wrong passwords.
  await hsm.kill();
  await hsm.start();
  await commands.run(['unlock', '--unlock-code-file', 'code.txt']);
});

test('a password is never printed', async () => {
  const { stdout, stderr } = await commands.run(
    ['key', 'list', '--user', 'nobody', '--password-file', 'alice.txt'],
    {
      env: { LOCKHOLM_DEBUG: '1' },
    },
  );
  assert.match(stderr, /there is no user nobody/);
  assert.doesNotMatch(stdout + stderr, /alice-password/);
});

test('a stopped HSM waits for the unlock code', async () => {
  await hsm.kill();
  await hsm.start();
  const { hsms } = await commands.json<Info>('info');
  assert.deepEqual([hsms[0]?.state, hsms[0]?.proven], ['locked', true]);
  const login = ['--user', 'alice', '--password-file', 'alice.txt'];
  await commands.fails(
    1,
    /is locked\. Give it the unlock code: lockholm hsm unlock/,
    'key',
    'list',
    ...login,
  );
  const wrong = commands.write(
    'wrong-code.txt',
    `${code().slice(0, -1)}${code().endsWith('0') ? '8' : '0'}\n`,
  );
  await commands.fails(1, /not an unlock code: a character is wrong/, 'unlock', '--unlock-code-file', wrong);
  const opened = await commands.run(['unlock', '--unlock-code-file', '-'], { input: `${code()}\n` });
  assert.deepEqual([opened.code, opened.stdout.includes(hsm.plan.hsmId)], [0, true]);
  const again = await commands.json('unlock', '--unlock-code-file', 'code.txt');
  assert.deepEqual(again, { hsms: [{ 'hsm-id': hsm.plan.hsmId, 'was-locked': false }] });
  await commands.alice('key', 'list');
});

test('the unlock code is replaced, and the mode is changed', async () => {
  await commands.admin('unlock-code', 'replace', '--unlock-code-file', 'next.txt');
  assert.notEqual(readFileSync(commands.path('next.txt'), 'utf8').trim(), code());
  await commands.admin('mode', 'automatic');
  await hsm.kill();
  await hsm.start();
  assert.match(await commands.admin('mode', 'manual'), /encrypted until it receives the unlock code/);
  await commands.admin('tamper-answer', 'halt');
  const { code: exit, stderr } = await commands.run(['mode', 'asleep']);
  assert.deepEqual([exit, /manual or automatic/.test(stderr)], [2, true]);
});

test("commands connect only to HSMs certified by the customer's CA", async () => {
  const other = makeCustomerCa();
  const anchor = commands.write('other.crt', other.certificate);
  const login = ['--user', 'alice', '--password-file', 'alice.txt', '--trust-anchor', anchor];
  await commands.fails(
    1,
    /the trust anchor did not sign the cluster's certificate\. Nothing was sent/,
    'key',
    'list',
    ...login,
  );
  const cluster = ['--cluster-id', 'cluster-other000000'];
  await commands.fails(
    1,
    /belongs to cluster cluster-abcdefghijk/,
    'key',
    'list',
    ...login.slice(0, -2),
    ...cluster,
  );
});

test('a change that a member has not confirmed is stored, names the member, and exits with 3', async () => {
  const password = commands.write('dora.txt', 'd'.repeat(32));
  const asAdmin = ['--user', 'admin', '--password-file', 'admin.txt'];
  const asDora = ['--user', 'dora', '--password-file', password];
  const create = (name: string) => [
    'user',
    'create',
    '--username',
    name,
    '--role',
    'crypto-user',
    '--new-password-file',
    password,
  ];
  const admin = await cluster.login(hsm, ADMIN);
  await commands.admin(...create('dora'));
  const dora = await cluster.login(hsm, { user: 'dora', password: 'd'.repeat(32) });
  await dora.call('generateKey', { label: 'doomed', usage: keyUsages.indexOf('data'), extractable: false });
  const hsmId = 'hsm-absent234567';
  await admin.call('approveMember', { hsmId, identity: spkiOfKey(newKey()) });

  const key = ['--filter', 'attr.label=doomed', ...asDora];
  for (const args of [
    [...create('erin'), ...asAdmin],
    ['user', 'change-password', '--username', 'erin', '--new-password-file', password, ...asAdmin],
    ['key', 'share', '--username', 'erin', ...key],
    ['key', 'unshare', '--username', 'erin', ...key],
    ['key', 'delete', ...key],
    ['user', 'delete', '--username', 'erin', ...asAdmin],
  ]) {
    const { code, stdout, stderr } = await commands.run(args);
    assert.equal(code, 3, stdout + stderr);
    assert.match(stdout, new RegExp(`Not confirmed by: ${hsmId}`));
    assert.doesNotMatch(stdout, /on all HSMs|is erased\./);
  }
  const { code, stdout } = await commands.run(['user', 'delete', '--username', 'dora', ...asAdmin, '--json']);
  assert.equal(code, 3);
  assert.deepEqual(JSON.parse(stdout), { error_code: 3, data: { username: 'dora', 'not-reached': [hsmId] } });
  await hsm.asked.call('removeMember', { hsmId });
  assert.doesNotMatch(await commands.admin('user', 'list'), /dora|erin/);
});

test('a joining HSM is approved only by its identity', async () => {
  const joining = cluster.hsm('hsm-second234567', { bootstrap: 'join' });
  await joining.start();
  const { identity } = await joining.describe();
  const fingerprint = identityFingerprint(identity);
  const address = `127.0.0.1:${joining.address.port}`;
  const approve = ['member', 'approve', joining.plan.hsmId, '--joining', address];
  const login = ['--user', 'admin', '--password-file', 'admin.txt'];
  // An identity that the command offered would be copied, and not compared.
  const withoutIdentity = (text: string) => new RegExp(`^(?!.*${fingerprint}).*${text}`, 's');
  await commands.fails(2, withoutIdentity('add it after --identity'), ...approve, ...login);
  await commands.fails(
    1,
    withoutIdentity('another identity'),
    ...approve,
    ...login,
    '--identity',
    '0'.repeat(64),
  );
  await commands.fails(1, /not hsm-x: nothing/, 'member', 'approve', 'hsm-x', ...approve.slice(3), ...login);
  await commands.admin(...approve, '--identity', fingerprint);
  await cluster.pair(hsm, joining);
  await cluster.reaches(joining, 'active');
  await cluster.live(hsm, joining.plan.hsmId);
  const { members } = await commands.adminJson<{ members: readonly Record<string, unknown>[] }>(
    'member',
    'list',
  );
  assert.deepEqual(members.map((each) => [each['hsm-id'], each.online]).sort(), [
    [hsm.plan.hsmId, true],
    [joining.plan.hsmId, true],
  ]);
  const joined = identityFingerprint((await joining.describe()).identity);
  assert.match(
    await commands.admin('member', 'list'),
    new RegExp(`${joining.plan.hsmId} +yes +admin .*${joined}`),
  );
  // Its key is in its files now.
  await commands.fails(1, /not waiting to join/, ...approve, ...login, '--identity', joined);
});

const AS_ADMIN = ['--user', 'admin', '--password-file', 'admin.txt'];
const ZEROIZE = ['cluster', 'zeroize', '--yes', ...AS_ADMIN];
const stateOf = async (each: HostedHsm) => (await each.describe()).state;

test('nothing is zeroized without confirmation, with a wrong password, or across clusters', async (t) => {
  const [, joined] = cluster.hsms;
  assert.ok(joined !== undefined);
  const both = new HsmCommands(cluster, hsm, joined);
  const unselected = new RegExp(`${joined.plan.hsmId}: .*--hsm.*add --yes`, 's');
  await commands.fails(2, unselected, 'cluster', 'zeroize', ...AS_ADMIN);
  await both.fails(2, /add --yes/, 'cluster', 'zeroize', ...AS_ADMIN);
  await commands.fails(2, /None of the selected HSMs is hsm-x/, 'zeroize', 'hsm-x', ...AS_ADMIN);
  await both.fails(2, /add --yes/, 'zeroize', joined.plan.hsmId, ...AS_ADMIN);
  await both.fails(1, /password is wrong/, ...ZEROIZE, '--password-file', 'alice.txt');

  const foreign = new TestCluster('cluster-otherone234');
  t.after(() => foreign.remove());
  const stranger = await foreign.active();
  const mixed = new HsmCommands(cluster, hsm, joined, stranger);
  await mixed.fails(2, /different clusters/, ...ZEROIZE);
  // A locked HSM proves its cluster too, although nobody can log in to it.
  await stranger.kill();
  await stranger.start();
  await mixed.fails(2, /different clusters/, ...ZEROIZE);
  assert.deepEqual(await Promise.all([hsm, joined].map(stateOf)), ['active', 'active']);
});

test('a damaged cluster is zeroized as far as possible, and every other HSM is named', async (t) => {
  const [, locked] = cluster.hsms;
  assert.ok(locked !== undefined);
  const stopped = await cluster.join(hsm, 'hsm-stopped2345');
  await Promise.all([locked.kill(), stopped.kill()]);
  await locked.start();
  // The impostor has the IDs of the cluster and of the stopped HSM, and reports that it is zeroized.
  const foreign = new TestCluster();
  t.after(() => foreign.remove());
  const impostor = await foreign.active({ hsmId: stopped.plan.hsmId });
  await (await foreign.login(impostor, ADMIN)).call('zeroize', { hsmId: stopped.plan.hsmId });

  const all = new HsmCommands(cluster, stopped, impostor, locked, hsm);
  const { code, stdout, stderr } = await all.run([...ZEROIZE, '--json']);
  assert.equal(code, 3, stdout + stderr);
  const { data } = JSON.parse(stdout);
  assert.deepEqual(data['hsm-ids'], [hsm.plan.hsmId]);
  assert.equal(await stateOf(hsm), 'zeroized');
  const named = JSON.stringify(data['may-hold-keys']);
  for (const part of [locked.plan.hsmId, stopped.plan.hsmId, stopped.address.port, impostor.address.port])
    assert.ok(named.includes(String(part)), `${part} is not in ${named}`);
  assert.match(named, /lockholm hsm unlock/);

  await new HsmCommands(cluster, locked).json('unlock', '--unlock-code-file', 'next.txt');
  await all.admin('zeroize', locked.plan.hsmId, '--yes');
  assert.equal(await stateOf(locked), 'zeroized');
  await all.fails(1, /may still hold keys/, ...ZEROIZE);
  await commands.fails(1, /has been erased|Nothing was sent/, 'key', 'list', ...AS_ADMIN);
});
