/** `lockholm machine code` and `machine add` admit a machine, without a copy of its key by hand. */

import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import type { Command } from 'commander';
import { parse } from 'yaml';
import { JsonLog } from '../../src/base/log.ts';
import { registerSet } from '../../src/cli/commands/admin/set.ts';
import { registerAdd } from '../../src/cli/commands/machine/add.ts';
import { registerCode } from '../../src/cli/commands/machine/code.ts';
import { changeOfKeyHost, loadSettingsFile } from '../../src/cli/installation/machine-settings.ts';
import { createCode } from '../../src/keys/hosts/enrollment.ts';
import {
  HSM_HOST,
  KEY_HOST,
  keyLine,
  readPresharedKey,
  serverIdentity,
} from '../../src/keys/hosts/preshared-key.ts';
import { ServerListener } from '../../src/keys/hosts/server-listener.ts';
import { VOLUME_HOST } from '../../src/keys/volume-host/layout.ts';
import { remoteVolumeHost } from '../../src/server/api-process/hosts.ts';
import { listenAddress } from '../../src/settings/parsers.ts';
import { temporaryRows } from '../platform/database/temporary.ts';
import { inThisProcess, lockholm } from '../support/command-line.ts';
import { freeAddress } from '../support/free-address.ts';

/** Starts the listener of an HSM host, beside a server whose settings are `text`. */
async function setUp(t: TestContext, text: string) {
  const cwd = mkdtempSync(join(tmpdir(), 'lockholm-machine-add-'));
  const [data, config, ofHost] = [join(cwd, 'host'), join(cwd, 'lockholm.yaml'), join(cwd, 'host.yaml')];
  mkdirSync(data);
  writeFileSync(join(data, HSM_HOST.mark), '');
  const key = randomBytes(32);
  const listener = new ServerListener({
    key,
    codesIn: data,
    log: () => undefined,
    requestPair: () => undefined,
  });
  const address = `127.0.0.1:${await listener.listen({ host: '127.0.0.1', port: 0 })}`;
  t.after(() => {
    listener.close();
    rmSync(cwd, { recursive: true });
  });
  writeFileSync(ofHost, `as: hsm-host\ndata: host\nlisten: ${address}\n`);
  writeFileSync(config, text.replace('ADDRESS', address));
  function register(program: Command): void {
    registerAdd(program);
    registerCode(program, () => loadSettingsFile(ofHost));
    registerSet(program);
  }
  const run = (...args: string[]) => inThisProcess(register, args, { cwd });
  const newCode = async (): Promise<string> => JSON.parse((await run('code', '--json')).stdout).Code;
  return { cwd, key, address, run, newCode, register, written: () => readFileSync(config, 'utf8') };
}

test('add stores the key privately, keeps the other machines, and can be repeated', async (t) => {
  const { key, address, run, newCode, written } = await setUp(
    t,
    '# mine\nlog-level: warn\nmachines: [{kind: key-host, address: k:1, key: k}]\n',
  );
  const code = await newCode();
  assert.equal((await run('add', code, '--zones', 'us-east-1a')).code, 0);
  const text = written();
  const { machines, ...others } = parse(text);
  assert.match(text, /^# mine/);
  assert.deepEqual(others, { 'log-level': 'warn' });
  assert.deepEqual(
    machines.map(({ kind, address, zones }: Record<string, unknown>) => [kind, address, zones]),
    [
      ['key-host', 'k:1', undefined],
      ['hsm-host', address, ['us-east-1a']],
    ],
  );
  assert.deepEqual(await readPresharedKey(machines[1].key), key);
  assert.equal(statSync(machines[1].key).mode & 0o777, 0o600);
  assert.deepEqual([(await run('add', code)).code, written()], [0, text]);
  rmSync(machines[1].key);
  assert.equal((await run('add', code)).code, 1);
});

test('a machine at a known address keeps its entry, and gets its key at the same path', async (t) => {
  const { cwd, key, run, newCode, written } = await setUp(
    t,
    'machines: [{kind: hsm-host, address: ADDRESS, key: old, exclusive: true}]\n',
  );
  const before = written();
  assert.deepEqual([(await run('add', await newCode())).code, written()], [0, before]);
  assert.deepEqual(await readPresharedKey(join(cwd, 'old')), key);
});

test('a server reaches its approved volume host, also after it has admitted one at another address', async (t) => {
  const { cwd, run } = await setUp(t, 'store: postgres://lockholm@localhost/lockholm\n');
  const rows = await temporaryRows(t);
  let attempt = Promise.withResolvers<string>();
  async function startHost(name: string) {
    const codesIn = join(cwd, name);
    mkdirSync(codesIn);
    const requestPair = () => attempt.resolve(name);
    const listener = new ServerListener({
      kind: VOLUME_HOST,
      key: randomBytes(32),
      codesIn,
      log() {},
      requestPair,
    });
    const address = `127.0.0.1:${await listener.listen({ host: '127.0.0.1', port: 0 })}`;
    t.after(() => listener.close());
    async function admit(...flags: readonly string[]): Promise<void> {
      const { code, stderr } = await run(
        'add',
        `volume-host@${address}/${await createCode(codesIn)}`,
        ...flags,
      );
      assert.equal(code, 0, stderr);
    }
    return { address, admit };
  }
  /** Connects as a server does whose custodians have approved this address. Resolves with the host's name. */
  async function reach({ address }: { readonly address: string }): Promise<string> {
    attempt = Promise.withResolvers();
    const settings = {
      ...loadSettingsFile(join(cwd, 'lockholm.yaml')),
      volumeHost: listenAddress(address),
    };
    const log = new JsonLog('warn', (line) => line.includes('not-reached') && attempt.resolve(line));
    const link = remoteVolumeHost(settings, rows, undefined, { log, clock: Date }) ?? assert.fail();
    link.open(serverIdentity('server'));
    return attempt.promise.finally(() => link.client.close());
  }
  const [first, second, third] = [
    await startHost('first'),
    await startHost('second'),
    await startHost('third'),
  ];
  await first.admit();
  await second.admit();
  await second.admit();
  assert.deepEqual([await reach(first), await reach(second)], ['first', 'second']);
  await third.admit('--key-file', 'moved');
  assert.deepEqual([await reach(first), await reach(third)], ['first', 'third']);
});

test('a refusal changes no setting, and leaves the code unspent', async (t) => {
  const { run, newCode, written } = await setUp(
    t,
    'machines: [{kind: hsm-host, address: other:1, key: o}]\n',
  );
  const [code, before] = [await newCode(), written()];
  for (const args of [
    [code],
    [code, '--zones', 'nowhere'],
    [code, '--zones', 'us-east-1a', '--key-file', 'o'],
    [code.slice(0, -1)],
    [`tenant-${code}`],
    [code.replace('hsm', 'key')],
  ])
    assert.deepEqual([(await run('add', ...args)).code, written()], [2, before], args.join(' '));
  assert.equal((await run('add', code, '--zones', 'us-east-1a')).code, 0);
});

test('without a configuration file, an invalid option also leaves the code unspent', async (t) => {
  const { cwd, run, newCode } = await setUp(t, '');
  const code = await newCode();
  rmSync(join(cwd, 'lockholm.yaml'));
  for (const option of ['--zones', '--account'])
    assert.equal((await run('add', code, '--key-file', 'first', option, 'nowhere')).code, 2, option);
  assert.equal((await run('add', code, '--key-file', 'second', '--zones', 'us-east-1a')).code, 0);
});

test('an init that fails lists its completed steps, and the code that it has used', async (t) => {
  const { cwd, newCode } = await setUp(t, 'log-level: warn\n');
  const code = await newCode();
  const unreachable = code.replace(/^[^/]+/, 'key-host@127.0.0.1:1');
  const ports = `--listen ${await freeAddress()} --admin-listen ${await freeAddress()} --console-listen off`;
  const init = `init --machine ${code},${unreachable} --folder new --allow-single-disk yes --jurisdiction DE --provider nobody ${ports}`;
  const { stderr } = await lockholm(init.split(' '), { cwd, env: { HOME: cwd } });
  assert.match(stderr, /left behind.*hsm-host\S+ is done.*was exchanged.*key-host-key\) failed/s);
});

