/**
 * Runs docs/operations/upgrading.md under systemd, from the previous release's package to that of this
 * clone. The server has a key host, and a key store in a hardware HSM. A second key store is on the tenant's
 * HSM host. The tests run in their order.
 */

import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { after, type TestContext, test } from 'node:test';
import { lockholmVersion } from '../../../src/base/files/version.ts';
import { blockWith } from '../../support/documents.ts';
import { createNetwork, type Machine, requireMachines } from '../../support/machines.ts';
import { NEXT_VERSION, nextPackage } from '../../support/next-version.ts';
import { builtPackage } from '../../support/package.ts';
import { PREVIOUS_VERSION, previousPackage } from '../../support/previous-release.ts';
import { requirePrograms } from '../../support/programs.ts';
import { findModule } from '../../support/tokens.ts';
import { logIn } from './hosts.ts';
import { TAG_SECRETS_ELSEWHERE } from './secrets.ts';

await requireMachines();
await requirePrograms('dpkg-deb', 'softhsm2-util');
const current = await readFile(await builtPackage());
const network = await createNetwork(undefined, previousPackage());
after(() => network[Symbol.asyncDispose]());
const [server, keyHost, tenant] = await Promise.all([
  network.startMachine('keys'),
  network.startMachine('vault'),
  network.startMachine('shop'),
]);

const tenantSession = await logIn(tenant, 'root');

const GUIDE = 'docs/operations/upgrading.md';
const UNPACK = `cd /srv/next\n${blockWith(GUIDE, 'tar -xzf').replace('x64', process.arch)}`;
const SWAP = blockWith(GUIDE, 'mv -T /opt/lockholm-new /opt/lockholm');
const ON_DEMAND = '/mnt/backups/lockholm-on-demand/before-upgrade';
const ROLL_BACK = blockWith(GUIDE, 'mv -T /opt/lockholm-previous /opt/lockholm');

/** Runs commands of the guide on the tenant's host, with the changes that the guide names for that host. */
const runOnTenantHost = (script: string) =>
  tenant.run(
    script
      .replaceAll('systemctl', 'systemctl --user')
      .replaceAll('/etc/lockholm.yaml', '~/lockholm-hsms/lockholm.yaml'),
    tenantSession,
  );

async function assertVersion(machine: Machine, version: string): Promise<void> {
  assert.equal(/^lockholm (\S+),/.exec(await machine.run('lockholm --version'))?.[1], version);
}

/** The device's owner works on the server, because its HSMs can be reached only from there. */
const asOwner = { env: { AWS_SHARED_CREDENTIALS_FILE: '/media/safe/lockholm/credentials' } };
const unlockDevice = () => server.waitFor('lockholm key-store unlock safe', asOwner);
const unlockTenant = () => tenant.waitFor('lockholm key-store unlock vault --profile shop');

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

