import assert from 'node:assert/strict';
import { test } from 'node:test';
import { CloudHSMV2 } from '@aws-sdk/client-cloudhsm-v2';
import { KMS } from '@aws-sdk/client-kms';
import { S3 } from '@aws-sdk/client-s3';
import type { Cluster } from '../../src/base/aws/shapes/cloudhsmv2.ts';
import { checkPage, goTo, REGION, startConsole } from '../support/console.ts';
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
import { blockWith } from '../support/documents.ts';
import { waitFor } from '../support/polling.ts';
import { killProcesses } from '../support/processes.ts';
import { requirePrograms } from '../support/programs.ts';
import { findDenials, preparePages } from './every-page.ts';

await requirePrograms('chromium', 'python-clients');
const { server, root, newPage, open, json, query, createUser } = await startConsole();
const { run, runInstead } = startShell(server);
const settings = { endpoint: server.endpoint, region: REGION, credentials: { ...root }, maxAttempts: 1 };
const kms = new KMS(settings);
const s3 = new S3({ ...settings, forcePathStyle: true });
const encrypt = () => kms.encrypt({ KeyId: 'alias/in-hsms', Plaintext: Buffer.from('text') });
const describeKey = async (KeyId: string) =>
  (await kms.describeKey({ KeyId })).KeyMetadata ?? assert.fail(KeyId);

/** Waits until the cluster's HSMs have exactly these state codes. */
const waitForHsms = (...codes: readonly string[]) =>
  waitFor(`the HSM states [${codes}]`, async () => {
    const { Clusters } = await json<{ Clusters: Cluster[] }>('cloudhsm', 'BaldrApiService.DescribeClusters');
    return Clusters[0]?.Hsms?.map(({ State, StateCode }) => StateCode ?? State).join() === codes.join();
  });

const createVolume = (KmsKeyId = '') =>
  query('ec2', 'CreateVolume', {
    Version: '2016-11-15',
    AvailabilityZone: `${REGION}a`,
    Size: '1',
    Encrypted: 'true',
    KmsKeyId,
  });

test('a key store is created and connected by the commands that are shown, and disconnected in the browser', async (t) => {
  const page = await open(t, '/keys/stores');
  await sees(page, 'You have no custom key stores');
  let dialog = await openDialog(page, 'Create key store');
  await field(dialog, 'Key store name').fill('treasury');
  await sees(dialog, 'Waiting for the command');
  await run(await commandIn(dialog));
  await sees(dialog, 'The key store was created');
  await checkPage(page, 'key-store-create');
  await dialog.getByRole('button', { name: /^Close/ }).click();
  await sees(row(page, 'treasury'), 'Connected');
  await checkPage(page, 'key-stores');
  await link(page, 'treasury').click();
  await link(page, 'Create key').click();
  await button(page, 'Next').click();
  await field(page, 'Alias').fill('in-hsms');
  await button(page, 'Skip to Review').click();
  await button(page, 'Create key').click();
  await sees(page, 'The key was created.');
  await encrypt();

  await page.getByRole('link', { name: /^cks-/ }).click();
  dialog = await openDialog(page, 'Disconnect');
  await checkPage(page, 'key-store-disconnect');
  await submit(dialog, 'Disconnect');
  await sees(page, 'Unusable: key store disconnected');
  await assert.rejects(encrypt(), /KMSInvalidStateException/);
  await checkPage(page, 'key-store');
  dialog = await openDialog(page, 'Connect');
  assert.equal(await dialog.locator('input, textarea').count(), 0);
  await runInstead(dialog);
  await encrypt();

  await link(page, 'HSM clusters').click();
  await sees(page, '2 of 2 active');
  await checkPage(page, 'clusters');
  dialog = await openDialog(page, 'Create cluster');
  await field(dialog, 'Key store name').fill('treasury');
  await sees(dialog, 'A key store with this name exists already.');
  await dialog.getByRole('button', { name: /^Close/ }).click();
  await page.getByRole('link', { name: /^cluster-/ }).click();
  await sees(page, '$3.20');
  await sees(row(page, 'backup-').first(), 'Ready');
  assert.equal(await row(page, 'hsm-').count(), 2);
  await link(page.getByRole('table', { name: 'KMS keys in these HSMs' }), 'in-hsms').waitFor();
  await sees(page, 'An export cannot be undone');
  await field(page, 'Key label').fill('ledger');
  await button(page, 'Export the key to KMS').click();
  // The variables and --yes answer the questions that these commands ask on a terminal.
  const [createCryptoUser, ...asUser] = await page.locator('pre').allTextContents();
  await run(`LOCKHOLM_HSM_NEW_PASSWORD=a-password ${createCryptoUser}`);
  await run(`export LOCKHOLM_HSM_PASSWORD=a-password; ${asUser.join(' && ')} --yes`);
  await json('kms', 'TrentService.Encrypt', { KeyId: 'alias/ledger', Plaintext: 'AAAA' });
  await button(page, 'Refresh exported and imported keys').click();
  await sees(page.getByRole('table', { name: 'Exported and imported keys' }), /^0x/);
  await checkPage(page, 'cluster');
  dialog = await openDialog(page, 'Unlock');
  assert.equal(await dialog.locator('input, textarea').count(), 0);
  await checkPage(page, 'cluster-unlock');
  await run(await commandIn(dialog));
});

