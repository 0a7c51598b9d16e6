/** Single checks of `doctor`. init.system.test.ts runs all of them on a stopped server. */
import assert from 'node:assert/strict';
import { chmodSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { registerSet } from '../../src/cli/commands/admin/set.ts';
import { both, forbidProbe, startChecksumStore } from '../platform/bucket/checksum-store.ts';
import { inThisProcess } from '../support/command-line.ts';
import { certificateFor } from '../support/xks-proxy.ts';
import { setUp } from './doctor-checks.ts';

for (const [present, saved, expected] of [
  ['log-level: debug\nkey-quota: 5', '', 'ok'],
  ['# A comment.', '', 'ok'],
  ['anonymous-requests: 0\nbackup-days: 90', '', 'ok'],
  ['', 'trusted-proxies: 10.0.0.1', 'note'],
  ['hsm-port: 3000', '', 'ok'],
  ['', 'sandbox: off', 'note'],
  ['listen: 127.0.0.1:1', '', 'note'],
  ['backup: new', 'backup: old', 'problem'],
  ['seal-command: new', 'seal-command: old', 'problem'],
  // A restore leaves out an unknown setting, but stops at an invalid value.
  ['', 'no-such-setting: 1', 'ok'],
  ['', 'listen: [1]', 'problem'],
] as const)
  test(`a copy with ${JSON.stringify(saved)} of settings with ${JSON.stringify(present)}: ${expected}`, async (t) => {
    const { levels } = await setUp(t, present, saved);
    assert.equal(await levels('recovery', undefined, ['recovery']), expected);
  });

test('admin set asks for the recovery folder only if a restore needs the change', async (t) => {
  const { cwd } = await setUp(t, '');
  const set = async (pair: string) => (await inThisProcess(registerSet, ['set', pair], { cwd })).stderr;
  assert.equal(await set('log-level=debug'), '');
  assert.equal(await set('backup-days=90'), '');
  assert.match(await set('backup=elsewhere'), /recovery folder/);
});

test('a dependency that cannot be reached is a problem, also while the server is stopped', async (t) => {
  const closed = 'http://127.0.0.1:1';
  const { levels } = await setUp(
    t,
    `store: postgres://u@127.0.0.1:1/db\nweb-identity-issuers: ${closed}/ci\nsign-in: ${closed}\nsign-in-client: a`,
  );
  assert.equal(await levels('sign-in'), 'skipped problem');
  assert.equal(await levels('connections', undefined, ['connections:store']), 'accepted problem');
});

for (const [name, behaviour, expected] of [
  ['verifies MD5', both('md5'), 'ok'],
  ['verifies no checksum', both(), 'problem'],
  ['forbids the probe of checksums', { ...both('md5'), intercept: forbidProbe }, 'note'],
] as const)
  test(`a store that ${name}: ${expected}`, async (t) => {
    const { url, endpoint, credentials } = (await startChecksumStore(t, behaviour)).settings;
    for (const setting of ['objects', 'backup']) {
      const lines = `${setting}: ${url}\n${setting}-endpoint: ${endpoint}\n${setting}-credentials: ${credentials}`;
      const { levels } = await setUp(t, lines);
      // Accepting that a store is unreachable does not hide that it ignores checksums.
      assert.equal(await levels('connections', undefined, [`connections:${setting}`]), expected);
    }
  });

test('a proxy’s password is kept out of a file that every user can read', async (t) => {
  const proxy = 'http://ana:precious@proxy.test';
  const { cwd, levels } = await setUp(t, `http-proxy: ${proxy}`);
  const set = (value: string) => inThisProcess(registerSet, ['set', `https-proxy=${value}`], { cwd });
  assert.equal(await levels('connections'), 'problem skipped');
  for (const { code, stderr } of [await set(proxy), await set(`${proxy}/path`)]) {
    assert.equal(code, 2);
    assert.doesNotMatch(stderr, /precious/);
  }
  chmodSync(join(cwd, 'lockholm.yaml'), 0o640);
  assert.equal((await set(proxy)).code, 0);
  assert.equal(await levels('connections'), 'skipped');
});

test('an accepted alert hides no other one', async (t) => {
  const { levels } = await setUp(t, '');
  const Problems = ['Old', 'New'].map((Kind) => ({
    Kind,
    Alert: Kind,
    Level: 'warning',
    Summary: '',
    Detail: '',
    Advice: '',
  }));
  assert.equal(await levels('server', { Problems }, ['server:Old']), 'accepted problem');
  assert.equal(await levels('server', { Problems }, ['server']), 'problem problem');
});

test('a declaration that the server has not loaded is a problem', async (t) => {
  const facts = [
    { fact: 'root', party: 'operator', host: 'this' },
    { fact: 'provider', party: 'operator', host: 'this' },
    { fact: 'jurisdiction', party: 'operator', jurisdiction: 'DE' },
    { fact: 'root', party: 'Acme', host: 'this' },
  ];
  const written = facts.map((each) => ({ ...each, 'declared-by': 'ana', 'declared-at': '2026-01-01' }));
  const { levels } = await setUp(t, `facts: ${JSON.stringify(written)}`);
  const Facts = facts.map(({ fact, ...about }) => ({
    Fact: fact,
    About: Object.fromEntries(Object.entries(about).reverse()),
    DeclaredBy: 'ana',
    DeclaredAt: '2026-01-01',
  }));
  assert.equal(await levels('facts', { Facts }), 'ok');
  assert.equal(await levels('facts', { Facts: Facts.slice(0, -1) }, ['facts']), 'problem');
});

test('a check that has nothing to examine is skipped, and does not pass', async (t) => {
  const { cwd, levels } = await setUp(t, 'tls: auto');
  for (const name of ['seal', 'lockholm.yaml']) rmSync(join(cwd, 'safe', name));
  assert.equal(await levels('recovery'), 'skipped', 'an empty mount point');
  rmSync(join(cwd, 'safe'), { recursive: true });
  for (const check of 'timer recovery off-site-backup service clock disks credentials tls sign-in'.split(' '))
    assert.equal(await levels(check), 'skipped', check);
  assert.equal(await levels('hsm-backup', { HsmClusters: [], KeyStores: [] }), 'skipped');
});

test('a declared off-site copy does not pass, because the server cannot verify it', async (t) => {
  const fact =
    '{fact: reader, party: Ann, place: "backup:off-site", declared-by: ana, declared-at: 2026-01-01}';
  const undeclared = await setUp(t, 'backup: repository');
  assert.equal(await undeclared.levels('off-site-backup'), 'note');
  const declared = await setUp(t, `backup: repository\nfacts: [${fact}]`);
  assert.equal(await declared.levels('off-site-backup'), 'skipped');
});

test('the recovery folder’s copy of a replaced CA is a problem', async (t) => {
  const { cwd, levels } = await setUp(t, 'tls: auto');
  mkdirSync(join(cwd, 'data/tls'), { recursive: true });
  const withCopy = (present: string, copy: string) => {
    writeFileSync(join(cwd, 'data/tls/ca.pem'), present);
    writeFileSync(join(cwd, 'safe/ca.pem'), copy);
    return levels('recovery');
  };
  assert.deepEqual([await withCopy('old', 'old'), await withCopy('new', 'old')], ['ok', 'problem']);
});

for (const prefix of ['tls', 'xks-tls'])
  test(`a renewal of ${prefix}-cert is not a problem, but a copy that a restore could not use is`, async (t) => {
    const { cwd, levels } = await setUp(t, `${prefix}-cert: cert\n${prefix}-key: key`);
    const present = certificateFor('keys.example.com');
    writeFileSync(join(cwd, 'cert'), present.cert);
    writeFileSync(join(cwd, 'key'), present.key);
    const withCopy = ({ cert, key }: typeof present) => {
      writeFileSync(join(cwd, `safe/${prefix}-cert`), cert);
      writeFileSync(join(cwd, `safe/${prefix}-key`), key);
      return levels('recovery');
    };
    const earlier = certificateFor('keys.example.com', 10);
    assert.equal(await withCopy(present), 'ok');
    assert.equal(await withCopy(earlier), 'note');
    assert.equal(await withCopy(certificateFor('keys.example.com', -1)), 'note');
    assert.equal(await withCopy(certificateFor('other.example.com')), 'problem problem');
    assert.equal(await withCopy({ cert: present.cert, key: earlier.key }), 'problem');
    assert.equal(await withCopy({ cert: 'damaged', key: present.key }), 'problem');
  });

for (const [settings, expected] of [
  ['public-url: https://[2001:db8::1]\nlisten: 0.0.0.0:443', 'problem'],
  ['public-url: https://192.0.2.1\nlisten: "[2001:db8::1]:443"', 'problem'],
  ['public-url: https://192.0.2.1\nlisten: 0.0.0.0:443', 'ok'],
  ['public-url: https://192.0.2.1\nlisten: "[::]:443"', 'ok'],
  ['public-url: https://localhost\nlisten: 127.0.0.1:443', 'ok'],
  ['public-url: https://[2001:db8::1]\nlisten: 127.0.0.1:443\ntrusted-proxies: 127.0.0.1', 'skipped'],
  ['public-url: https://[2001:db8::1]\nlisten: 127.0.0.1:443', 'skipped'],
  ['public-url: https://[::1]\nlisten: 127.0.0.1:443', 'problem'],
  ['tls: auto\nconsole-url: https://[2001:db8::1]:4567\nconsole-listen: 0.0.0.0:4567', 'problem'],
  [
    'as: volume-host\nlisten: 0.0.0.0:4573\nmachines: [{kind: server, allow: [192.0.2.1], address: "2001:db8::2"}]',
    'problem',
  ],
  ['', 'skipped'],
] as const)
  test(`the address families of ${JSON.stringify(settings)}: ${expected}`, async (t) => {
    const { levels } = await setUp(t, settings);
    assert.equal(await levels('listen'), expected);
  });
