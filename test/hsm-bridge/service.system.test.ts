/** The bridge as a service: docs/use/pkcs11.md. */
import assert from 'node:assert/strict';
import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { after, type TestContext, test } from 'node:test';
import { addressText } from '../../src/hsm/client/address.ts';
import { root } from '../clients/environment.ts';
import { lockholmMain } from '../support/environment.ts';
import { TestCluster } from '../support/hsm-cluster.ts';
import { HsmCommands } from '../support/hsm-command.ts';
import { requirePrograms } from '../support/programs.ts';

await requirePrograms('systemd-analyze', 'systemd-socket-activate');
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
function start(t: TestContext, program: string, args: readonly string[]) {
  const child: ChildProcess = spawn(program, args, {
    env: { PATH: process.env.PATH, ...environment() },
    cwd: cluster.folder,
  });
  t.after(() => child.kill());
  let printed = '';
  for (const stream of [child.stdout, child.stderr])
    stream?.on('data', (chunk) => {
      printed += chunk;
    });
  return (text: string) => cluster.until(async () => printed.includes(text), text);
}

test('systemd accepts the units', () => {
  const units = ['socket', 'service'].map((kind) => {
    const unit = readFileSync(join(root, 'packaging', `lockholm-pkcs11.${kind}`), 'utf8');
    writeFileSync(
      commands.path(`lockholm-pkcs11.${kind}`),
      unit.replace('/opt/lockholm/bin/lockholm', process.execPath),
    );
    return commands.path(`lockholm-pkcs11.${kind}`);
  });
  const { status, stderr } = spawnSync('systemd-analyze', ['verify', ...units], { encoding: 'utf8' });
  assert.equal(status, 0, stderr);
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
