/**
 * The bridge as a service: docs/kms/pkcs11.md. test/system/platforms/units.platform.test.ts runs its units.
 */
import assert from 'node:assert/strict';
import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, existsSync, mkdirSync, readFileSync, statSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { after, type TestContext, test } from 'node:test';
import { promisify } from 'node:util';
import { addressText } from '../../../src/base/net/address.ts';
import { lockholmMain } from '../../support/environment.ts';
import { TestCluster } from '../../support/hsm-cluster.ts';
import { HsmCommands } from '../../support/hsm-command.ts';
import { clientModule } from '../../support/p11-kit.ts';
import { waitFor } from '../../support/polling.ts';
import { requirePrograms } from '../../support/programs.ts';
import { root } from '../../system/clients/environment.ts';
import { PIN } from './application.ts';

await requirePrograms('p11-kit', 'systemd-socket-activate');
const cluster = new TestCluster();
after(() => cluster.remove());
const hsm = await cluster.active();
const commands = new HsmCommands(cluster, hsm);
const bridge = [lockholmMain, 'hsm', 'pkcs11'];
const environment = () => ({
  LOCKHOLM_HSM: addressText(hsm.address),
  LOCKHOLM_HSM_TRUST_ANCHOR: commands.path('customerCA.crt'),
  XDG_STATE_HOME: commands.path('state'),
});

/** Starts a program. Returns a function that waits until it has printed a text. */
function start(t: TestContext, program: string, args: readonly string[], env: NodeJS.ProcessEnv = {}) {
  const child: ChildProcess = spawn(program, args, {
    env: { PATH: process.env.PATH, ...environment(), ...env },
    cwd: cluster.folder,
  });
  t.after(() => child.kill());
  let printed = '';
  for (const stream of [child.stdout, child.stderr])
    stream?.on('data', (chunk) => {
      printed += chunk;
    });
  return (text: string) => waitFor(text, () => printed.includes(text));
}

test('the start limit is reached by a bridge that keeps failing', () => {
  const unit = readFileSync(join(root, 'packaging', 'lockholm-pkcs11.service'), 'utf8');
  const [unitSection = '', serviceSection = ''] = unit.split('[Service]');
  const setting = (section: string, name: string) =>
    Number(
      section
        .split('\n')
        .find((line) => line.startsWith(`${name}=`))
        ?.slice(name.length + 1),
    );
  // A failing start may take as long as a handshake's timeout. With systemd's default interval, it would
  // restart for ever.
  const secondsOfStart = setting(serviceSection, 'RestartSec') + 10;
  assert.ok(
    setting(unitSection, 'StartLimitBurst') * secondsOfStart < setting(unitSection, 'StartLimitIntervalSec'),
  );
});

test('the bridge waits for a server that is down, and for one HSM although another is refused', async (t) => {
  const waits = (args: readonly string[], env: NodeJS.ProcessEnv) =>
    start(t, process.execPath, [...bridge, ...args], env)('waiting for an HSM');
  const other = new TestCluster('cluster-otherother2');
  t.after(() => other.remove());
  const refused = addressText((await other.first()).address);
  await waits(['--cluster-id', cluster.clusterId, '--data', commands.path('no-server')], {
    LOCKHOLM_HSM: undefined,
  });
  await waits([], { LOCKHOLM_HSM: `127.0.0.1:1,${refused}` });
  // Waiting would not cure this.
  await commands.fails(1, /./, 'pkcs11', '--hsm', refused);
});

test('with a socket from systemd, an application waits until the HSM is unlocked', async (t) => {
  await hsm.kill();
  await hsm.start();
  const socket = commands.path('activated.sock');
  const variables = Object.keys(environment()).flatMap((name) => ['--setenv', name]);
  const prints = start(t, 'systemd-socket-activate', [
    '--listen',
    socket,
    ...variables,
    process.execPath,
    ...bridge,
  ]);
  await prints('Listening');
  const application = connect(socket);
  t.after(() => application.destroy());
  application.write(Buffer.of(1));
  await prints('waiting for an HSM');
  assert.equal(application.bytesRead, 0);
  await cluster.unlock(hsm);
  assert.deepEqual(await once(application, 'data'), [Buffer.of(1)]);
});

test('the socket gets the owner and the group that are named', async (t) => {
  const isRoot = process.getuid?.() === 0;
  const [uid, gid] = isRoot ? [65534, 64123] : [process.getuid?.(), process.getgid?.()];
  const socket = commands.path('shared.sock');
  const owners = ['--socket-owner', `${uid}`, '--socket-group', `${gid}`];
  await start(t, process.execPath, [...bridge, '--socket', socket, ...owners])('is served');
  const found = statSync(socket);
  assert.deepEqual([found.uid, found.gid, found.mode & 0o777], [uid, gid, 0o660]);
  await commands.fails(2, /need --socket/, 'pkcs11', ...owners);
  await start(t, process.execPath, [...bridge, '--socket', 'other.sock', '--socket-group', 'no-such-group'])(
    'cannot be given',
  );
  assert.ok(!existsSync(commands.path('other.sock')));
});

test('a client that connects before the socket has its group is disconnected', async (t) => {
  mkdirSync(commands.path('bin'));
  chmodSync(
    commands.write(
      'bin/chown',
      '#!/bin/sh\n: > listening\nwhile [ -d bin ] && [ ! -e connected ]; do sleep 0.05; done\n',
    ),
    0o700,
  );
  const socket = commands.path('early.sock');
  const prints = start(t, process.execPath, [...bridge, '--socket', socket, '--socket-group', 'any'], {
    PATH: `${commands.path('bin')}:${process.env.PATH}`,
  });
  await waitFor('the socket', () => existsSync(commands.path('listening')));
  const early = connect(socket);
  const closed = once(early.resume(), 'close');
  await once(early, 'connect');
  commands.write('connected', '');
  await Promise.all([closed, prints('is served')]);
});

test('through p11-kit, a call of 4 MiB succeeds, and one that is too large fails alone', async (t) => {
  const socket = commands.path('large.sock');
  const prints = start(t, process.execPath, [...bridge, '--socket', socket]);
  await prints('is served');
  const sizes = [4 * 1024 * 1024, 17 * 1024 * 1024, 16].map(String);
  const { stdout } = await promisify(execFile)(
    process.execPath,
    [join(import.meta.dirname, 'large-calls.ts'), clientModule(), PIN, ...sizes],
    { env: { P11_KIT_SERVER_ADDRESS: `unix:path=${socket}` } },
  );
  assert.equal(stdout, `${sizes[0]}\nCKR_DATA_LEN_RANGE\n16\n`);
  await prints('C_Encrypt returned CKR_DATA_LEN_RANGE');
});