test('a user who may only describe clusters sees the members, and what is denied', async (t) => {
  const page = await open(t, '/hsms', await createUser('viewer', ['cloudhsm:DescribeClusters']));
  await page.getByRole('link', { name: /^cluster-/ }).click();
  await row(page, 'hsm-').first().waitFor();
  for (const action of ['cloudhsm:DescribeBackups', 'kms:DescribeCustomKeyStores', 'lockholm:ReportCustody'])
    await sees(page, `not authorized to perform: ${action}`);
  await goTo(page, '/hsms/cluster-aaaaaaaaaaa');
  await sees(page, 'You have no cluster with this ID');
});

test('every view says that a key in locked HSMs is unusable, and the overview has the remedies', async (t) => {
  const LOCKED = 'Unusable: HSMs locked';
  const { Arn, KeyId, CustomKeyStoreId } = await describeKey('alias/in-hsms');
  await s3.createBucket({ Bucket: 'payroll' });
  await s3.putBucketEncryption({
    Bucket: 'payroll',
    ServerSideEncryptionConfiguration: {
      Rules: [{ ApplyServerSideEncryptionByDefault: { SSEAlgorithm: 'aws:kms', KMSMasterKeyID: Arn } }],
    },
  });
  await createVolume(Arn);
  const exported = await describeKey('alias/ledger');
  await createVolume(exported.Arn);
  await kms.scheduleKeyDeletion({ KeyId: exported.KeyId });
  killProcesses(server.pid, 'hsm/main');
  await waitForHsms('LOCKED', 'LOCKED');
  await assert.rejects(encrypt(), /KMSInvalidStateException/);
  assert.equal((await describeKey('alias/in-hsms')).KeyState, 'Enabled');

  const page = await open(t, '/keys');
  await sees(row(page, 'in-hsms'), LOCKED);
  assert.match(await row(page, 'ledger').innerText(), /Deletion on.*Exported from CloudHSM/s);
  await row(page, 'in-hsms').getByText(LOCKED).click();
  await sees(page, 'lockholm key-store unlock');
  await checkPage(page, 'keys-locked');
  await goTo(page, `/keys/${(await describeKey('alias/ledger')).KeyId}`);
  await sees(page, 'Exported from CloudHSM: cluster-');
  const titlesByPath = {
    [`/keys/${KeyId}`]: 'in-hsms',
    [`/keys/create?origin=AWS_CLOUDHSM&store=${CustomKeyStoreId}`]: 'Create key',
    '/keys/stores': 'Custom key stores',
    [`/keys/stores/${CustomKeyStoreId}`]: 'treasury',
    '/hsms': 'HSM clusters',
    '/buckets': 'Buckets',
    '/buckets/payroll': 'payroll',
    '/volumes': 'Volumes',
    [`/custody?subject=${Arn}`]: 'Who can read',
  };
  for (const [path, title] of Object.entries(titlesByPath)) {
    await goTo(page, path);
    await page.getByRole('heading', { name: title, level: 1 }).waitFor();
    await sees(page, LOCKED);
  }
  await goTo(page, '/buckets/_create');
  await choose(page, 'KMS key', LOCKED);
  await sees(page, 'lockholm key-store unlock');

  const restricted = await open(t, '/keys', await createUser('key-user', ['kms:List*', 'kms:Describe*']));
  await row(restricted, 'in-hsms').getByText(LOCKED).click();
  await sees(restricted, 'Ask an administrator of the key’s custom key store.');
  assert.doesNotMatch(await restricted.locator('body').innerText(), /hsm-\w{11}|key-store unlock/);

  assert.match(await run('lockholm key list'), /alias\/in-hsms +Unusable .*\n.*\n {2}Unusable: HSMs locked/);
  for (const command of ['key list --json', 'key enable in-hsms --json'])
    assert.match(await run(`lockholm ${command}`), /"IsUsable": false,\s+"Reason": "HSMs locked"/);
  assert.match(await run('lockholm key enable in-hsms'), /still unusable \(HSMs locked\).*key-store unlock/s);
  assert.match(
    await run(`lockholm custody report ${Arn} --data ${server.data}`),
    /alias\/in-hsms: .*unusable: HSMs locked/,
  );

  await link(page, 'Home').click();
  await submit(page.getByRole('dialog'), 'Discard');
  await sees(page, /HsmsLocked: key store cks-\w+ \(treasury\).*key-store unlock/);
  await sees(page, /alias\/ledger .* will be deleted .* volume/);
  for (const count of [`Keys: ${(await kms.listKeys()).Keys?.length}`, 'Buckets: 1', 'Volumes: 2'])
    await link(page, count).waitFor();
  await sees(page, 'Yes, permanently');
  assert.equal(await page.getByText('This summary is incomplete').count(), 0);
  await sees(page.getByRole('table', { name: 'Recent activity' }), 'Success');
  assert.equal(await page.getByText(/alias\/ledger .* will be deleted/).count(), 1);
  await checkPage(page, 'home');
  await submit(await openDialog(page, 'Acknowledge loss'), 'Acknowledge loss');
  await page.getByText('A key is at risk').waitFor({ state: 'detached' });
  await run(await commandIn(page));
  await waitForHsms('ACTIVE', 'ACTIVE');
  await encrypt();
  await button(page, 'Check again').click();
  await page.getByText(/HsmsLocked/).waitFor({ state: 'detached' });
});

