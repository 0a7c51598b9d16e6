/**
 * The units that we ship run under a real systemd, with the commands of their guides. The tests run in their
 * order.
 */

import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { shellBlocks } from '../../support/documents.ts';
import { createNetwork, requireMachines } from '../../support/machines.ts';
import { ADD_HOST } from '../../support/on-premises-guide.ts';
import { logIn, startHost } from './hosts.ts';

await requireMachines();
const network = await createNetwork();
after(() => network[Symbol.asyncDispose]());
const server = await network.startMachine('keys');
await server.install();
const hsms = await network.startMachine('hsms');
await hsms.install();
const backups = network.createDisk();
await server.mount(backups, '/mnt/backups');
await server.mount(network.createDisk(64), '/mnt/seal');
await server.mount(network.createDisk(64), '/media/safe');

const asTenant = { env: { AWS_SHARED_CREDENTIALS_FILE: '/media/safe/lockholm/credentials' } };
const CREATE_KEY = 'AWS_MAX_ATTEMPTS=1 aws kms create-key';
const blockWith = (page: string, text: string): string =>
  shellBlocks(page).find((block) => block.includes(text)) ?? assert.fail(`${page} has no block with ${text}`);

test('the commands of the production guide give a service that creates keys', async () => {
  const [setUp = ''] = shellBlocks('docs/deployment/production-setup.md');
  // These machines have no identity provider. test/cli/init-sign-in.system.test.ts runs that line.
  await server.run(setUp.replace(/--sign-in .*/, '--hsm-allow-list 10.0.0.0/8 \\'));
  await server.waitFor('lockholm key create first', asTenant);
});

test('the server and the socket for staff return after a reboot', async () => {
  await server.run(`
    useradd --create-home sam
    ${blockWith('docs/audit/multi-party-approval.md', 'systemctl').replace('NAME', 'sam')}`);
  await server.reboot();
  await server.waitFor('aws kms encrypt --key-id alias/first --plaintext aGk=', asTenant);
  const staffCommands = blockWith('docs/audit/multi-party-approval.md', 'account list');
  assert.match(await server.run(staffCommands, { user: 'sam' }), /000000000000/);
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

test('the shipped unit and settings start a server, and reload it', async () => {
  await hsms.run(blockWith('docs/deployment/configuration.md', 'useradd'));
  await hsms.run(`
    systemctl start lockholm
    lockholm admin wait --config /etc/lockholm.yaml
    systemctl reload lockholm
    systemctl stop lockholm
    [ $(systemctl show --value --property Result lockholm) = success ]
    rm -r /var/lib/lockholm/data /var/lib/lockholm-seal/*`);
});

const inCluster = (script: string): string =>
  `cd cluster; . /opt/lockholm/examples/hsm/common.sh; export AWS_PROFILE=shop\n${script}`;
const UNLOCK = inCluster('lockholm hsm unlock --unlock-code-file unlock-code.txt');

test('a host of HSMs that has run by hand keeps its cluster as a service', async () => {
  const profile = await server.run(`cat ${asTenant.env.AWS_SHARED_CREDENTIALS_FILE}`);
  await server.copyTo(hsms, '/media/safe/lockholm/ca.pem');
  await hsms.run('mkdir .aws; cat > .aws/credentials', { input: profile.replace('[default]', '[shop]') });
  await startHost(
    hsms,
    `lockholm serve --as tenant-hsm-host --machines '[{kind: server, profile: shop}]' --data hsms`,
  );
  await hsms.run(`
    mkdir cluster; cd cluster
    AWS_PROFILE=shop bash /opt/lockholm/examples/hsm/create-cluster.sh
    systemctl stop host`);
  await hsms.run(`${ADD_HOST} --data hsms`, await logIn(hsms, 'root'));
  await hsms.waitFor(UNLOCK);
});

const token = (options: string): string => `
  export P11_KIT_SERVER_ADDRESS=unix:path=/run/lockholm-pkcs11.sock
  pkcs11-tool --module /usr/lib/*/pkcs11/p11-kit-client.so --login --pin env:PIN ${options}`;

test('the PKCS#11 bridge serves only its group, and it and the HSMs return after a reboot', async () => {
  await hsms.run('useradd --create-home app; useradd --create-home other');
  await hsms.run(
    inCluster(`
    export LOCKHOLM_HSM_USER=admin LOCKHOLM_HSM_PASSWORD=$(cat admin-password.txt)
    ${blockWith('docs/kms/cloudhsm-clusters.md', 'user create')}
    ${blockWith('docs/kms/pkcs11.md', 'systemctl').replace('NAME', 'app').replace('ADDRESSES', '$LOCKHOLM_HSM')}`),
  );
  const env = { PIN: `alice:${(await hsms.run('cat cluster/alice-password.txt')).trim()}` };
  await hsms.run(token('--keypairgen --key-type EC:prime256v1 --label web --id 02'), { user: 'app', env });
  assert.notEqual((await hsms.attempt(token('--list-objects'), { user: 'other', env })).code, 0);
  await hsms.reboot();
  await hsms.waitFor(UNLOCK);
  assert.match(await hsms.run(token('--list-objects'), { user: 'app', env }), /label: +web/);
});

test('applications get an error from a bridge that cannot start, and do not wait for ever', async () => {
  await hsms.run('rm /etc/lockholm-pkcs11.crt; systemctl stop lockholm-pkcs11.service');
  assert.notEqual(
    (await hsms.attempt(token('--list-objects'), { user: 'app', env: { PIN: 'a:b' } })).code,
    0,
  );
  assert.match(
    await hsms.run('journalctl --unit lockholm-pkcs11.service'),
    /lockholm: .*lockholm-pkcs11\.crt/,
  );
});
