/**
 * Runs docs/operations/upgrading.md under systemd, from the real package of 0.5.0. The server has a key host,
 * and a key store in a device. A second key store is on the tenant's machine. The setup uses former names of
 * settings and commands, which 0.5.0 accepts. The tests run in their order.
 */
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { after, type TestContext, test } from 'node:test';
import { shellBlocks } from '../../support/documents.ts';
import { earlierPackage } from '../../support/earlier-release.ts';
import { createNetwork, type Machine, requireMachines } from '../../support/machines.ts';
import { requirePrograms } from '../../support/programs.ts';
import { findModule } from '../../support/tokens.ts';
import { logIn, startHost } from './hosts.ts';

await requireMachines();
await requirePrograms('softhsm2-util');
const earlier = await readFile(await earlierPackage());
const network = await createNetwork();
after(() => network[Symbol.asyncDispose]());
const [server, keyHost, tenant] = await Promise.all([
  network.startMachine('keys'),
  network.startMachine('vault'),
  network.startMachine('shop'),
]);

const blockWith = (text: string): string =>
  shellBlocks('docs/operations/upgrading.md').find((block) => block.includes(text)) ?? assert.fail(text);
const unpack = (machine: Machine) => machine.attempt(`cd /srv/release\n${blockWith('tar -xzf')}`);
const swap = (machine: Machine) => machine.run(blockWith('> /opt/lockholm/stopped-at'));

/** The device's owner works on the server, because its HSMs can be reached only from there. */
const asOwner = { env: { AWS_SHARED_CREDENTIALS_FILE: '/media/safe/lockholm/credentials' } };
const unlockDevice = () => server.waitFor('lockholm key-store restore safe', asOwner);

/** Defines `s3` and `kms`, which do not repeat a call. The AWS CLI starts too slowly to measure a pause. */
const CLIENT = `
  user=$(sed -n 's/^aws_\\(access_key_id\\|secret_access_key\\) *= *//p' .aws/credentials | head -n 2 | paste -sd:)
  url=https://keys.example.com:4566
  call() { curl --silent --show-error --fail --max-time 30 --cacert /srv/ca.pem --user "$user" --aws-sigv4 aws:amz:us-east-1:"$@"; }
  s3() { call s3 --header x-amz-content-sha256:UNSIGNED-PAYLOAD "$@"; }
  kms() { call kms --header content-type:application/x-amz-json-1.1 --header x-amz-target:TrentService.$1 --data '{}' $url; }`;

/** Each writer uses the key with its name, except that `new` creates a key for each object. */
const WRITERS = ['ordinary', 'new', 'device', 'tenant'];

/** Stores objects whose content is their name, which ends in the time, and lists the acknowledged. */
const WRITER = `${CLIENT}
  set -o pipefail
  while sleep 0.5; do
    key=alias/$1
    [ $1 != new ] || key=$(kms CreateKey | sed 's/.*"KeyId":"\\([^"]*\\)".*/\\1/') || continue
    name=$1-$(date +%s%3N)
    s3 $url/papers/$name --request PUT --data $name --header x-amz-server-side-encryption:aws:kms \\
      --header x-amz-server-side-encryption-aws-kms-key-id:$key && echo $name >> written
  done`;

/** Waits until each writer has had another object acknowledged. */
async function awaitWrites(): Promise<void> {
  const next = Number(await tenant.run('wc -l < written')) + 1;
  await tenant.waitFor(`[ $(tail -n +${next} written | cut -d- -f1 | sort -u | wc -l) = ${WRITERS.length} ]`);
}

/** Reads each object of a list, and so uses each key. */
const assertReadable = (list: string) =>
  tenant.run(`${CLIENT}\ns3 --write-out '\\n' $(sed "s,^,$url/papers/," ${list}) | diff ${list} -`);

/** Runs the writers before, during and after `event`, and then reads all that was ever acknowledged. */
async function underWriters(t: TestContext, event: () => Promise<unknown>): Promise<void> {
  const began = Date.now();
  for (const name of WRITERS)
    await tenant.run(`systemd-run --quiet --collect --unit=writer-${name} --same-dir bash writer ${name}`);
  try {
    await awaitWrites();
    await event();
    await awaitWrites();
  } finally {
    await tenant.run("systemctl stop 'writer-*'");
  }
  await assertReadable('written');
  for (const name of WRITERS) {
    const lines = await tenant.run(`sed -n 's/^${name}-//p' written`);
    const times = lines.split('\n').flatMap((line) => (Number(line) >= began ? Number(line) : []));
    const longest = Math.max(0, ...times.map((time, index) => time - (times[index - 1] ?? time)));
    t.diagnostic(`${name}: ${times.length} writes, at most ${longest} ms apart`);
  }
}

