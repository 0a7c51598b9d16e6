/**
 * Runs docs/kms/on-premises-hsms.md as a tenant, across a slow and lossy network. The HSM host is behind a NAT
 * router, and its owner is not root. The server and the tenant's application each have a machine on the
 * router's public side. Every `lockholm` command that sets up or repairs the host comes from the guide, or
 * from the output of another command, with `--yes` in place of a confirmation. The tests run in their order.
 */

import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import type { Run } from '../../support/documents.ts';
import { createNetwork, type Machine, type RunOptions, requireMachines } from '../../support/machines.ts';
import { ADD_HOST, createStore, forTenant } from '../../support/on-premises-guide.ts';
import { waitFor } from '../../support/polling.ts';
import { printedCommand } from '../../support/printed-commands.ts';
import { requirePrograms } from '../../support/programs.ts';
import { logIn } from './hosts.ts';
import { DELAY_MS, LOSS_PERCENT, Router } from './router.ts';

await requireMachines();
await requirePrograms('nft', 'ping', 'wirefilter');
const SECRETS = '/media/secrets';
const HOST_PORT = 2220;
const HSM_PORTS = '2221-2229';
/** The machines share the clock of the test's host, which may not be synchronised. */
const DOCTOR = 'lockholm doctor --accept clock';

const network = await createNetwork(['age', 'awscli', 'openssh-client', 'openssl']);
after(() => network[Symbol.asyncDispose]());
const secretsDisk = network.createDisk(64);
const router = new Router(network, 'office');
await router.start();
const [server, application] = await Promise.all([network.startMachine('keys'), network.startMachine('app')]);
let host: Machine;
let owner: RunOptions;
await Promise.all([server.install(), application.install(), startHost()]);

/** Boots a machine in the office that has only the package and a user. */
async function startHost(): Promise<void> {
  host = await router.startMachine('hsms', `{ ${HOST_PORT}, ${HSM_PORTS} }`);
  await host.install();
  await host.run('useradd --create-home tina');
  owner = await logIn(host, 'tina');
}

/** Runs a script as the host's owner, and returns all of its output. */
const asOwner = (script: string): Promise<string> => host.run(`exec 2>&1\n${script}`, owner);

/** Like `asOwner`, for a command that must fail. */
async function failure(command: string): Promise<string> {
  const { code, stdout } = await host.attempt(`exec 2>&1\n${command}`, owner);
  assert.notEqual(code, 0, `${command}\n${stdout}`);
  return stdout;
}

/** Gives the host's owner a profile, from the join file that the tenant keeps on another machine. */
async function importJoinFile(): Promise<void> {
  const input = await application.run('cat shop.join');
  await host.run('umask 077; cat > shop.join; lockholm login shop.join --trust-sender', { ...owner, input });
}

/**
 * Connects the disk with the secrets while `work` runs. If `work` returns a command that records their
 * removal, runs that afterwards.
 */
async function withSecrets(work: () => Promise<string>): Promise<string> {
  await host.mount(secretsDisk, SECRETS);
  await host.run(`chown tina: ${SECRETS}; chmod 700 ${SECRETS}`);
  const output = await work();
  await host.unmount(SECRETS);
  const [recordRemoval] = /aws cloudhsmv2 tag-resource .*/.exec(output) ?? [];
  if (recordRemoval !== undefined) await asOwner(recordRemoval);
  return output;
}

/** The option that the guide adds to `init` behind NAT. */
const ADDRESS = '--address office.example.com';

const APPLICATION = { env: { AWS_PROFILE: 'shop', AWS_MAX_ATTEMPTS: '1' } };
const createKey = (name: string): Promise<Run> =>
  application.attempt(`lockholm key create ${name} --key-store vault`, APPLICATION);
const readFirst = (): Promise<Run> => application.attempt('aws s3 cp s3://papers/papers -', APPLICATION);

/** The aliases of the keys that were acknowledged. Each key encrypts an object with the same name. */
const keys: string[] = [];

async function storeUnder(name: string): Promise<void> {
  await application.run(
    `head -c 100000 /dev/urandom > written/${name}
    aws s3 cp --quiet written/${name} s3://papers --sse aws:kms --sse-kms-key-id alias/${name}`,
    APPLICATION,
  );
  keys.push(name);
}

async function write(name: string): Promise<void> {
  const { code, stderr } = await createKey(name);
  assert.equal(code, 0, stderr);
  await storeUnder(name);
}

