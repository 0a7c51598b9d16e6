/**
 * The test machines do what other tests rely on. Without this, a machine that was not really lost would prove
 * nothing.
 */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { createNetwork, requireMachines } from '../../support/machines.ts';

await requireMachines();
const network = await createNetwork();
after(() => network[Symbol.asyncDispose]());
const [client, server] = await Promise.all([network.startMachine('client'), network.startMachine('server')]);
const disk = network.createDisk();

const LISTEN = `printf '[Socket]\\nListenStream=7\\nAccept=yes\\n[Install]\\nWantedBy=sockets.target\\n' > /etc/systemd/system/hello.socket
  printf '[Service]\\nExecStart=hostname\\nStandardOutput=socket\\n' > /etc/systemd/system/hello@.service
  systemctl enable --now hello.socket`;
const ASK = `timeout 2 bash -c 'cat < /dev/tcp/server.example.com/7'`;

test('a machine that is cut off does not answer until it is reconnected', async () => {
  await server.run(LISTEN);
  assert.equal(await client.waitFor(ASK), 'server\n');
  await server.disconnect();
  assert.notEqual((await client.attempt(ASK)).code, 0);
  await server.reconnect();
  await client.waitFor(ASK);
});

test('a reboot keeps files, disks and enabled units, and nothing else', async () => {
  await server.mount(disk, '/mnt/disk');
  await server.run('touch /srv/kept /run/lost /mnt/disk/kept');
  await server.reboot();
  await server.run('test -e /srv/kept -a -e /mnt/disk/kept -a ! -e /run/lost');
  await client.waitFor(ASK);
});

test('a disk that has failed gives I/O errors, and works when it is plugged in again', async () => {
  await server.failDisk('/mnt/disk');
  assert.match((await server.attempt('touch /mnt/disk/more')).stderr, /Input\/output error/);
  await server.unmount('/mnt/disk');
  await server.mount(disk, '/mnt/disk');
  await server.run('touch /mnt/disk/more');
});

test('the replacement of a destroyed machine has its address and its disk, but not its files', async () => {
  await server.destroy();
  const replacement = await network.startMachine('server');
  await replacement.mount(disk, '/mnt/disk');
  await replacement.run(`test -e /mnt/disk/kept -a ! -e /srv/kept\n${LISTEN}`);
  await client.waitFor(ASK);
});
