/**
 * Runs docs/operations/off-site-backups.md and incident-response.md. Root on the server steals its secrets,
 * forges and then ruins its backup while another machine pulls, and erases everything. The tests run in their
 * order.
 */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { createNetwork, type Machine, requireMachines } from '../../support/machines.ts';
import { enrollBackupMachine } from './company/off-site.ts';
import { block, part, Shell } from './company/shell.ts';

await requireMachines();
const network = await createNetwork();
after(() => network[Symbol.asyncDispose]());
const safe = network.createDisk(64);
const RUNS = '/mnt/copies/lockholm';
const ACCOUNT = '000000000000';
const AS_OWNER = { env: { AWS_SHARED_CREDENTIALS_FILE: '/media/safe/lockholm/credentials' } };
const dayAfter = (words: string) => block('operations/incident-response', words).trimEnd();

async function startServer(): Promise<Machine> {
  const machine = await network.startMachine('keys');
  await machine.install();
  await machine.mount(network.createDisk(), '/mnt/backups');
  await machine.mount(network.createDisk(64), '/mnt/seal');
  await machine.mount(safe, '/media/safe');
  await machine.run('systemctl start ssh');
  return machine;
}

let server = await startServer();
/** This machine pulls. It also keeps the originals of the objects, and plays the attacker's own machine. */
const vault = await network.startMachine('vault');
await vault.install();
await vault.mount(network.createDisk(), '/mnt/copies');

const runs = async () => (await vault.run(`ls ${RUNS}`)).trim().split('\n');
const pull = async () => (await vault.attempt('systemctl start lockholm-pull')).code;
const hashOf = (run: string) =>
  vault.run(`cd ${RUNS}/${run}; find . -type f -exec sha256sum {} + | sort | sha256sum`);

/** Returns once the backup has everything up to now. A new key is saved at once. */
async function awaitBackup(): Promise<void> {
  await server.run('lockholm key create "key-$RANDOM"', AS_OWNER);
  await server.waitFor(`lockholm status --json | grep '"IncompletePoints": 0'`);
}

let lastGood = '';
let hashOfLastGood = '';

const enroll = () => enrollBackupMachine(new Shell(vault), new Shell(server));

/** Calls the server with the stolen root access key, as a client that accepts any certificate. */
const asAttacker = () =>
  vault.attempt(
    'AWS_SHARED_CREDENTIALS_FILE=stolen aws s3 ls s3://papers --no-verify-ssl --endpoint-url https://keys.example.com:4566',
  );

part('the guide sets up the off-site backup, with a key that can only read the repository', async () => {
  await server.run(
    `lockholm init --public-url https://keys.example.com:4566 --seal /mnt/seal/seal --backup /mnt/backups/lockholm \\
      --recovery-folder /media/safe/lockholm --jurisdiction DE --provider nobody
    systemctl enable --now lockholm
    mkdir originals
    head -c 200000 /dev/urandom > originals/large
    echo 'attack at dawn' > originals/small
    lockholm key create papers
    aws s3 mb s3://papers
    aws s3 sync --quiet originals s3://papers --sse aws:kms --sse-kms-key-id alias/papers`,
    AS_OWNER,
  );
  await server.copyTo(vault, 'originals');
  await awaitBackup();
  assert.match((await server.attempt('lockholm doctor')).stdout, /^NOTE off-site-backup/m);

  assert.equal(await enroll(), RUNS);
  assert.match((await server.attempt('lockholm doctor')).stdout, /^ +off-site-backup: .* is declared/m);
  await vault.run('systemctl is-active lockholm-pull.timer');
  const asPuller = { user: 'lockholm-pull' };
  const ssh = 'ssh -o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null';
  await vault.run(`rsync -e '${ssh}' root@keys.example.com:repository.json`, asPuller);
  for (const script of [
    `${ssh} root@keys.example.com cat /mnt/seal/seal`,
    `rsync -e '${ssh}' root@keys.example.com:../../seal/seal stolen`,
    `rsync -e '${ssh}' /etc/hostname root@keys.example.com:`,
  ])
    assert.notEqual((await vault.attempt(script, asPuller)).code, 0, script);

  await awaitBackup();
  assert.equal(await pull(), 0);
  lastGood = (await runs()).at(-1) ?? '';
  hashOfLastGood = await hashOf(lastGood);
});