async function readAll(): Promise<void> {
  const script =
    'rm -rf read; aws s3 sync --only-show-errors s3://papers read; diff -r written read; ls read';
  assert.deepEqual((await application.run(script, APPLICATION)).trim().split('\n'), keys.toSorted());
}

/** Returns the objects in a list of a command's JSON output. The command runs as the application. */
async function list(command: string, name: string): Promise<readonly Record<string, string>[]> {
  return JSON.parse(await application.run(`${command} --json`, APPLICATION))[name];
}

function awaitMachines(...expected: readonly string[]): Promise<unknown> {
  const states = async () =>
    (await list('lockholm machine list', 'Machines')).map(({ State }) => State).sort();
  return waitFor(`${expected}`, async () => `${await states()}` === `${expected}`, {
    pauseMs: 2000,
    describe: states,
  });
}

/** Waits until the server, without help, uses the HSMs again. */
async function awaitRecovery(): Promise<void> {
  await awaitMachines('connected');
  await waitFor('a read', async () => (await readFirst()).code === 0, { pauseMs: 2000, describe: readFirst });
}

/** Asserts that the HSMs and the backup have every KMS key, and that neither side reports a problem. */
async function assertHealthy(): Promise<void> {
  await readAll();
  await withSecrets(() => asOwner(forTenant('key-store drill')));
  await asOwner(DOCTOR);
  await server.run('lockholm status --check');
}

test('the link delays and loses packets', async (t) => {
  const sent = 2000;
  const summary = await host.probe(`ping -n -q -c ${sent} -i 0.002 -W 5 ${server.address}`);
  t.diagnostic(summary);
  const [, received, fastest] = (/(\d+) received.* = ([\d.]+)\//s.exec(summary) ?? assert.fail(summary)).map(
    Number,
  );
  // `wirefilter` counts whole milliseconds.
  assert.ok(Number(fastest) >= 2 * (DELAY_MS - 1), summary);
  // The bounds are more than four standard deviations from the mean.
  const expected = (sent * 2 * LOSS_PERCENT) / 100;
  const lost = await router.countLost();
  assert.ok(lost > expected / 4 && lost < expected * 2, `${lost} packets were lost`);
  assert.ok(sent - Number(received) >= lost, summary);
});

test('the guide sets up the host and a key store', async () => {
  await server.mount(network.createDisk(), '/mnt/backups');
  await server.mount(network.createDisk(64), '/mnt/seal');
  await server.mount(network.createDisk(64), '/media/safe');
  await server.run(`
    lockholm init --public-url https://keys.example.com:4566 --seal /mnt/seal/seal --backup /mnt/backups/lockholm \\
      --recovery-folder /media/safe/lockholm --jurisdiction DE --provider 'Acme Hosting' --provider-jurisdiction US \\
      --self-hosted no --hsm-allow-list ${router.address}
    systemctl enable --now lockholm
    lockholm backup drill --seal /media/safe/lockholm/seal
    lockholm account create --name shop --out shop.join`);
  await server.copyTo(application, 'shop.join');
  await application.run('lockholm login shop.join --trust-sender');
  await importJoinFile();

  await asOwner(`${ADD_HOST} ${ADDRESS}`);
  await withSecrets(() => asOwner(createStore(`${SECRETS}/lockholm`)));
  await awaitMachines('connected');
  await application.run('mkdir written; aws s3 mb s3://papers', APPLICATION);
  await storeUnder('papers');
  await assertHealthy();
});

test('the router translates addresses, and has no hairpin NAT', async () => {
  const listed = await host.run(`ss --no-header -tn state established 'sport = :${HOST_PORT}'`);
  assert.match(listed, new RegExp(`${host.address}:${HOST_PORT} +${server.address}:`));
  assert.match(await server.run('ss --no-header -tn'), new RegExp(` ${router.address}:${HOST_PORT}\\b`));
  const connect = (from: Machine, to: string) => from.attempt(`: < /dev/tcp/${to}/${HOST_PORT}`);
  assert.match((await connect(server, host.address)).stderr, /Network is unreachable/);
  assert.match((await connect(host, router.address)).stderr, /Connection refused/);
  const events = await server.run('lockholm audit tail --event AddHsmMachine --json');
  assert.ok(events.includes(`"${router.address}"`) && !events.includes(host.address), events);
});

