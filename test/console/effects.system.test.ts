/** The console's dialogs state the real effect of a change, and the commands that they advise work. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { test } from 'node:test';
import type { Page } from 'playwright-core';
import type { Backup, Cluster } from '../../src/base/aws/shapes/cloudhsmv2.ts';
import type { CustomKeyStoresListEntry, KeyMetadata } from '../../src/base/aws/shapes/kms.ts';
import { policyOf } from '../support/any-service.ts';
import { apiOf, checkPage, credentialsIn, goTo, startConsole } from '../support/console.ts';
import {
  button,
  choose,
  commandIn,
  field,
  link,
  openDialog,
  row,
  sees,
  startShell,
  submit,
} from '../support/console-forms.ts';
import { waitFor } from '../support/polling.ts';
import { requirePrograms } from '../support/programs.ts';

await requirePrograms('chromium', 'python-clients');
const { server, open, json, query, request, createUser } = await startConsole();
const { run } = startShell(server);

const IAM = 'arn:aws:iam::000000000000';
const kms = <Output = Record<string, string>>(name: string, input: object = {}) =>
  json<Output>('kms', `TrentService.${name}`, input);
const cloudhsm = <Output>(name: string, input: object = {}) =>
  json<Output>('cloudhsm', `BaldrApiService.${name}`, input);
const createKey = async (input: object = {}) =>
  (await kms<{ KeyMetadata: KeyMetadata }>('CreateKey', input)).KeyMetadata.KeyId;
const describeKey = async (KeyId: string) =>
  (await kms<{ KeyMetadata: KeyMetadata }>('DescribeKey', { KeyId })).KeyMetadata;

/** Completes the wizard with its defaults, and returns the new key. */
async function finishWizard(page: Page): Promise<KeyMetadata> {
  await button(page, 'Skip to Review').click();
  await button(page, 'Create key').click();
  await button(page, 'Schedule deletion').waitFor();
  return describeKey(page.url().split('/').at(-1) ?? '');
}

test('the dialogs of a multi-Region key name the replicas that still decrypt', async (t) => {
  const KeyId = await createKey({ MultiRegion: true });
  const page = await open(t, `/keys/${KeyId}`);
  await button(page, 'Disable').waitFor();
  await kms('ReplicateKey', { KeyId, ReplicaRegion: 'eu-west-1' });
  const dialog = await openDialog(page, 'Disable');
  await sees(dialog, /related keys in eu-west-1.*decrypt the same data/);
  await submit(dialog, 'Disable');
  await openDialog(page, 'Schedule deletion');
  await sees(dialog, /related keys in eu-west-1.*decrypt the same data/);
  await sees(dialog, 'only after its last replica is deleted');
  await checkPage(page, 'replicas-remain');
  await dialog.getByRole('checkbox').check();
  await submit(dialog, 'Schedule deletion');
  assert.equal((await describeKey(KeyId)).KeyState, 'PendingReplicaDeletion');
  assert.match(await run(`aws kms describe-key --region eu-west-1 --key-id ${KeyId}`), /"Enabled": true/);
});

for (const input of [{}, { KeySpec: 'HMAC_256', KeyUsage: 'GENERATE_VERIFY_MAC' }])
  test(`a reimport says that it enables a ${input.KeySpec ?? 'symmetric'} key, and has no expiry`, async (t) => {
    const KeyId = await createKey({ ...input, Origin: 'EXTERNAL' });
    const file = { name: 'key.bin', mimeType: 'text/plain', buffer: randomBytes(32) };
    const page = await open(t, `/keys/${KeyId}`);
    const dialog = await openDialog(page, 'Import material');
    await dialog.locator('input[type=file]').setInputFiles(file);
    await dialog.getByRole('checkbox').check();
    await submit(dialog, 'Wrap and import');
    await submit(await openDialog(page, 'Disable'), 'Disable');
    if (input.KeySpec === undefined) await row(page, 'Imported').getByRole('radio').check();
    await openDialog(page, 'Delete material');
    await sees(dialog, 'KMS forgets the material’s expiry, and that the key is disabled');
    await dialog.getByRole('checkbox').check();
    await submit(dialog, 'Delete material');

    await openDialog(page, 'Import material');
    await sees(dialog, /enables it, even if it was disabled before.*The material will never expire/);
    await dialog.locator('input[type=file]').setInputFiles(file);
    await checkPage(page, 'import-enables');
    await submit(dialog, 'Wrap and import');
    const { KeyState, ValidTo } = await describeKey(KeyId);
    assert.deepEqual([KeyState, ValidTo], ['Enabled', undefined]);
  });