/** The machines share the clock of the host, which may not be synchronised, and a test must not set it. */
const TIMEDATECTL = '#!/bin/sh\necho yes\n';

/** Expects `doctor` to find no problem, and returns the checks that have a note. */
async function notesOf(machine: Machine, options = {}): Promise<readonly string[]> {
  const { Findings } = JSON.parse(await machine.waitFor('lockholm doctor --json', options));
  return Findings.flatMap(({ Check, Level }: Record<string, string>) => (Level === 'note' ? Check : []));
}

/** Runs the command that `doctor` prints for a check of the server. */
async function followDoctor(check: string): Promise<void> {
  const { Findings } = JSON.parse((await server.attempt('lockholm doctor --json')).stdout);
  await server.run(Findings.find(({ Check }: Record<string, string>) => Check === check).Command);
}

async function setUpDevice(): Promise<void> {
  const module = '/usr/local/lib/libsofthsm2.so';
  await server.run(`cat > ${module}`, { input: await readFile(findModule('softhsm/libsofthsm2.so')) });
  await server.run(`
    mkdir -p /etc/lockholm /var/lib/softhsm
    echo 'directories.tokendir = /var/lib/softhsm' > /etc/softhsm2.conf
    export SOFTHSM2_CONF=/etc/softhsm2.conf
    printf pin-of-the-token > pin.txt
    pkcs11-tool --module ${module} --init-token --label lockholm --so-pin officer --init-pin --pin $(cat pin.txt)
    cat > /etc/lockholm/devices.yaml <<END
safe: {module: ${module}, token: lockholm, account: "000000000000", environment: {SOFTHSM2_CONF: $SOFTHSM2_CONF}}
END`);
}

test('version 0.5.0 serves with a key host, a device and a tenant’s machine', async () => {
  for (const machine of [server, keyHost, tenant]) {
    await machine.run(
      'mkdir /opt/lockholm; tar -xz --strip-components 1 -C /opt/lockholm; ln -s /opt/lockholm/bin/lockholm /usr/local/bin',
      { input: earlier },
    );
    await machine.run('cd /usr/local/bin; cat > timedatectl; chmod +x timedatectl', { input: TIMEDATECTL });
  }
  await keyHost.mount(network.createDisk(64), '/media/safe');
  await keyHost.run(
    `lockholm init --as-key-host --key-host-allow ${server.address} --recovery-folder /media/safe/key-host`,
  );
  for (const path of ['/var/lib/lockholm', '/mnt/backups']) await server.mount(network.createDisk(), path);
  for (const path of ['/mnt/seal', '/media/safe']) await server.mount(network.createDisk(64), path);
  await server.run('umask 077; cat > /mnt/seal/key-host-key', {
    input: await keyHost.run('cat /var/lib/lockholm-seal/key-host-key'),
  });
  await setUpDevice();
  await server.run(`
    lockholm init --public-url https://keys.example.com:4566 --backup /mnt/backups/lockholm \\
      --key-host vault.example.com:4571 --key-host-key /mnt/seal/key-host-key --recovery-folder /media/safe/lockholm \\
      --law DE --provider nobody --self-hosted yes --hsm-allow-list 10.0.0.0/8 \\
      --devices /etc/lockholm/devices.yaml --journal-retention-days 400
    chown -R lockholm: /var/lib/softhsm
    systemctl enable --now lockholm lockholm-check.timer`);
  await server.run(
    `lockholm key-store create safe --device safe --pin-file pin.txt
    lockholm key create device --key-store safe
    lockholm key create ordinary`,
    asOwner,
  );
  const profile = `${await server.run('grep -v ^ca_bundle /media/safe/lockholm/credentials')}ca_bundle = /srv/ca.pem\n`;
  await tenant.run('cat > /srv/ca.pem', { input: await server.run('cat /media/safe/lockholm/ca.pem') });
  await tenant.run('mkdir .aws; cat > .aws/credentials', { input: profile.replace('[default]', '[shop]') });
  await startHost(tenant, 'lockholm hsm host --profile shop --data hsms --provider nobody');
  await tenant.run('touch written; cat > writer', { input: WRITER });
  await tenant.run(`${CLIENT}
    lockholm key-store create vault --profile shop
    lockholm key create tenant --key-store vault --profile shop
    s3 $url/papers --request PUT
    lockholm audit verify --profile shop`);
  await server.run('lockholm backup drill');
});

