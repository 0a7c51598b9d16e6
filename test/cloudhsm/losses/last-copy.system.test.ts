/** The last copy of a key is kept until its owner restores the key or gives it up, and no longer. */
import assert from 'node:assert/strict';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { cp, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import * as cloudhsm from '../../../src/base/aws/shapes/cloudhsmv2.ts';
import * as kms from '../../../src/base/aws/shapes/kms.ts';
import * as own from '../../../src/base/aws/shapes/lockholm.ts';
import { callUnchecked } from '../../../src/cli/client/operator-client.ts';
import { describeCluster } from '../../../src/cli/hsm-client/cluster-description.ts';
import { awaitRotation } from '../../seal-rotation/commands.ts';
import { blockWith } from '../../support/documents.ts';
import { waitFor } from '../../support/polling.ts';
import { printedCommand, printedCommands } from '../../support/printed-commands.ts';
import { requirePrograms } from '../../support/programs.ts';
import { aws } from '../../system/clients/environment.ts';
import { losses, recover, takeSnapshot } from './losses.ts';
import { type Place, Site } from './site.ts';

await requirePrograms('python-clients', 'bash');

async function start(t: TestContext, place: Place, hasBackup: boolean): Promise<Site> {
  const site = await Site.start(place, hasBackup);
  t.after(() => site.stop());
  return site;
}

const reportOf = (site: Site) => site.api.call(own, 'GetHsmImage', { ClusterId: site.clusterId });
const imagesOf = (site: Site) => readdirSync(site.path('repository', 'clusters'));
const createHsm = (site: Site, ClusterId = site.clusterId, AvailabilityZone = 'us-east-1a') =>
  site.api.call(cloudhsm, 'CreateHsm', { ClusterId, AvailabilityZone });
const REFUSED = { code: 'CloudHsmClusterInvalidConfigurationException', message: /key-store restore/ };
const ACCEPT = 'lockholm key-store restore vault --accept-reverted --yes';

async function prune(site: Site): Promise<void> {
  const { code, output } = await site.operate('backup prune --now --yes');
  assert.equal(code, 0, output);
}

/** Makes a backup, flips a bit in its file, and returns its id. */
async function makeDamagedBackup(site: Site): Promise<string> {
  const id = await site.backUp();
  const path = join(site.backupsFolder, id);
  const bytes = readFileSync(path);
  writeFileSync(path, bytes.with(-1, (bytes.at(-1) ?? 0) ^ 1));
  return id;
}

for (const place of ['the server', 'a tenant’s host'] as const)
  test(`reverted HSMs on ${place} are reported, and their backup stays until the keys are given up`, async (t) => {
    const site = await start(t, place, true);
    await takeSnapshot(site);
    const keys = [await site.createKey(), await site.createKey()];
    await losses['the machine is reverted'](site);
    assert.doesNotMatch(
      (await site.operate('status --details')).output,
      /HsmKeysMissing|all in its backup/,
      'not checked',
    );

    assert.equal((await site.run('lockholm key-store unlock vault')).code, 3);
    await waitFor('the problem', async () =>
      /HsmKeysMissing/.test((await site.operate('status --check')).output),
    );
    assert.match(await site.succeed('lockholm key list'), /missing from the HSMs/);
    assert.equal((await site.run('lockholm key-store drill vault')).code, 1);
    await assert.rejects(site.createKey(), REFUSED);
    await site.backUp();
    await prune(site);
    const { Image, HsmMissingKeyIds } = await reportOf(site);
    assert.equal(Image?.MissingKeys, 0);
    assert.deepEqual(HsmMissingKeyIds.toSorted(), keys.map(({ id }) => id).toSorted());
    assert.notEqual((await site.run('lockholm key-store restore vault')).code, 0);
    assert.equal(
      (await site.hsms()).filter(({ State }) => State === 'ACTIVE').length,
      2,
      'no HSM is erased unasked',
    );

    for (const { id } of keys) await site.succeed(`lockholm key delete ${id} --yes`);
    await assert.rejects(site.createKey(), REFUSED);
    await site.succeed(ACCEPT);
    await site.createKey();
    await prune(site);
    assert.ok(!imagesOf(site).some((name) => name.endsWith(Image?.BackupId ?? '')));
    await site.succeed('lockholm key-store drill vault');
  });

test('the image of a cluster without HSMs outlasts pruning and a rotation, and CreateHsm restores it', async (t) => {
  const site = await start(t, 'the server', true);
  const key = await site.createKey();
  await losses['the HSMs are deleted'](site);
  await prune(site);
  await callUnchecked(site.path('server'), 'RotateSeal', {});
  await awaitRotation(site.path('server'), 2);
  await prune(site);
  assert.equal((await site.operate('status --check')).code, 1);
  await createHsm(site);
  await site.succeed('lockholm key-store unlock vault');
  assert.ok(await site.decrypts(key));
});

test('a zeroized key leaves the server’s backup once its cluster is deleted, and not before', async (t) => {
  const site = await start(t, 'the server', true);
  const key = await site.createKey();
  const output = await site.succeed(`lockholm hsm cluster zeroize ${site.asAdmin} --yes --data server`);
  assert.match(output, /copies of its keys remain.*cluster’s backups.*server’s backups/s);
  assert.doesNotMatch(output, /restore/);
  for (const { HsmId } of await site.hsms())
    await site.api.call(cloudhsm, 'DeleteHsm', { ClusterId: site.clusterId, HsmId });
  await waitFor('the deletion', async () => (await site.hsms()).length === 0);
  await prune(site);
  assert.equal(imagesOf(site).length, 1);
  const report = await site.succeed(`lockholm custody report ${key.id} --json --data server`);
  assert.match(report, new RegExp(`${site.clusterId} in `));

  await site.api.call(cloudhsm, 'DeleteCluster', { ClusterId: site.clusterId });
  await waitFor(
    'the end of the spare',
    async () => readdirSync(site.path('server', 'spare-images')).length === 0,
  );
  await prune(site);
  assert.deepEqual(imagesOf(site), []);
});

test('without a backup that has every key, the owner chooses, and a damaged backup is never chosen', async (t) => {
  const site = await start(t, 'the server', false);
  const older = await site.createKey();
  const intact = await site.backUp();
  const newer = await site.createKey();
  await makeDamagedBackup(site);
  await losses['the HSMs are deleted'](site);
  assert.match((await site.operate('status --details')).output, new RegExp(`${newer.id}\\) are NOT IN`));
  await assert.rejects(createHsm(site), /To choose one: lockholm key-store restore/);
  const refusal = await site.run('lockholm key-store restore vault');
  assert.match(
    refusal.output,
    new RegExp(`from ${intact} .* LACKS 1 of 2 KMS keys: ${newer.id}.*passwords`, 's'),
  );
  await site.run(printedCommand(refusal.output, '--yes'));
  assert.deepEqual([await site.decrypts(older), await site.decrypts(newer)], [true, false]);

  // The owner also decides if the earlier backup has every key that KMS needs.
  await site.succeed(`lockholm key delete ${newer.id} --yes`);
  await site.backUp();
  await site.succeed(`lockholm key delete ${(await site.createKey()).id} --yes`);
  const damaged = await makeDamagedBackup(site);
  await losses['the HSMs are deleted'](site);
  const advice = await createHsm(site).then(() => assert.fail('an earlier backup was restored'), String);
  const { output } = await site.run(printedCommand(advice, 'key-store restore'));
  assert.match(output, new RegExp(`${damaged} may have further keys.*damaged`));
  await site.succeed(printedCommand(output, '--yes'));
  assert.ok(await site.decrypts(older));
});

test('a key that no backup has fails the check, but does not stop new keys', async (t) => {
  const site = await start(t, 'the server', false);
  await takeSnapshot(site);
  const { id } = await site.createKey();
  await losses['the machine is reverted'](site);
  assert.match(await recover(site), new RegExp(`LACK the KMS keys ${id}. No backup has them`));
  const status = (await site.operate('status --details')).output;
  assert.match(status, new RegExp(`LACK KMS keys \\(1\\): ${id}`));
  assert.doesNotMatch(status, /HsmKeysMissing/);
  await waitFor('the problem', async () => /HsmKeysLost/.test((await site.operate('status --check')).stderr));
  assert.ok(await site.decrypts(await site.createKey()));
});

test('HSMs whose folders are deleted while they run are restored, and the server starts again', async (t) => {
  const site = await start(t, 'the server', true);
  const key = await site.createKey();
  for (const name of readdirSync(site.machineFolder))
    await rm(join(site.machineFolder, name), { recursive: true });
  await rm(site.backupsFolder, { recursive: true });
  await site.awaitHsms(
    'the tamper response',
    ({ State }) => State === 'DEGRADED',
    () => site.operate('status --details'),
  );
  await recover(site);
  assert.ok(await site.decrypts(key));
  await site.backUp();
  await site.stopMachine();
  await site.startMachine();
  await site.succeed('lockholm key-store unlock vault');
  assert.ok(await site.decrypts(key));
});

test('a locked HSM is not deleted while it may have the only copy of a key', async (t) => {
  const site = await start(t, 'the server', false);
  await site.backUp();
  await site.createKey();
  await site.stopMachine();
  await site.startMachine();
  for (const { HsmId } of await site.hsms())
    await assert.rejects(
      site.api.call(cloudhsm, 'DeleteHsm', { ClusterId: site.clusterId, HsmId }),
      /Unlock it/,
    );
});

for (const isReverted of [false, true])
  test(`a store that points to a cluster from an older backup can be pointed back${isReverted ? ' to reverted HSMs' : ''}`, async (t) => {
    const site = await start(t, 'the server', true);
    const { api, clusterId: original } = site;
    const SourceBackupId = await site.backUp();
    if (isReverted) await takeSnapshot(site);
    const key = await site.createKey();
    if (isReverted) {
      await losses['the machine is reverted'](site);
      await site.run('lockholm key-store unlock vault');
    }
    const [{ SubnetMapping = {}, HsmType = '' } = {}] =
      (await api.call(cloudhsm, 'DescribeClusters', {})).Clusters ?? [];
    const request = { HsmType, SubnetIds: Object.values(SubnetMapping), SourceBackupId };
    const clone = (await api.call(cloudhsm, 'CreateCluster', request)).Cluster?.ClusterId ?? '';
    const secrets = `home/lockholm-secrets/${original}.txt`;
    const restoreClone = `lockholm key-store restore ${clone} --secrets ${secrets}`;
    await waitFor('the clone', async () => (await describeCluster(api, clone)).State === 'ACTIVE');
    await site.succeed(restoreClone);
    const { CustomKeyStoreId = '' } = await site.store();
    const pointTo = (CloudHsmClusterId: string) =>
      api.call(kms, 'UpdateCustomKeyStore', { CustomKeyStoreId, CloudHsmClusterId });
    await site.succeed('lockholm key-store disconnect vault');
    await pointTo(clone);
    await site.succeed(`lockholm key-store connect vault --password-file ${secrets}`);

    await prune(site);
    assert.match(await site.succeed('lockholm key list'), /missing from the HSMs/);
    assert.equal((await site.run('lockholm key-store drill vault')).code, 1);
    await waitFor('the problem', async () =>
      /HsmKeysMissing/.test((await site.operate('status --check')).output),
    );
    await assert.rejects(site.createKey(), REFUSED);

    const status = (await site.operate('status --details')).output;
    const { output } = await site.run(printedCommand(status, `key-store restore ${clone}`));
    const [restore = '', disconnect = '', connect = ''] = printedCommands(output);
    assert.notEqual(connect, '', status + output);
    await site.succeed(isReverted ? `${restore} --yes` : restore);
    await site.succeed(disconnect);
    await pointTo(/--cloud-hsm-cluster-id (\S+)/.exec(output)?.[1] ?? assert.fail(status + output));
    await site.succeed(connect);
    assert.ok(await site.decrypts(key));
  });

test('a store whose cluster was deleted is recovered as the guide says, and keeps its secrets file', async (t) => {
  const site = await start(t, 'the server', false);
  const { api, clusterId: deleted } = site;
  const key = await site.createKey();
  const backupId = await site.backUp();
  await rename(site.path('home', 'lockholm-secrets', `${deleted}.txt`), site.path('copy.txt'));
  await losses['the HSMs are deleted'](site);
  await waitFor('the deletion of the HSMs', async () => (await site.hsms()).length === 0);
  await api.call(cloudhsm, 'DeleteCluster', { ClusterId: deleted });
  await waitFor('the deletion', async () => (await describeCluster(api, deleted)).State === 'DELETED');
  const listed = await site.succeed('lockholm key-store list');

  const followGuide = (words: string, values: Readonly<Record<string, string>>) =>
    site.succeed(
      blockWith('docs/operations/recovery.md', words)
        .replace(/\b[A-Z_]{4,}\b/g, (name) => values[name] ?? assert.fail(name))
        .replace(/^aws /gm, `'${aws}' `),
    );
  const created = await followGuide('create-cluster', { OLD_CLUSTER_ID: deleted, BACKUP_ID: backupId });
  assert.match(created, new RegExp(`^${backupId}\\t`, 'm'));
  site.clusterId = /"ClusterId": "(.+)"/.exec(created)?.[1] ?? assert.fail(created);
  await waitFor('the cluster', async () => (await describeCluster(api, site.clusterId)).State === 'ACTIVE');
  const output = await followGuide('update-custom-key-store', {
    NEW_CLUSTER_ID: site.clusterId,
    STORE_ID: (await site.store()).CustomKeyStoreId ?? '',
    FILE: 'copy.txt',
  });
  assert.ok(await site.decrypts(key));
  assert.equal((await site.hsms()).length, 2);
  assert.match(output, /will be restored from .* No KMS keys were compared/);
  assert.match(listed, /its cluster is deleted/);

  await site.backUp();
  assert.match(
    await site.succeed('lockholm key-store drill vault --secrets copy.txt'),
    /every KMS key.*\(1\)/,
  );
  await site.stopMachine();
  await site.startMachine();
  await site.succeed('lockholm key-store unlock vault --secrets copy.txt');
  assert.ok(await site.decrypts(key));
  // The file's path was given as a relative one, and is remembered in any folder.
  await site.succeed('cd private && lockholm key-store drill vault');
});

test('reverted HSMs do not overwrite the backup folder of their machine', async (t) => {
  const site = await start(t, 'a tenant’s host', false);
  await site.stopMachine();
  const target = `lockholm-hsm-backup-target-v1 folder ${site.path('private')}\n`;
  writeFileSync(join(site.machineFolder, 'data', 'backup-target'), target);
  await site.startMachine();
  await takeSnapshot(site);
  const key = await site.createKey();
  await site.backUp();
  await cp(site.path('private', site.clusterId), site.path('last-copy'));
  await losses['the machine is reverted'](site);
  await site.run('lockholm key-store unlock vault');
  await site.backUp();
  assert.deepEqual(readFileSync(site.path('private', site.clusterId)), readFileSync(site.path('last-copy')));

  const { code, output } = await site.run('lockholm key-store restore vault');
  assert.equal(code, 1);
  assert.match(output, /files are missing.*`init --restore` with --from/s);
  const restore = 'lockholm init --as tenant-hsm-host --profile shop --restore home/lockholm-secrets';
  await site.succeed(`${restore} ${site.initFlags} --from private --yes`);
  assert.ok(await site.decrypts(key));
});

test('the owner of a host can restore its image, although another backup lacks fewer KMS keys', async (t) => {
  const site = await start(t, 'a tenant’s host', true);
  await takeSnapshot(site);
  const older = [await site.createKey(), await site.createKey()];
  const file = join(site.backupsFolder, await site.backUp());
  await cp(file, site.path('older'));
  await losses['the machine is reverted'](site);
  await cp(site.path('older'), file);
  await site.run(ACCEPT);
  for (const { id } of older) await site.succeed(`lockholm key delete ${id} --yes`);
  const newer = await site.createKey();
  for (const { id } of older) await site.api.call(kms, 'CancelKeyDeletion', { KeyId: id });
  await losses['the HSMs are deleted'](site);

  const choices = (await site.run('lockholm key-store restore vault')).output;
  const image = /(backup-\w+) of \S+ KMS keys that it lacks: 2/.exec(choices)?.[1] ?? assert.fail(choices);
  const { output } = await site.run(`lockholm key-store restore vault --backup ${image}`);
  assert.match(output, /move the files in hsm-backups/);
  for (const name of readdirSync(site.backupsFolder))
    await rename(join(site.backupsFolder, name), site.path(name));
  const restored = await site.run(`${printedCommand(output, 'init')} ${site.initFlags} --yes`);
  assert.ok(await site.decrypts(newer), output + restored.output);
});
