import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parsePostgresUrl } from '../../src/platform/database/postgres/address.ts';
import { loadSettings } from '../../src/settings/settings.ts';

const load = (flags: Record<string, string>) => loadSettings({ flags, env: {}, cwd: '/etc/lockholm' });
const store = 'postgres://lockholm:hunter2@db.example.com/keys';

test('a database on another machine needs a verified certificate by default', () => {
  const modeOf = (host: string) => parsePostgresUrl(`postgres://u@${host}/d`).sslMode;
  for (const host of ['db', '10.0.0.1', '127.0.0.1.example.com', '[2001:db8::1]'])
    assert.equal(modeOf(host), 'verify-full');
  for (const host of ['localhost', '127.0.0.1', '[::1]', '%2Frun%2Fpostgresql'])
    assert.equal(modeOf(host), 'disable');
});

test('the files of certificates are relative to where the URL was given', () => {
  const { sslFiles } = parsePostgresUrl(load({ store: `${store}?sslrootcert=ca.pem` }).store ?? '');
  assert.equal(sslFiles.ca, '/etc/lockholm/ca.pem');
});

test('a wrong URL is refused without repeating its password', () => {
  const wrong = [
    `${store}?sslmode=prefer`,
    `${store}?sslmode=verify-ca`,
    `${store}?password=hunter2`,
    store.replace('postgres', 'mysql'),
    store.replace('/keys', ''),
    'postgres://u@v:1/hunter2@db/keys',
    'postgres://u:hunter2%@db/keys',
  ];
  for (const url of wrong)
    assert.throws(
      () => load({ store: url }),
      ({ message }: Error) => message.startsWith('--store: ') && !message.includes('hunter2'),
    );
});

test('an empty --store overrides the database of the environment, with its password file', () => {
  const env = { LOCKHOLM_STORE: 'postgres://u@db/keys', LOCKHOLM_STORE_PASSWORD_FILE: 'password' };
  const settings = loadSettings({ flags: { store: '' }, env, cwd: '/' });
  assert.deepEqual([settings.store, settings.storePasswordFile], [null, null]);
});

test('a store-size that lacks its unit is refused', () => {
  assert.equal(load({ store, storeSize: '2TiB' }).storeSize, 2 * 1024 ** 4);
  assert.throws(() => load({ store, storeSize: '100' }), /a size from 1MiB/);
});

test('settings that need the disk of one machine are refused with a database', () => {
  for (const flags of [{ dev: 'true' }, { tls: 'auto' }, { storePasswordFile: 'password' }])
    assert.throws(() => load({ store, ...flags }), /store cannot be combined with/);
  assert.throws(() => load({ storePasswordFile: 'password' }), /needs store/);
});
