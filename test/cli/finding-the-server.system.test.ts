import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { findOperatorSocket } from '../../src/server/operator/socket.ts';
import { lockholm } from '../support/command-line.ts';
import { lockholmMain, programEnvironment } from '../support/environment.ts';

const cwd = mkdtempSync(join(tmpdir(), 'lockholm-find-'));
const SETTINGS = 'data: here\nlisten: 127.0.0.1:0\ntls: auto\n';
writeFileSync(join(cwd, 'lockholm.yaml'), SETTINGS);
const server = spawn(process.execPath, [lockholmMain, 'serve'], {
  cwd,
  env: programEnvironment,
  stdio: 'ignore',
});
const exited = once(server, 'exit');
after(async () => {
  server.kill();
  await exited;
  rmSync(cwd, { recursive: true });
});

async function run(expected: number, ...args: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await lockholm(args, { cwd });
  assert.equal(code, expected, stderr);
  return stdout + stderr;
}

test('commands find the settings, port and CA of a starting server without options', async () => {
  assert.match(await run(0, 'admin', 'wait', '--json'), /"https:/);
  assert.match(await run(0, 'key', 'list'), /There is no key/);
  writeFileSync(join(cwd, 'lockholm.yaml'), `${SETTINGS}key-quota: 7\n`);
  assert.equal(await run(0, 'admin', 'reload'), 'In force now: key-quota.\n');
});

test('a data folder that nobody has named does not override the default profile', async () => {
  const [home, clone] = [join(cwd, 'home'), join(cwd, 'clone')];
  for (const folder of [join(home, '.aws'), join(clone, 'data')]) mkdirSync(folder, { recursive: true });
  const [config = '', credentials = ''] = ['config', 'credentials'].map((name) =>
    readFileSync(join(cwd, 'here', name), 'utf8'),
  );
  const key = '[default]\naws_access_key_id = stranger\naws_secret_access_key = stranger\n';
  const elsewhere = '[default]\nregion = us-east-1\nendpoint_url = http://127.0.0.1:1\n';
  const write = (folder: string, files: Readonly<Record<string, string>>) => {
    for (const [name, text] of Object.entries(files))
      writeFileSync(join(folder, name), text, { mode: 0o600 });
  };
  const runIn = async (folder: string, expected: number, line: string, env = {}) => {
    const { code, stderr } = await lockholm(line.split(' '), { cwd: folder, env: { HOME: home, ...env } });
    assert.equal(code, expected, `${line}: ${stderr}`);
    return stderr;
  };
  write(join(home, '.aws'), { config, credentials });
  write(join(clone, 'data'), { config: elsewhere, credentials: key });
  for (const line of ['key list', 'custody report', 'audit tail', 'machine list'])
    assert.match(await runIn(clone, 2, line), /--profile default .*\n.*--data data /);
  await runIn(clone, 2, 'custody report', { AWS_PROFILE: 'default' });
  await runIn(clone, 0, 'key list --profile default');
  assert.match(await runIn(clone, 1, 'key list --data data'), /127\.0\.0\.1:1 failed/);

  // The credentials file can hide the address, and on the same server it can name another account.
  write(join(clone, 'data'), { config, credentials: `${key}endpoint_url = http://127.0.0.1:1\n` });
  await runIn(clone, 2, 'key list');
  write(join(clone, 'data'), { credentials: key });
  await runIn(clone, 0, 'key list');

  // ./lockholm.yaml does not name a folder either. A default profile for AWS is no conflict.
  write(join(home, '.aws'), { config: elsewhere, credentials: key });
  await runIn(cwd, 2, 'key list');
  await runIn(cwd, 0, 'key list --config lockholm.yaml');
  write(join(home, '.aws'), { config: '[default]\nregion = eu-west-1\n' });
  await runIn(cwd, 0, 'key list');
});

test('reload fails for a file that the server does not read', async () => {
  writeFileSync(join(cwd, 'other.yaml'), SETTINGS);
  assert.match(
    await run(1, 'admin', 'reload', '--config', 'other.yaml'),
    /other.yaml was not applied.*lockholm.yaml/,
  );
});

test('a command with invalid input does not reload the configuration', async () => {
  writeFileSync(join(cwd, 'lockholm.yaml'), `${SETTINGS}key-quota: 8\n`);
  // In another folder, the command has to ask the server for its configuration file.
  const declare = (...args: readonly string[]) =>
    lockholm(['custody', 'declare', '--data', join(cwd, 'here'), ...args], { cwd: '/' });
  assert.equal((await declare()).code, 2);
  assert.equal((await declare('--role', 'Ann=no-such-role')).code, 2);
  await run(1, 'admin', 'reload', '--config', 'other.yaml');
  assert.equal(await run(0, 'admin', 'reload'), 'In force now: key-quota.\n');
  assert.match((await declare('--law', 'DE')).stdout, /They are in force/);
});

test('a command with invalid input creates nothing', async () => {
  for (const [line, message] of [
    ['key create k --user bobb --admin role/opps', /has no role opps.*has no user bobb/s],
    ['key create k --user arn:aws:iam::111111111111:user/eve', /policy names: \S+user\/eve/],
    ['xks create partner --key-store missing', /no key store missing/],
    ['xks create partner --key missing', /alias\/missing/],
    ['xks create partner --file lockholm.yaml', /Choose another file/],
    ['key-store create vault --secrets lockholm.yaml/secrets', /^lockholm: .*not a directory\n$/],
  ] as const)
    assert.match(await run(1, ...line.split(' ')), message);
  assert.match(await run(0, 'key', 'list'), /There is no key/);
  assert.doesNotMatch(await run(0, 'xks', 'list'), /partner/);
});

test('a new key gets a custody verdict only once the hosting is declared', async () => {
  const undeclared = await run(0, 'key', 'create', 'undeclared');
  assert.doesNotMatch(undeclared, /Can others read/);
  assert.match(undeclared, /access it: lockholm custody report alias\/undeclared/);
  writeFileSync(join(cwd, 'material'), Buffer.alloc(32, 1));
  assert.match(await run(0, 'key', 'import', 'imported', 'material'), /Keep your copy.*\n.*custody report/);
  await run(0, 'custody', 'declare', '--provider', 'nobody');
  assert.match(
    await run(0, 'key', 'create', 'declared'),
    /^Can others read it without your cooperation\? Yes/m,
  );
});

test('status names the version of an older server', async () => {
  const socket = (await findOperatorSocket(join(cwd, 'here'))) ?? assert.fail('no socket');
  rmSync(socket);
  await using older = createServer((_, response) => response.end('{"Version":"0.1.0"}'));
  await once(older.listen(socket), 'listening');
  assert.match(await run(1, 'status'), /The server runs Lockholm 0\.1\.0/);
  assert.match(await run(1, 'status', '--check'), /The server runs Lockholm 0\.1\.0/);
});
