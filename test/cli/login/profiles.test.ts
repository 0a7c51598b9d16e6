import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { lchownSync, lstatSync, mkdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { after, beforeEach, test } from 'node:test';
import { rootCertificates } from 'node:tls';
import { saveScript, scriptCommand } from '../../../src/cli/commands/login/launcher.ts';
import { hostLabel, type Offer, saveProfiles } from '../../../src/cli/commands/login/profiles.ts';
import { parseSection } from '../../../src/platform/bucket/aws-files.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';

// Own process: it changes the environment.

const folder = await temporaryFolder();
after(() => folder.remove());
const config = join(folder.path, 'config');
const credentials = join(folder.path, 'credentials');
const target = join(folder.path, 'settings');
Object.assign(process.env, {
  XDG_STATE_HOME: folder.path,
  AWS_CONFIG_FILE: config,
  AWS_SHARED_CREDENTIALS_FILE: credentials,
});
symlinkSync(target, config);

const OWN = '[default]\nregion = eu-west-1\n';
const server = { origin: 'https://127.0.0.1:4566', region: 'us-east-1' };
const save = (offer: Partial<Offer>) =>
  saveProfiles({ server, account: '111122223333', roles: ['a'], prefix: 'keys', ...offer });
const read = () => readFileSync(config, 'utf8');
const profiles = () => Array.from(read().matchAll(/^\[profile (.*)\]/gm), ([, name]) => name);

beforeEach(() => {
  writeFileSync(target, OWN);
  writeFileSync(credentials, '');
});

test("a later login removes only the profiles of roles that she has lost in that server's account", async () => {
  await save({ roles: ['a', 'b'] });
  await save({ account: '444455556666', prefix: 'other' });
  await save({ server: { ...server, origin: 'https://127.0.0.1:45660' }, roles: ['b'], prefix: 'far' });
  await save({ roles: ['a', 'c'] });
  assert.deepEqual(profiles(), ['keys-a', 'other-a', 'far-b', 'keys-c']);
  assert.doesNotMatch(read(), /keys-b/);
  assert.ok(read().startsWith(OWN));
  assert.ok(lstatSync(config).isSymbolicLink());
});

test("her own settings in a profile stay, and a new CA reaches all of the server's profiles", async () => {
  await save({});
  writeFileSync(target, read().replace('region = us-east-1', 'region = eu-north-1\noutput = text'));
  const edited = read();
  await save({});
  assert.equal(read(), edited);
  await save({ server: { ...server, ca: rootCertificates[0] }, account: '444455556666', prefix: 'other' });
  assert.equal(
    readFileSync(parseSection(read(), 'profile keys-a').ca_bundle ?? '', 'utf8'),
    rootCertificates[0],
  );
});

test('a profile that login has not written for this server is never replaced', async () => {
  await save({ server: { ...server, origin: 'https://keys.example.org' } });
  const before = read();
  await assert.rejects(save({}), /another profile keys-a/);
  writeFileSync(credentials, '[keys-b]\naws_access_key_id = A\n');
  await assert.rejects(save({ roles: ['b'] }), /another profile keys-b/);
  assert.equal(read(), before);
});

test('a profile that would be misread is not written', async (t) => {
  t.after(() => Object.assign(process.env, { XDG_STATE_HOME: folder.path, AWS_CONFIG_FILE: config }));
  await assert.rejects(save({ prefix: 'p'.repeat(127) }), /shorter prefix/);
  process.env.AWS_CONFIG_FILE = join(folder.path, 'team #1', 'config');
  await assert.rejects(save({ server: { ...server, ca: rootCertificates[0] } }), /with AWS_CONFIG_FILE/);
  Object.assign(process.env, { XDG_STATE_HOME: join(folder.path, 'team ;1'), AWS_CONFIG_FILE: config });
  await assert.rejects(save({}), /with XDG_STATE_HOME/);
  assert.equal(read(), OWN);
});

test('a profile follows the script to another state folder, and keeps her own settings', async () => {
  await save({});
  const current = read().replace('region = us-east-1', 'region = eu-north-1');
  writeFileSync(target, current.replace(scriptCommand(), '/other/lockholm/credential-process'));
  await save({});
  assert.equal(read(), current);
});

test('a profile keeps working after an upgrade has removed the folder of the old version', async (t) => {
  const install = (version: string) => {
    const launcher = join(folder.path, `it's ${version}`, 'lockholm');
    mkdirSync(dirname(launcher));
    writeFileSync(launcher, `#!/bin/sh\necho ${version} "$@"\n`, { mode: 0o755 });
    return launcher;
  };
  const [old, next, last] = [install('1'), install('2'), install('3')];
  const link = join(folder.path, 'bin', 'lockholm');
  mkdirSync(dirname(link));
  symlinkSync(old, link);
  const { PATH } = process.env;
  t.after(() => Object.assign(process.env, { PATH }));
  process.env.PATH = dirname(link);
  await save({});
  await saveScript(old);
  const command = parseSection(read(), 'profile keys-a').credential_process ?? '';
  const run = (path = '/nowhere') =>
    spawnSync('/bin/sh', ['-c', command], { env: { PATH: path }, encoding: 'utf8' });
  assert.equal(run().stdout, `1 login ${server.origin} --credentials 111122223333/a\n`);

  rmSync(link);
  symlinkSync(next, link);
  assert.match(run().stdout, /^2 login/, 'a redirected link wins, even while the old version exists');
  for (const path of [link, dirname(old)]) rmSync(path, { recursive: true });
  assert.match(run(dirname(last)).stdout, /^3 login/);
  assert.equal(run(relative('.', dirname(last))).status, 1, 'a relative folder in PATH is not trusted');
  assert.deepEqual([run().status, /run lockholm login/.test(run().stderr)], [1, true]);
});

test('the script does not run a recorded path that another user has recreated', {
  skip: process.getuid?.() !== 0 && 'only root can create files of another user',
}, async (t) => {
  const launcher = join(folder.path, 'shared', 'lockholm');
  const link = join(folder.path, 'links', 'lockholm');
  for (const path of [launcher, link]) mkdirSync(dirname(path));
  writeFileSync(launcher, '#!/bin/sh\n', { mode: 0o755 });
  symlinkSync('../shared/lockholm', link);
  const { PATH } = process.env;
  t.after(() => Object.assign(process.env, { PATH }));
  process.env.PATH = dirname(link);
  await saveScript(launcher);
  const run = () => spawnSync('/bin/sh', ['-c', scriptCommand()], { env: { PATH: '/nowhere' } }).status;
  assert.equal(run(), 0);
  for (const part of [launcher, dirname(launcher)]) {
    lchownSync(part, 12_345, 0);
    assert.equal(run(), 1, part);
    lchownSync(part, 0, 0);
  }
  lchownSync(launcher, 12_345, 0);
  await saveScript(launcher);
  assert.equal(run(), 0, 'the owner of the installation that ran the login is trusted');
});

test('every role and host gets a usable name of its own', async () => {
  assert.equal(new Set(await save({ roles: ['a+b', 'a=b', 'ab'] })).size, 3);
  const origins = ['https://keys.example.com:4566', 'https://10.0.0.1', 'https://[::1]'];
  assert.deepEqual(origins.map(hostLabel), ['keys', 'lockholm', 'lockholm']);
});