test('the previous release serves with a key host, a device and a tenant’s machine', async () => {
  for (const machine of [server, keyHost, tenant]) {
    await machine.run(
      `mkdir /opt/lockholm /srv/next
      tar -xzf /srv/release/lockholm-*-linux-*.tgz --strip-components 1 -C /opt/lockholm
      ln -s /opt/lockholm/bin/lockholm /usr/local/bin
      cat > /srv/next/lockholm-${lockholmVersion()}-linux-${process.arch}.tgz`,
      { input: current },
    );
    await machine.run('cd /usr/local/bin; cat > timedatectl; chmod +x timedatectl', { input: TIMEDATECTL });
  }
  await keyHost.mount(network.createDisk(64), '/media/safe');
  const output = await keyHost.run(
    `lockholm init --as key-host --server ${server.address} --address vault.example.com --recovery-folder /media/safe/key-host`,
  );
  const [code] = /\bkey-host@[\w.:-]+\/\w+/.exec(output) ?? assert.fail(output);
  for (const path of ['/var/lib/lockholm', '/mnt/backups']) await server.mount(network.createDisk(), path);
  for (const path of ['/mnt/seal', '/media/safe']) await server.mount(network.createDisk(64), path);
  await setUpDevice();
  await server.run(`
    echo ${code} | lockholm init --public-url https://keys.example.com:4566 --backup /mnt/backups/lockholm \\
      --machine - --key-file /mnt/seal/key-host-key --recovery-folder /media/safe/lockholm \\
      --jurisdiction DE --provider nobody --self-hosted yes --hsm-allow-list 10.0.0.0/8 \\
      --devices /etc/lockholm/devices.yaml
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
  await tenant.run('lockholm init --as tenant-hsm-host --profile shop --provider nobody', tenantSession);
  await tenant.run('touch written; cat > writer', { input: WRITER });
  await tenant.run(`${CLIENT}
    lockholm key-store create vault --profile shop
    lockholm key create tenant --key-store vault --profile shop
    s3 $url/papers --request PUT
    lockholm audit verify --profile shop`);
  await tenant.run(TAG_SECRETS_ELSEWHERE);
  await server.run(`
    lockholm admin set audit-retention-days=500
    lockholm custody declare --off-site-backup Ann
    lockholm backup drill`);
  await followDoctor('recovery');
});

test('after a first start that fails, the previous release serves again with its HSMs, and nothing is lost', async (t) => {
  await server.run(UNPACK);
  // The copy must exist before the operator adds the settings that the check asks for.
  await server.run('cmp /etc/lockholm.yaml /etc/lockholm.yaml-previous');
  await underWriters(t, async () => {
    await server.run('mv /opt/lockholm-new/dist/main.js .');
    await server.run(`${SWAP} --no-block`);
    await server.waitFor("journalctl --unit lockholm | grep 'has no built program'");
    await server.run(ROLL_BACK);
    await server.run('mv main.js /opt/lockholm-new/dist');
    await unlockDevice();
  });
  await assertVersion(server, PREVIOUS_VERSION);
});

test('the server’s upgrade loses nothing, while its key host and the tenant’s host are not upgraded', async (t) => {
  await tenant.run('cp written backed-up');
  await server.run(`lockholm backup create ${ON_DEMAND}`);
  await underWriters(t, async () => {
    await server.run(SWAP);
    await unlockDevice();
  });
  await assertVersion(server, lockholmVersion());
  await server.run('cmp /etc/lockholm.yaml /etc/lockholm.yaml-previous; systemctl start lockholm-check');
});

/** Stores an object under the key that has this alias. */
const writeUnder = (alias: string) =>
  tenant.run(`${CLIENT}
    name=${alias.replace('-', '_')}-$(date +%s%3N)
    s3 $url/papers/$name --request PUT --data $name --header x-amz-server-side-encryption:aws:kms \\
      --header x-amz-server-side-encryption-aws-kms-key-id:alias/${alias}
    echo $name >> written`);

test('the server’s key store passes its drill, and takes new keys', async () => {
  await server.waitFor('lockholm key-store drill safe', asOwner);
  await server.run('lockholm key create device-upgraded --key-store safe', asOwner);
  await writeUnder('device-upgraded');
});

test('the tenant’s key store takes new keys before its host is upgraded, and the older command works', async () => {
  await tenant.run('lockholm key create tenant-before --key-store vault --profile shop');
  await writeUnder('tenant-before');
  await tenant.waitFor('lockholm key-store drill vault --profile shop');
  await tenant.run('lockholm audit verify --profile shop');
});

test('the key host’s upgrade loses nothing, and its record of key usage has all keys', async (t) => {
  await keyHost.run(UNPACK);
  await underWriters(t, () => keyHost.run(SWAP));
  await assertVersion(keyHost, lockholmVersion());
  const record = await keyHost.run('lockholm machine revoke-access --dry-run --since 1d --json');
  const keys = Number(await tenant.run('grep -c ^new- written'));
  assert.ok(new Set(record.match(/:key\/[\w-]+/g)).size > keys, record);
});

test('the upgrade of the tenant’s HSM host loses nothing, and its key store takes new keys', async (t) => {
  await runOnTenantHost(UNPACK);
  await underWriters(t, async () => {
    await runOnTenantHost(SWAP);
    await unlockTenant();
  });
  await assertVersion(tenant, lockholmVersion());
  await tenant.waitFor('lockholm key-store drill vault --profile shop');
  await tenant.run('lockholm key create tenant-upgraded --key-store vault --profile shop');
  await tenant.run('lockholm audit verify --profile shop');
  await writeUnder('tenant-upgraded');
});

test('doctor finds no problem on any machine', async () => {
  await server.run('lockholm backup drill');
  assert.deepEqual(new Set(await notesOf(server)), new Set(['custodians', 'old-backups']));
  assert.deepEqual(await notesOf(keyHost), []);
  assert.deepEqual(await notesOf(tenant, tenantSession), []);
});

test('a next version that migrates the schema loses nothing', async (t) => {
  const input = await nextPackage();
  await underWriters(t, async () => {
    // This leaves /opt/lockholm-previous as it is, for the restore below.
    await server.run(
      'systemctl stop lockholm; tar -xz --strip-components 1 -C /opt/lockholm; systemctl start lockholm',
      { input },
    );
    await unlockDevice();
  });
  await assertVersion(server, NEXT_VERSION);
});

test('the previous release restores all that was acknowledged before the on-demand backup', async () => {
  const runBlock = (words: string) => server.run(`BACKUP=${ON_DEMAND}\n${blockWith(GUIDE, words)}`);
  assert.doesNotMatch(await runBlock('find /opt'), /-new$/m);
  await runBlock('backup restore');
  const [promote = '', resume = ''] = blockWith(GUIDE, 'backup promote').split('\n');
  // The command asks to be repeated if the first backup is slow.
  await server.waitFor(promote);
  await server.run(`${resume} --yes`);
  await server.waitFor('lockholm key-store restore safe', asOwner);
  await tenant.waitFor('/opt/lockholm-previous/bin/lockholm key-store restore vault --profile shop');
  await assertVersion(server, PREVIOUS_VERSION);
  await tenant.run('mv backed-up written');
  await assertReadable('written');
  await server.run('lockholm backup drill');
  for (const machine of [server, keyHost]) await notesOf(machine);
});