test('deleting a user offers to revoke the sessions of the roles that it has assumed', async (t) => {
  const AssumeRolePolicyDocument = policyOf({
    Effect: 'Allow',
    Principal: { AWS: `${IAM}:root` },
    Action: 'sts:AssumeRole',
  });
  for (const RoleName of ['reader', 'chained', 'spared']) {
    await query('iam', 'CreateRole', { RoleName, AssumeRolePolicyDocument });
    const PolicyArn = 'arn:aws:iam::aws:policy/AdministratorAccess';
    await query('iam', 'AttachRolePolicy', { RoleName, PolicyArn });
  }
  const assume = async (caller: ReturnType<typeof apiOf>, name: string) => {
    const input = { RoleArn: `${IAM}:role/${name}`, RoleSessionName: 'work' };
    return apiOf(server, credentialsIn(await caller.query('sts', 'AssumeRole', input)));
  };
  const user = apiOf(server, await createUser('maiden-name', ['sts:AssumeRole']));
  const reader = await assume(user, 'reader');
  const [chained, spared] = [await assume(reader, 'chained'), await assume(user, 'spared')];
  await query('iam', 'UpdateUser', { UserName: 'maiden-name', NewUserName: 'dora' });

  const page = await open(t, '/access/users/dora');
  const dialog = await openDialog(page, 'Delete user');
  await sees(dialog, 'keep working after the deletion');
  for (const name of ['reader', 'chained']) await dialog.getByRole('checkbox', { name }).check();
  await checkPage(page, 'user-sessions');
  const commands = (await commandIn(dialog)).split(/^(?=aws )/m);
  await dialog.getByRole('checkbox', { name: 'chained' }).uncheck();
  await submit(dialog, 'Delete user');
  await sees(page, 'Sessions of these roles may still work: chained, spared');
  await assert.rejects(reader.query('iam', 'ListUsers'), /AccessDenied/);
  await chained.query('iam', 'ListUsers');
  await run(commands.find((each) => each.includes('--role-name chained')) ?? assert.fail());
  await assert.rejects(chained.query('iam', 'ListUsers'), /AccessDenied/);
  await spared.query('iam', 'ListUsers');
  await waitFor('a later session to work', async () =>
    (await assume(spared, 'reader')).query('iam', 'ListUsers').catch(() => false),
  );

  await createUser('eve', []);
  const blind = await open(t, '/access/users/eve', await createUser('blind', ['iam:*']));
  await sees(await openDialog(blind, 'Delete user'), 'The user’s role sessions could not be listed');
  await submit(blind.getByRole('dialog'), 'Delete user');
});

test('an error about an invalid principal names it', async (t) => {
  const ghost = 'arn:aws:iam::111122223333:user/ghost';
  const page = await open(t, `/keys/${await createKey()}`);
  const dialog = await openDialog(page, 'Add users');
  await field(dialog, 'Other principals').fill(`${IAM}:root ${ghost}`);
  await button(dialog, 'Add').click();
  await sees(dialog.getByRole('alert'), `invalid principals: "AWS":"${ghost}"`);
  await submit(dialog, 'Cancel');

  await request('s3', '/shared', { method: 'PUT' });
  for (const Principal of [{ AWS: ghost }, { AWS: 'nobody' }, { CanonicalUser: 'abc' }]) {
    const body = policyOf({ Effect: 'Deny', Principal, Action: 's3:*', Resource: 'arn:aws:s3:::shared' });
    const detail = new RegExp(`<Detail>.*${Object.values(Principal)}`);
    await assert.rejects(request('s3', '/shared?policy', { method: 'PUT', body }), detail);
  }
});

test('users, groups and roles named with dots can be opened', async (t) => {
  const AssumeRolePolicyDocument = policyOf({
    Effect: 'Allow',
    Principal: { AWS: `${IAM}:root` },
    Action: 'sts:AssumeRole',
  });
  await query('iam', 'CreateUser', { UserName: '.' });
  await query('iam', 'CreateGroup', { GroupName: '..' });
  await query('iam', 'CreateRole', { RoleName: '.', AssumeRolePolicyDocument });
  const page = await open(t, '/');
  for (const [kind, name] of Object.entries({ user: '.', group: '..', role: '.' })) {
    await goTo(page, `/access/${kind}s`);
    await link(page.getByRole('table', { name: `${kind}s` }), name).click();
    await sees(page, `${IAM}:${kind}/${name}`);
  }
});

