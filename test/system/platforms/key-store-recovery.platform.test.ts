/**
 * A new operator keeps data under a custom key store, and accepts every default. The data survives a reboot,
 * a deletion and the loss of the machine. Every command that recovers it comes from a guide, or from the
 * output of another command. The tests run in their order.
 */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { after, test } from 'node:test';
import { blockWith } from '../../support/documents.ts';
import { createNetwork, type Machine, requireMachines } from '../../support/machines.ts';
import { waitFor } from '../../support/polling.ts';
import { printedCommand } from '../../support/printed-commands.ts';

await requireMachines();
const SETUP = 'docs/deployment/production-setup.md';
const network = await createNetwork(['age', 'awscli', 'openssh-client', 'openssl']);
after(() => network[Symbol.asyncDispose]());
const [backup, safe] = [network.createDisk(), network.createDisk(64)];
const objects = { deleted: randomBytes(50_000).toString('hex'), kept: randomBytes(50_000).toString('hex') };
let server: Machine;
/** The printed line that selects the operator's credentials. */
let useCredentials = '';

/** Boots a machine that has only the package, an empty seal disk, and the two disks that outlast it. */
async function startServer(): Promise<void> {
  server = await network.startMachine('keys');
  await server.install();
  await server.mount(network.createDisk(64), '/mnt/seal');
  await server.mount(backup, '/mnt/backups');
  await server.mount(safe, '/media/safe');
}

const run = (script: string): Promise<string> => server.run(`exec 2>&1\n${useCredentials}\n${script}`);
const exportIn = (output: string): string =>
  /export AWS_SHARED_CREDENTIALS_FILE=.*/.exec(output)?.[0] ?? assert.fail(output);

async function assertHealthy(): Promise<void> {
  for (const [name, content] of Object.entries(objects))
    assert.equal(await run(`aws s3 cp s3://papers/${name} -`), content);
  await server.waitFor('lockholm status --check');
}

/** Waits until the backup has everything up to now, and returns the time of its newest recovery point. */
async function awaitBackup(): Promise<string> {
  const since = Date.now();
  const backupStatus = async () => JSON.parse(await server.run('lockholm status --json')).Backup;
  const newestPoint = async () => {
    const { NewestPoint, IncompletePoints } = await backupStatus();
    return IncompletePoints === 0 && Date.parse(NewestPoint) >= since && NewestPoint;
  };
  return waitFor('a new recovery point', newestPoint, { pauseMs: 2000, describe: backupStatus });
}

test('init and key-store create need no option for the secrets', async () => {
  await startServer();
  const printed = await run(blockWith(SETUP, 'lockholm init').replace(/^ *--sign-in .*\n/m, ''));
  useCredentials = exportIn(printed);
  await run(`${blockWith('docs/kms/custom-key-stores.md', 'key-store create')}\naws s3 mb s3://papers`);
  for (const [name, input] of Object.entries(objects))
    await server.run(
      `${useCredentials}\naws s3 cp - s3://papers/${name} --sse aws:kms --sse-kms-key-id alias/payroll`,
      { input },
    );
  // The machine shares the clock of the test's host, which may not be synchronised.
  await run(`${blockWith(SETUP, 'backup drill')} --accept clock`);
  await assertHealthy();
});

test('a recovery folder in its safe is no problem', async () => {
  await server.unmount('/media/safe');
  await server.run('lockholm status --check');
});

test('after a reboot, the check fails until the printed command has unlocked the store', async () => {
  await server.reboot();
  await server.run('lockholm admin wait');
  // The HSMs may still be starting. The check fails then too, but cannot know yet that they are locked.
  const check = await waitFor('the locked HSMs', async () => {
    const outcome = await server.attempt('lockholm status --check');
    assert.equal(outcome.code, 1, outcome.stdout);
    return outcome.stdout.includes('HsmsLocked (critical)') && outcome;
  });
  await server.mount(safe, '/media/safe');
  await assert.rejects(run('aws s3 cp s3://papers/kept -'), /KMSInvalidStateException/);
  await server.run(`${exportIn(check.stdout)}\n${printedCommand(check.stdout, 'key-store unlock')}`);
  await assertHealthy();
});

test('a deleted object comes back', async () => {
  const at = await awaitBackup();
  await run('aws s3 rm s3://papers/deleted');
  assert.doesNotMatch(await run('aws s3 ls s3://papers'), /deleted/);
  await run(`lockholm backup retrieve s3://papers/deleted --at ${at} --profile company`);
  await assertHealthy();
});

test('the recovery folder and the backup alone bring everything back on a new machine', async () => {
  await awaitBackup();
  await server.destroy();
  await startServer();
  const restored = await server.run(blockWith('docs/operations/recovery.md', 'init --restore'));
  const [, next = ''] = /^Next:\n((?: {2}.*\n)+)/m.exec(restored) ?? assert.fail(restored);
  const { code, stdout: promoted } = await server.attempt(`${next.trimEnd()} --yes`);
  assert.equal(code, 3, promoted);
  assert.equal((await server.attempt('lockholm status --check')).code, 1);
  await server.run(`${exportIn(promoted)}\n${printedCommand(promoted, 'key-store restore')}`);
  await assertHealthy();
  await run('lockholm key create another --key-store vault; lockholm key-store drill vault');
});
