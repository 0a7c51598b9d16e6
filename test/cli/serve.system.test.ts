import assert from 'node:assert/strict';
import { type StdioOptions, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { createServer, type Server } from 'node:net';
import { networkInterfaces, tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { lockholm } from '../support/command-line.ts';
import { lockholmMain, programEnvironment } from '../support/environment.ts';
import { waitFor } from '../support/polling.ts';
import { startServer, type TestServer } from '../support/server.ts';

const folder = mkdtempSync(join(tmpdir(), 'lockholm-serve-'));
const config = join(folder, 'lockholm.yaml');
const settings = (jurisdiction: string, keyQuota: number | string, more = '') => `key-quota: ${keyQuota}
facts:
  - { fact: jurisdiction, party: operator, jurisdiction: ${jurisdiction}, declared-by: A, declared-at: 2026-11-24 }
${more}`;
let server: TestServer;
let taken: Server;
before(async () => {
  writeFileSync(config, settings('EU', 1));
  server = await startServer({ args: ['--config', config] });
  taken = createServer().listen(0, '127.0.0.1');
});
after(async () => {
  taken.close();
  await server.stop();
  rmSync(folder, { recursive: true });
});

async function refused(message: RegExp, code: number, ...args: readonly string[]): Promise<void> {
  const outcome = await lockholm([
    'serve',
    '--listen',
    '127.0.0.1:0',
    '--data',
    join(folder, 'data'),
    ...args,
  ]);
  assert.equal(outcome.code, code, outcome.stderr);
  assert.match(outcome.stderr.split('\n').findLast((line) => line !== '') ?? '', message);
  assert.equal(outcome.stdout, '');
}

test('a second server on one data folder is refused, and names the first', async () => {
  await refused(
    new RegExp(`lockholm: .*process ${server.pid}.*stop it, or name another folder`),
    1,
    '--data',
    server.data,
  );
});

test('an unavailable address is refused with advice', async () => {
  const address = taken.address();
  const port = typeof address === 'object' ? address?.port : undefined;
  const use = `127.0.0.1:${port}`;
  await refused(new RegExp(`lockholm: ${use} is used by another program.*--listen`), 1, '--listen', use);
  await refused(
    /lockholm: 192\.0\.2\.1:0 cannot be listened on.*not an address of this machine/,
    1,
    '--listen',
    '192.0.2.1:0',
  );
  assert.equal(existsSync(join(folder, 'data')), false, 'and nothing was made');
});

test('the printed exports name the data folder, so that they work in any directory', async () => {
  const data = join(folder, 'exports');
  const child = spawn(process.execPath, [lockholmMain, 'serve', '--data', data, '--listen', '127.0.0.1:0'], {
    env: programEnvironment,
    stdio: ['ignore', 'pipe', 'ignore'],
  });
  const exited = once(child, 'exit');
  let output = '';
  for await (const chunk of child.stdout) {
    output += chunk;
    if (!child.killed && output.includes('export AWS_CONFIG_FILE')) child.kill();
  }
  await exited;
  assert.deepEqual(output.match(/(?<=^ +export .*LOCKHOLM_DATA=).*/gm), [data]);
});

test('localhost listens on both loopback addresses', async (t) => {
  const local = await startServer({ listen: 'localhost:0' });
  t.after(() => local.stop());
  const { port } = new URL(local.endpoint);
  const hosts = networkInterfaces().lo?.some(({ address }) => address === '::1')
    ? ['127.0.0.1', '[::1]']
    : ['127.0.0.1'];
  for (const host of hosts)
    assert.equal((await fetch(`http://${host}:${port}/healthz`)).status, 200, `answers on ${host}`);
  assert.equal(await local.stop(), 0);
});

test('a missing folder for the seal is not created', async () => {
  const seal = join(folder, 'stick', 'seal');
  await refused(
    /lockholm: The folder .*stick for the seal does not exist/,
    1,
    '--seal',
    seal,
    '--data',
    join(folder, 'other'),
  );
  assert.equal(existsSync(join(folder, 'other')), false);
});

test('a first start with an unusable seal creates nothing', async () => {
  const seal = join(folder, 'seal-link');
  const data = join(folder, 'unmade');
  symlinkSync(join(server.data, 'seal'), seal);
  await refused(/lockholm: The seal .* is a symbolic link.*--seal/, 1, '--seal', seal, '--data', data);
  assert.equal(existsSync(data), false);
});

test('an invalid setting prevents the start', async () => {
  await refused(/lockholm: --log-level: "loud" is not allowed: one of/, 2, '--log-level', 'loud');
});

test('a running server reloads facts and settings, and lists those that need a restart', async () => {
  const reload = () => lockholm(['admin', 'reload', '--data', server.data]);
  const facts = async () =>
    JSON.parse((await lockholm(['status', '--data', server.data, '--json'])).stdout).Facts;
  writeFileSync(config, settings('CH', 2, 'max-connections: 77\nregions: [eu-central-1]\n'));
  const { stdout, stderr } = await reload();
  assert.match(
    stdout,
    /^In force now: key-quota, facts\.\n.* after a restart: regions, max-connections\.\n$/,
    stderr,
  );
  assert.equal((await facts())[0].About.jurisdiction, 'CH');

  writeFileSync(config, settings('US', 'many'));
  const refusal = await reload();
  assert.equal(refusal.code, 1);
  assert.match(refusal.stderr, /lockholm\.yaml:1: key-quota: "many" is not allowed/);
  assert.equal((await facts())[0].About.jurisdiction, 'CH');

  writeFileSync(config, settings('IS', 2));
  process.kill(server.pid, 'SIGHUP');
  await waitFor('the reload of the settings', () =>
    server.logged().includes('"message":"the settings were reloaded","changed":["facts"]'),
  );
  assert.equal((await facts())[0].About.jurisdiction, 'IS');
});

async function served(stdio: StdioOptions, args: readonly string[]) {
  const options = { stdio, env: programEnvironment };
  const child = spawn(process.execPath, [lockholmMain, 'serve', '--listen', '127.0.0.1:0', ...args], options);
  const seen = { text: '' };
  const { promise, resolve } = Promise.withResolvers<void>();
  for (const stream of [child.stdout, child.stderr]) {
    stream?.setEncoding('utf8').on('data', (chunk) => {
      seen.text += chunk;
      if (seen.text.includes(' serves ')) resolve();
    });
  }
  const exited = once(child, 'exit');
  void exited.then(() => resolve());
  await promise;
  return { child, seen, exited };
}

test('a server started with an IPC channel stops when its parent exits', async () => {
  const data = join(folder, 'by-another');
  const { child, exited } = await served(['ignore', 'pipe', 'pipe', 'ipc'], ['--data', data]);
  child.disconnect();
  assert.deepEqual(await exited, [0, null]);
});

test('a server opens no debugger on SIGUSR1, and accepts very large settings', async () => {
  const data = join(folder, 'large');
  const facts = Array.from(
    { length: 2_000 },
    (_, i) =>
      `  - { fact: root, party: p, host: host-${i}-${'x'.repeat(100)}, declared-by: A, declared-at: "2026-01-01" }\n`,
  );
  const config = join(folder, 'large.yaml');
  writeFileSync(config, `facts:\n${facts.join('')}`);
  const args = ['--data', data, '--config', config];
  const { child, seen, exited } = await served(['ignore', 'pipe', 'pipe'], args);
  child.kill('SIGUSR1');
  const { code, stdout } = await lockholm(['status', '--data', data, '--json']);
  assert.equal(code, 0, seen.text);
  assert.equal(JSON.parse(stdout).Facts.length, 2_000);
  child.kill('SIGTERM');
  assert.deepEqual(await exited, [0, null]);
  assert.doesNotMatch(seen.text, /debugger/i);
});

test('status distinguishes a running server from a stopped one', async () => {
  const own = await startServer({ data: join(folder, 'own') });
  const status = () => lockholm(['status', '--data', own.data, '--json']);
  const { ProcessId, Endpoint, Accounts } = JSON.parse((await status()).stdout);
  assert.deepEqual([ProcessId, Endpoint, Accounts], [own.pid, own.endpoint, 1]);
  assert.equal(await own.stop(), 0);
  const stopped = await status();
  assert.equal(stopped.code, 1);
  assert.match(stopped.stderr, /No server runs/);
});

test('after a kill, the next server uses the same folder and account', async () => {
  const data = join(folder, 'killed');
  const killed = await startServer({ data });
  const accounts = async () => (await lockholm(['account', 'access-key', 'list', '--data', data])).stdout;
  const before = await accounts();
  await killed.kill({ waitsForApiProcess: false });
  const next = await startServer({ data });
  assert.equal(await accounts(), before);
  await next.stop();
});