test('the wizard preselects HMAC_256 and ML_KEM_768', async (t) => {
  for (const [usage, spec] of Object.entries({ MACs: 'HMAC_256', Encapsulate: 'ML_KEM_768' })) {
    const page = await open(t, '/keys/create');
    await choose(page, 'Usage', usage);
    assert.equal((await finishWizard(page)).KeySpec, spec);
  }
});

test('a key stays in its store, and a restored cluster has its own cost and a working unlock command', async (t) => {
  const page = await open(t, '/keys/stores');
  const dialog = await openDialog(page, 'Create key store');
  await field(dialog, 'Key store name').fill("Ann's store");
  await run(await commandIn(dialog));
  await link(dialog, 'Open the key store').click();
  const { CustomKeyStores } = await kms<{ CustomKeyStores: CustomKeyStoresListEntry[] }>(
    'DescribeCustomKeyStores',
  );
  const { CustomKeyStoreId, CloudHsmClusterId: source } = CustomKeyStores[0] ?? assert.fail();
  await link(page, 'Create key').click();
  await choose(page, 'Usage', 'Sign and verify');
  await button(page, 'Next').click();
  await sees(page, 'cannot have this origin');
  await checkPage(page, 'origin-conflict');
  await choose(page, 'Usage', 'Encrypt and decrypt');
  assert.equal((await finishWizard(page)).CustomKeyStoreId, CustomKeyStoreId);

  const backupId = await waitFor('a backup', async () => {
    const Filters = { states: ['READY'] };
    return (await cloudhsm<{ Backups: Backup[] }>('DescribeBackups', { Filters })).Backups[0]?.BackupId;
  });
  const restored = async () =>
    (await cloudhsm<{ Clusters: Cluster[] }>('DescribeClusters')).Clusters.find(
      ({ SourceBackupId }) => SourceBackupId === backupId,
    );
  await goTo(page, '/hsms');
  await row(page, backupId).getByRole('radio').check();
  await submit(await openDialog(page, 'Restore'), 'Restore');
  await link(page, (await restored())?.ClusterId ?? '').click();
  await submit(await openDialog(page, 'Add HSM'), 'Add HSM');
  await sees(page, 'Unusable: HSMs locked');
  await checkPage(page, 'cluster-restored');
  assert.doesNotMatch(await page.locator('main').innerText(), /hsm unlock/);
  const command = (await page.locator('pre').first().textContent()) ?? '';
  await run(command.replace('FILE', `~/lockholm-secrets/${source}.txt`));
  assert.equal((await restored())?.Hsms?.[0]?.State, 'ACTIVE');
  // One HSM for one hour. The first cluster has two more.
  await sees(page, '$1.60');
  assert.doesNotMatch(await page.locator('main').innerText(), /for a year/);

  await openDialog(page, 'Edit backup retention');
  const BackupRetentionPolicy = { Type: 'DAYS', Value: '300' };
  await cloudhsm('ModifyCluster', { ClusterId: (await restored())?.ClusterId, BackupRetentionPolicy });
  await button(dialog, 'Save').click();
  await sees(dialog, 'has changed since it was loaded');
  await submit(dialog, 'Cancel');
  assert.deepEqual((await restored())?.BackupRetentionPolicy, BackupRetentionPolicy);

  // The other HSM is deleted while the dialog is open, so this one needs the confirmation for a last HSM.
  const hsmsOfSource = async () =>
    (await cloudhsm<{ Clusters: Cluster[] }>('DescribeClusters', { Filters: { clusterIds: [source] } }))
      .Clusters[0]?.Hsms ?? [];
  const [first, second] = await hsmsOfSource();
  await goTo(page, `/hsms/${source}`);
  await page.getByRole('radio', { name: first?.HsmId ?? '' }).check();
  await openDialog(page, 'Delete HSM');
  await cloudhsm('DeleteHsm', { ClusterId: source, HsmId: second?.HsmId });
  await button(dialog, 'Delete HSM').click();
  await sees(dialog, 'No other HSM of the cluster is working');
  assert.equal((await hsmsOfSource()).find(({ HsmId }) => HsmId === first?.HsmId)?.State, 'ACTIVE');
});