test('add replaces no file but a key of that kind, such as the seal', async (t) => {
  const { cwd, run, newCode, written } = await setUp(t, 'log-level: warn\n');
  const [code, before, file] = [await newCode(), written(), join(cwd, 'precious')];
  for (const text of ['a seal', keyLine(randomBytes(32), KEY_HOST)]) {
    writeFileSync(file, text, { mode: 0o600 });
    const { code: exitCode } = await run('add', code, '--key-file', file);
    assert.deepEqual([exitCode, readFileSync(file, 'utf8'), written()], [2, text, before]);
  }
  writeFileSync(file, keyLine(randomBytes(32), HSM_HOST));
  assert.equal((await run('add', code, '--key-file', file)).code, 0);
});

test('add takes the code from standard input, where no other process sees it', async (t) => {
  const { cwd, key, newCode } = await setUp(t, 'log-level: warn\n');
  const input = `${await newCode()}\n`;
  const { code, stderr } = await lockholm(['machine', 'add', '-', '--key-file', 'key'], { cwd, input });
  assert.equal(code, 0, stderr);
  assert.deepEqual(await readPresharedKey(join(cwd, 'key')), key);
});

test('init and seal move take the code from standard input too', async (t) => {
  const { cwd, newCode } = await setUp(t, 'log-level: warn\n');
  const init =
    '--machine - --dry-run --folder new --allow-single-disk yes --jurisdiction DE --provider nobody --listen 127.0.0.1:0';
  const input = `${await newCode()}\n`;
  const planned = await lockholm(['init', ...init.split(' ')], { cwd, input, env: { HOME: cwd } });
  assert.match(planned.stdout, /kind: hsm-host/, planned.stderr);
  const moved = await lockholm(['seal', 'move', '--machine', '-'], { cwd, input });
  assert.match(moved.stderr, /Give the code of a key host/);
});

test('the change that doctor suggests for a key host keeps the other machines', async (t) => {
  const hsmHost = { kind: 'hsm-host', address: 'h:1', key: '/h' };
  const keyHost = { kind: 'key-host', address: 'k:1', key: '/k' };
  const { cwd, run, written } = await setUp(t, `machines: ${JSON.stringify([keyHost, hsmHost])}\n`);
  const change = changeOfKeyHost(loadSettingsFile(join(cwd, 'lockholm.yaml')), { address: 'k:2' });
  assert.equal((await run('set', change)).code, 0);
  assert.deepEqual(parse(written()), { machines: [{ ...keyHost, address: 'k:2' }, hsmHost] });
});

test('settings in the data folder of a server with a key host in machines are not obeyed', async (t) => {
  const { cwd, register } = await setUp(t, 'machines: [{kind: key-host, address: k:1, key: /k}]\n');
  mkdirSync(join(cwd, 'data'));
  writeFileSync(join(cwd, 'data', 'lockholm.yaml'), '');
  const { code } = await inThisProcess(register, ['set', 'log-level=warn'], { cwd: join(cwd, 'data') });
  assert.equal(code, 2);
});
