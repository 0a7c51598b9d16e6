/** The units that we ship run under a real systemd, with the commands of their guides. The tests run in their order. */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { shellBlocks } from '../support/documents.ts';
import { createNetwork, requireMachines } from '../support/machines.ts';

await requireMachines();
const network = await createNetwork();
after(() => network[Symbol.asyncDispose]());
const server = await network.startMachine('keys');
await server.install();
const backups = network.createDisk();
await server.mount(backups, '/mnt/backups');
await server.mount(network.createDisk(64), '/mnt/seal');
await server.mount(network.createDisk(64), '/media/safe');

const asTenant = { env: { AWS_SHARED_CREDENTIALS_FILE: '/media/safe/lockholm/credentials' } };
const CREATE_KEY = 'AWS_MAX_ATTEMPTS=1 aws kms create-key';
const STAFF_COMMAND = 'lockholm account list --data /run/lockholm-staff';

test('the commands of the production guide give a service that creates keys', async () => {
  const [setUp = ''] = shellBlocks('docs/operate/production.md');
  await server.run(`for name in ana ben cho; do ssh-keygen -q -t ed25519 -N '' -f $name; done\n${setUp}`);
  await server.waitFor('lockholm key create first', asTenant);
});

test('the server, the socket for staff and the volume host return after a reboot', async () => {
  const volumeHost = shellBlocks('docs/operate/volume-host.md').find((block) => block.includes('systemctl'));
  await server.run(`
    ${volumeHost}
    # Unlike a real volume host, this one shares its machine with a server, which has the default port for clients.
    mkdir /etc/systemd/system/lockholm-volumes.service.d
    printf '[Service]\\nEnvironment=LOCKHOLM_VOLUME_LISTEN=127.0.0.1:10810\\n' > /etc/systemd/system/lockholm-volumes.service.d/port.conf
    groupadd lockholm-staff
    useradd --create-home --groups lockholm-staff sam
    cp /opt/lockholm/packaging/lockholm-staff.* /etc/systemd/system/
    systemctl enable --now lockholm-staff.socket`);
  await server.reboot();
  await server.waitFor('aws kms encrypt --key-id alias/first --plaintext aGk=', asTenant);
  assert.match(await server.run(STAFF_COMMAND, { user: 'sam' }), /000000000000/);
  await server.waitFor('systemctl is-active lockholm-volumes; : < /dev/tcp/keys.example.com/4570');
  await server.run('systemctl reload lockholm');
});

test('a backup disk that drops out is not called damaged, and works without a restart once it is back', async () => {
  const mainPid = () => server.run('systemctl show --property MainPID lockholm');
  const before = await mainPid();
  await server.failDisk('/mnt/backups');
  await server.attempt(CREATE_KEY, asTenant);
  const status = await server.waitFor(
    'lockholm status > shown || true; grep -E "EIO|I/O error" shown; cat shown',
  );
  assert.doesNotMatch(status, /damaged/);
  await server.unmount('/mnt/backups');
  await server.mount(backups, '/mnt/backups');
  await server.waitFor(CREATE_KEY, asTenant);
  assert.equal(await mainPid(), before);
});

test('the service can use a repository that root creates on a replacement disk', async () => {
  await server.failDisk('/mnt/backups');
  await server.unmount('/mnt/backups');
  await server.mount(network.createDisk(), '/mnt/backups');
  await server.run('lockholm backup init /mnt/backups/lockholm');
  await server.waitFor(CREATE_KEY, asTenant);
  assert.match(await server.waitFor('lockholm backup drill'), /The drill passed/);
});