test('root deletes a bucket and prunes, which verifies, and then writes rubbish, which does not', async () => {
  await vault.run('cat > stolen', {
    input: await server.run('grep -v ca_bundle /media/safe/lockholm/credentials'),
  });
  await vault.run('cat > stolen-ca.pem', { input: await server.run('cat /media/safe/lockholm/ca.pem') });
  assert.equal((await asAttacker()).code, 0);
  await server.run('aws s3 rb --force s3://papers; lockholm backup prune --now --yes', AS_OWNER);
  await awaitBackup();
  assert.equal(await pull(), 0);

  await awaitBackup();
  await server.run(`
    systemctl stop lockholm
    find /var/lib/lockholm/data /mnt/backups/lockholm -type f | while read -r file; do
      touch --reference "$file" time
      shred --exact --iterations 1 "$file"
      touch --reference time "$file"
    done`);
  assert.notEqual(await pull(), 0);
  await server.run('rm -r /var/lib/lockholm/data /mnt/backups/lockholm/*');
  assert.notEqual(await pull(), 0);
  assert.match(
    (await vault.attempt('lockholm doctor')).stdout,
    /^PROBLEM pull-service: The last pull failed/m,
  );
  assert.deepEqual(
    (await runs()).map((run) => run.endsWith('.damaged')),
    [false, false, false, true, true],
  );
  assert.equal(await hashOf(lastGood), hashOfLastGood);
});

part('the pulls are stopped, and the last good run is sent to a new machine', async () => {
  await server.destroy();
  await new Shell(vault).type(dayAfter('disable --now'));
  server = await startServer();
  // The administrator's own login, from the machine that pulls to the new server.
  const administrator = await vault.run(`
    mkdir -p .ssh
    ssh-keyscan keys.example.com > .ssh/known_hosts
    ssh-keygen -q -t ed25519 -N '' -f .ssh/id_ed25519
    cat .ssh/id_ed25519.pub`);
  await server.run('mkdir -p .ssh; cat > .ssh/authorized_keys', { input: administrator });
  await new Shell(vault).type(dayAfter('rsync').replace('RUN', lastGood));
});

part('the new machine gets everything back, and the stolen key works at no step', async () => {
  const root = new Shell(server);
  const [useProfiles = '', secure = ''] = dayAfter('account secure').split('\n').slice(1);
  const assertRefused = async () =>
    assert.match((await asAttacker()).stderr, /AccessDenied|InvalidAccessKeyId/);
  assert.match(await root.type(`${dayAfter('--stolen')} --yes`), /passed a restore drill/);
  await assertRefused();
  root.export(useProfiles);
  for (const step of [
    secure.replace('PROFILE', 'default'),
    dayAfter('account resume').replace('ACCOUNT', ACCOUNT),
  ]) {
    await root.type(`${step} --yes`);
    await assertRefused();
  }
  await vault.copyTo(server, 'originals');
  await server.run('aws s3 sync --quiet s3://papers read; diff --recursive originals read', AS_OWNER);
  const withStolenCa = await vault.attempt('curl --cacert stolen-ca.pem https://keys.example.com:4566');
  assert.match(withStolenCa.stderr, /certificate/);
});

part('the list of what remains can be emptied', async () => {
  const root = new Shell(server);
  const printed = await root.type(dayAfter('custody report'));
  // The operator's shell still has the variable from the step before.
  for (const [step] of printed.matchAll(/(?<=^ {6})lockholm key (?:rotate|rekey) .*/gm))
    await root.type(step.includes('rekey') ? `${step} --yes` : step, 0, AS_OWNER.env);
  assert.match(
    (await server.run('lockholm custody report')).replace(/\s+/g, ' '),
    /Nothing remains to be done/,
  );
});

part('the pulls continue from the new server, and the earlier runs stay', async () => {
  assert.equal(await enroll(), `${RUNS}-2`);
  assert.equal(await hashOf(lastGood), hashOfLastGood);
});
