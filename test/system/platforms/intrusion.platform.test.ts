/**
 * Runs docs/operations/off-site-backups.md and intrusion.md. Root on the server steals its secrets, forges
 * and then ruins its backup while another machine pulls, and erases everything. The tests run in their order.
 */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { shellBlocks } from '../../support/documents.ts';
import { createNetwork, type Machine, requireMachines } from '../../support/machines.ts';

await requireMachines();
const network = await createNetwork();
after(() => network[Symbol.asyncDispose]());
const safe = network.createDisk(64);
const RUNS = '/mnt/copies/lockholm';
const ACCOUNT = '000000000000';
const AS_OWNER = { env: { AWS_SHARED_CREDENTIALS_FILE: '/media/safe/lockholm/credentials' } };
const [createKey = '', admitKey = '', startPulls = '', declare = ''] = shellBlocks(
  'docs/operations/off-site-backups.md',
);
const [stopPulls = '', send = '', restore = '', replaceSecrets = '', ...later] = shellBlocks(
  'docs/operations/incident-response.md',
);
const [newKey = '', secure = '', finish = '', newFolder = ''] = later;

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
/** This machine pulls. It also keeps the originals of the objects, and plays the intruder's own machine. */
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

let pullersKey = '';
let lastGood = '';
let hashOfLastGood = '';

async function connectPuller(block: string): Promise<void> {
  const serversKey = await server.run(admitKey.replace('PUBLIC-KEY', pullersKey));
  await vault.run(block.replace('SERVER-KEY', serversKey.trim()));
}

/** Calls the server with the stolen root access key, as a client that accepts any certificate. */
const asIntruder = () =>
  vault.attempt(
    'AWS_SHARED_CREDENTIALS_FILE=stolen aws s3 ls s3://papers --no-verify-ssl --endpoint-url https://keys.example.com:4566',
  );

test('the guide sets up the pull, with a key that can only read the repository', async () => {
  await server.run(
    `lockholm init --public-url https://keys.example.com:4566 --seal /mnt/seal/seal --backup /mnt/backups/lockholm \\
      --recovery-folder /media/safe/lockholm --law DE --provider nobody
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
  assert.match((await server.attempt('lockholm doctor')).stdout, /^NOTE pulled-copy/m);

  pullersKey = (await vault.run(createKey)).trim();
  await connectPuller(startPulls);
  await server.run(declare);
  assert.match((await server.attempt('lockholm doctor')).stdout, /^ +pulled-copy: .* is declared/m);
  await vault.run('systemctl is-active lockholm-pull.timer');
  const asPuller = { user: 'lockholm-pull' };
  for (const script of [
    'ssh root@keys.example.com cat /mnt/seal/seal',
    'rsync root@keys.example.com:../../seal/seal stolen',
    'rsync /etc/hostname root@keys.example.com:',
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
  assert.equal((await asIntruder()).code, 0);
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
  assert.deepEqual(
    (await runs()).map((run) => run.endsWith('.damaged')),
    [false, false, false, true, true],
  );
  assert.equal(await hashOf(lastGood), hashOfLastGood);
});

test('a new machine gets everything back, and the stolen key works at no step', async () => {
  await server.destroy();
  await vault.run(stopPulls);
  server = await startServer();
  // The administrator's own login, from the machine that pulls to the new server.
  const administrator = await vault.run(`
    mkdir -p .ssh
    ssh-keyscan keys.example.com > .ssh/known_hosts
    ssh-keygen -q -t ed25519 -N '' -f .ssh/id_ed25519
    cat .ssh/id_ed25519.pub`);
  await server.run('mkdir -p .ssh; cat > .ssh/authorized_keys', { input: administrator });
  await vault.run(send.replace('RUN', lastGood));

  for (const block of [restore, replaceSecrets, newKey, secure]) {
    await server.run(block.replaceAll('ACCOUNT', ACCOUNT), block === secure ? AS_OWNER : {});
    assert.match((await asIntruder()).stderr, /AccessDenied|InvalidAccessKeyId/);
  }
  await vault.copyTo(server, 'originals');
  await server.run('aws s3 sync --quiet s3://papers read; diff --recursive originals read', AS_OWNER);
  const withStolenCa = await vault.attempt('curl --cacert stolen-ca.pem https://keys.example.com:4566');
  assert.match(withStolenCa.stderr, /certificate/);
});

test('the list of what remains can be emptied, and the pulls continue from the new server', async () => {
  const printed = await server.run(finish);
  assert.match(printed, /The drill passed/);
  for (const [step] of printed.matchAll(/(?<=^ {6})lockholm key (?:rotate|rekey) .*/gm))
    await server.run(step.includes('rekey') ? `${step} --yes` : step, AS_OWNER);
  assert.match(
    (await server.run('lockholm custody report')).replace(/\s+/g, ' '),
    /Nothing remains to be done/,
  );

  await vault.run(newFolder);
  await connectPuller(startPulls.replace(RUNS, '/mnt/copies/second'));
  assert.equal(await hashOf(lastGood), hashOfLastGood);
});