test('the provider and its government can use the key, but cannot obtain it', async () => {
  await asOwner('lockholm custody declare --jurisdiction DE --profile shop');
  await application.run('lockholm key create ordinary', APPLICATION);
  for (const who of ['provider', 'US government'])
    for (const [key, level] of Object.entries({ papers: 'until-revoked', ordinary: 'permanently' })) {
      const question = `lockholm custody ask '${who}' alias/${key} --json`;
      const { stdout } = await application.attempt(question, APPLICATION);
      assert.equal(JSON.parse(stdout).Level, level, stdout);
    }
});

test('calls fail during an outage, and work afterwards without a command', async () => {
  await router.block();
  await awaitMachines('not-connected');
  assert.match((await readFirst()).stderr, /KMSInvalidStateException/);
  await router.unblock();
  await awaitRecovery();
  await write('after-outage');
  await assertHealthy();
});

const partitions = {
  'the reply of the HSMs': `tcp sport ${HSM_PORTS}`,
  'the copy for the backup': `tcp sport ${HOST_PORT}`,
};
for (const [index, [lost, match]] of Object.entries(partitions).entries())
  test(`CreateKey fails if a partition cuts off ${lost}, and can be repeated`, async () => {
    const name = `partition-${index}`;
    const hsmFiles = () => asOwner('cksum lockholm-hsms/data/hsm/*/log');
    const kmsKeys = () => application.run('aws kms list-keys', APPLICATION);
    const before = { hsmFiles: await hsmFiles(), kmsKeys: await kmsKeys() };
    // Only packets from the host are dropped, so the request still arrives.
    await router.block(`iifname lan ${match}`);
    const { code, stderr } = await createKey(name);
    assert.equal(code, 1, stderr);
    assert.notEqual(
      await hsmFiles(),
      before.hsmFiles,
      'The partition began before the HSMs had the request.',
    );
    await router.unblock();
    await awaitRecovery();
    assert.equal(await kmsKeys(), before.kmsKeys);
    await write(name);
    await assertHealthy();
  });

test('after a reboot that ends before the network is up, the printed commands unlock the HSMs', async () => {
  await host.shutDown();
  await host.takeSnapshot();
  await awaitMachines('not-connected');
  const route = await host.probe('ip route show default');
  await host.probe('ip route delete default');
  await host.boot();
  await host.waitFor('[ "$(systemctl --user show lockholm --property NRestarts --value)" -gt 0 ]', owner);
  await host.probe(`ip route add ${route}`);
  await awaitMachines('connected');
  assert.match((await readFirst()).stderr, /KMSInvalidStateException.*locked/s);
  const findings = await failure(DOCTOR);
  // The first command unlocks one HSM by its address, and the second all others.
  const commands = ['hsm unlock', 'key-store unlock'].map((words) => printedCommand(findings, words));
  await withSecrets(() => asOwner(commands.join('\n')));
  await write('after-reboot');
  await assertHealthy();
});

test('a machine that is reverted to a snapshot gets the later keys back', async () => {
  await host.revert();
  await awaitMachines('connected');
  await withSecrets(async () => {
    const unlocked = await failure(printedCommand(await failure(DOCTOR), 'key-store unlock'));
    assert.match(unlocked, /REVERTED/);
    assert.match(await failure(DOCTOR), /lockholm key-store restore/);
    assert.match((await server.attempt('lockholm status --check')).stdout, /HsmReverted/);
    const refused = await failure(printedCommand(unlocked, 'key-store restore'));
    return asOwner(`${printedCommand(refused, 'init --as')} --yes`);
  });
  await write('after-revert');
  await assertHealthy();
});

test('a new machine replaces a lost one, with the key that was created last', async () => {
  await write('last');
  await host.destroy();
  await startHost();
  await importJoinFile();
  await withSecrets(() => asOwner(`${forTenant('--restore')} ${ADDRESS} --yes`));
  await awaitMachines('connected', 'marked-lost');
  await write('after-replacement');
  await assertHealthy();
});

test('after a change of the public address, a restart of the service reconnects the host', async () => {
  const awaitState = (state: string) =>
    application.waitFor(`lockholm machine list --json | grep '"${state}"'`, APPLICATION);
  await router.changeAddress();
  await awaitState('not-connected');
  const changed = await server.run(`lockholm admin set hsm-allow-list=${router.address}`);
  await server.run(printedCommand(changed, 'admin reload'));
  await asOwner('systemctl --user restart lockholm');
  await awaitState('connected');
  const findings = await failure(DOCTOR);
  const commands = ['custody declare', 'key-store unlock'].map((words) => printedCommand(findings, words));
  await withSecrets(() => asOwner(commands.join('\n')));
  await write('after-new-address');
  await assertHealthy();
});