test('after a first start that fails, 0.5.0 serves again with its HSMs, and nothing is lost', async (t) => {
  assert.equal((await unpack(server)).code, 0);
  await underWriters(t, async () => {
    await server.run('mv /opt/lockholm-new/dist/main.js .');
    await server.run(`${blockWith('> /opt/lockholm/stopped-at').trim()} --no-block`);
    await server.waitFor('journalctl --unit lockholm | grep MODULE_NOT_FOUND');
    await server.run(blockWith('mv -T /opt/lockholm-0.5.0 /opt/lockholm'));
    await server.run('mv main.js /opt/lockholm-new/dist');
    await unlockDevice();
  });
  assert.match(await server.run('lockholm --version'), /0\.5\.0/);
});

test('the server’s upgrade loses nothing, while its key host and the tenant’s machine run 0.5.0', async (t) => {
  await underWriters(t, async () => {
    await swap(server);
    await unlockDevice();
  });
  await server.run('cmp /etc/lockholm.yaml /etc/lockholm.yaml-0.5.0; systemctl start lockholm-check');
});

test('both key stores take new keys, and the tenant’s earlier command verifies the log', async () => {
  await server.run('lockholm key create later-device --key-store safe', asOwner);
  await tenant.run(`
    lockholm key create later-tenant --key-store vault --profile shop
    lockholm audit verify --profile shop`);
});

test('the key host’s upgrade loses nothing, and after a drill its record knows the keys', async (t) => {
  assert.equal((await unpack(keyHost)).code, 0);
  await underWriters(t, () => swap(keyHost));
  await server.run('lockholm backup drill');
  const record = await keyHost.run('lockholm machine cut-off --dry-run --since 1h --json');
  const keys = Number(await tenant.run('grep -c ^new- written'));
  assert.ok(new Set(record.match(/:key\/[\w-]+/g)).size > keys, record);
});

test('the tenant’s upgrade makes its machine a service, and loses nothing', async (t) => {
  const session = await logIn(tenant, 'root');
  await underWriters(t, async () => {
    await tenant.run('systemctl stop host; rm -r /opt/lockholm /usr/local/bin/lockholm');
    await tenant.install();
    await tenant.run(
      `lockholm init --as tenant-hsm-host --profile shop --data hsms
      lockholm key-store restore vault --profile shop`,
      session,
    );
  });
});

test('doctor finds no problem on any machine, also after the settings are rewritten', async () => {
  await server.run(`
    lockholm admin set audit-retention-days=500
    lockholm custody declare --pulled-copy Ann
    systemctl restart lockholm`);
  await unlockDevice();
  await followDoctor('recovery');
  for (const machine of [server, keyHost]) await machine.run(blockWith('MemorySwapMax'));
  assert.deepEqual(await notesOf(server), ['custodians']);
  assert.deepEqual(await notesOf(keyHost), []);
  assert.deepEqual(await notesOf(tenant, await logIn(tenant, 'root')), []);
});

test('version 0.5.0 restores all that it had acknowledged', async () => {
  await server.run(blockWith('backup restore'));
  const [promote = '', resume = ''] = blockWith('backup promote').split('\n');
  // It asks to be repeated if the first backup is slow.
  await server.waitFor(promote);
  await server.run(`${resume} --yes`);
  await unlockDevice();
  await tenant.waitFor('lockholm key-store restore vault --profile shop');
  const stoppedAt = Date.parse((await server.run('cat /opt/lockholm/stopped-at')).trim());
  await tenant.run(`awk -F- '$2 < ${stoppedAt}' written > kept; mv kept written`);
  await assertReadable('written');
});

test('version 0.5.0 then works with the upgraded machines, which can go back too', async (t) => {
  await underWriters(t, () =>
    keyHost.run(`
      systemctl stop lockholm
      mv /opt/lockholm /opt/lockholm-new; mv /opt/lockholm-0.5.0 /opt/lockholm
      systemctl start lockholm`),
  );
  await server.run('lockholm backup drill');
  await followDoctor('recovery');
  for (const machine of [server, keyHost]) await notesOf(machine);
});
