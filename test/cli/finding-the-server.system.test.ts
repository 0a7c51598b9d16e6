import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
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

test('reload fails for a file that the server does not read', async () => {
  writeFileSync(join(cwd, 'other.yaml'), SETTINGS);
  assert.match(
    await run(1, 'admin', 'reload', '--config', 'other.yaml'),
    /other.yaml was not applied.*lockholm.yaml/,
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