test('an auditor with only LockholmAuditAccess is denied nothing on any page, except objects', async (t) => {
  const created = await run(blockWith('docs/getting-started/web-console.md', 'LockholmAuditAccess'));
  const [, accessKeyId = '', secretAccessKey = ''] =
    /"AccessKeyId": "(.*?)".*"SecretAccessKey": "(.*?)"/s.exec(created) ?? [];
  const asAuditor = `AWS_ACCESS_KEY_ID=${accessKeyId} AWS_SECRET_ACCESS_KEY=${secretAccessKey}`;
  await run(`${asAuditor} lockholm hsm info --key-store treasury`);
  await s3.putObject({ Bucket: 'payroll', Key: 'salaries', Body: 'text' });
  const page = await newPage(t);
  await page.goto((await run(`${asAuditor} lockholm console`)).trim());
  assert.deepEqual(await findDenials(page, await preparePages({ json, query })), ['HEAD /payroll/salaries']);
  await goTo(page, '/buckets/payroll');
  await sees(row(page, 'salaries'), 'Not shown: needs permission to read the object');
});

test('a key store is unusable once its HSMs are zeroized, and a key that the backup lacks stays so', async (t) => {
  const { CustomKeyStoreId } = await describeKey('alias/in-hsms');
  const page = await open(t, `/keys/stores/${CustomKeyStoreId}`);
  const claim = page.getByText("KMS can use the store's keys");
  await claim.waitFor();
  const { KeyId } =
    (await kms.createKey({ Origin: 'AWS_CLOUDHSM', CustomKeyStoreId })).KeyMetadata ?? assert.fail();
  await run(
    'lockholm hsm cluster zeroize --key-store treasury --user admin --password-file ~/lockholm-secrets/cluster-*.txt --yes',
  );
  await waitForHsms('ZEROIZED', 'ZEROIZED');
  await assert.rejects(encrypt(), /KMSInvalidStateException/);
  await link(page, 'Custom key stores').first().click();
  await button(page, 'Refresh key stores').click();
  await sees(row(page, 'treasury'), 'Unusable: HSMs zeroized');
  await link(page, 'treasury').click();
  await sees(page, 'The files of these HSMs were altered, lost or erased');
  assert.equal(await claim.count(), 0);
  await checkPage(page, 'key-store-zeroized');
  // The server has no backup, and the cluster's newest one is older than both keys.
  await run(`${(await commandIn(page)).trim()} --yes || true`);
  await assert.rejects(kms.encrypt({ KeyId, Plaintext: Buffer.from('text') }), /its HSMs lack the key/);
  assert.match(await run('lockholm key-store list'), /keys missing from the HSMs: 2/);
  await button(page, 'Check again').click();
  await sees(page, 'Degraded: keys missing');
  await goTo(page, `/keys/${KeyId}`);
  await sees(page, 'Unusable: missing from the HSMs');
});

test('an unused key store is deleted, and its cluster, HSMs and backups are changed and deleted', async (t) => {
  const cloudhsm = new CloudHSMV2(settings);
  await run('lockholm key-store create spare');
  const describeStore = () => kms.describeCustomKeyStores({ CustomKeyStoreName: 'spare' });
  const { CustomKeyStoreId, CloudHsmClusterId = '' } = (await describeStore()).CustomKeyStores?.[0] ?? {};
  const Filters = { clusterIds: [CloudHsmClusterId] };
  const cluster = async () => (await cloudhsm.describeClusters({ Filters })).Clusters?.[0];
  const page = await open(t, `/keys/stores/${CustomKeyStoreId}`);
  await submit(await openDialog(page, 'Disconnect'), 'Disconnect');
  await button(page, 'Disconnect').waitFor({ state: 'detached' });
  await submit(await openDialog(page, 'Delete'), 'Delete');
  await assert.rejects(describeStore(), { name: 'CustomKeyStoreNotFoundException' });

  await goTo(page, `/hsms/${CloudHsmClusterId}`);
  const dialog = await openDialog(page, 'Edit backup retention');
  await field(dialog, 'Retention in days').fill('30');
  await submit(dialog, 'Save');
  await button(await openDialog(page, 'Edit tags'), 'Add tag').click();
  await field(dialog, 'Tag key').last().fill('team');
  await submit(dialog, 'Save');
  const { BackupRetentionPolicy, TagList, Hsms = [] } = (await cluster()) ?? {};
  assert.equal(BackupRetentionPolicy?.Value, '30');
  assert.ok(TagList?.some(({ Key }) => Key === 'team'));

  await submit(await openDialog(page, 'Add HSM'), 'Add HSM');
  const added = (await cluster())?.Hsms?.[Hsms.length] ?? assert.fail('no HSM was added');
  for (const [left, { HsmId = '' }] of [...[...Hsms, added].entries()].reverse()) {
    await button(page, 'Refresh HSMs').click();
    await page.getByRole('radio', { name: HsmId }).check();
    if (left === Hsms.length) await checkPage(page, 'cluster-changes');
    await openDialog(page, 'Delete HSM');
    if (left === 0) {
      await dialog.getByRole('checkbox', { name: 'Make the cluster’s keys unusable' }).check();
      await checkPage(page, 'hsm-delete');
    }
    await submit(dialog, 'Delete HSM');
    await waitFor(`the deletion of ${HsmId}`, async () => (await cluster())?.Hsms?.length === left);
  }
  await button(page, 'Refresh HSMs').click();
  await sees(page.getByRole('table', { name: 'HSMs', exact: true }), 'This cluster has no HSMs.');

  const backupIn = async (state: string) =>
    (await cloudhsm.describeBackups({ Filters: { ...Filters, states: [state] } })).Backups?.[0]?.BackupId;
  const backupId = await waitFor('a backup', () => backupIn('READY'));
  await button(page, 'Refresh backups').click();
  await row(page, backupId).filter({ hasText: 'Ready' }).getByRole('radio').check();
  await submit(await openDialog(page, 'Delete backup'), 'Delete backup');
  assert.equal(await backupIn('PENDING_DELETION'), backupId);
  await submit(await openDialog(page, 'Cancel deletion'), 'Cancel deletion');
  assert.equal(await backupIn('PENDING_DELETION'), undefined);
  for (const [name, expected] of [
    ['Never expire', true],
    ['Let expire', false],
  ] as const) {
    await submit(await openDialog(page, name), name);
    const { Backups } = await cloudhsm.describeBackups({ Filters: { backupIds: [backupId] } });
    assert.equal(Backups?.[0]?.NeverExpires, expected);
  }
  await submit(await openDialog(page, 'Restore'), 'Restore');
  const { Clusters } = await cloudhsm.describeClusters({});
  assert.equal(Clusters?.filter(({ SourceBackupId }) => SourceBackupId === backupId).length, 1);

  await submit(await openDialog(page, 'Delete'), 'Delete');
  assert.match((await cluster())?.State ?? 'DELETED', /^DELETE/);
});

test('the home page keeps a key at risk in another Region, and leaves it usable', async (t) => {
  const region = 'eu-west-1';
  const aws = `aws --region ${region} --output text`;
  const KeyId = (await run(`${aws} kms create-key --query KeyMetadata.KeyId`)).trim();
  await run(`${aws} ec2 modify-ebs-default-kms-key-id --kms-key-id ${KeyId}`);
  await run(`${aws} kms schedule-key-deletion --key-id ${KeyId}`);
  const page = await open(t, '/');
  await submit(await openDialog(page, 'Keep key'), 'Keep key');
  await page.waitForURL(`**/${region}/keys/${KeyId}`);
  await button(page, 'Schedule deletion').waitFor();
  assert.match(
    await run(`${aws} kms describe-key --key-id ${KeyId} --query KeyMetadata.KeyState`),
    /^Enabled/,
  );
});
