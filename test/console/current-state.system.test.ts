/**
 * The pages of buckets and activity act on the server's current state, and say what a change really does.
 * The API checks each result.
 */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { type LifecycleRule, S3 } from '@aws-sdk/client-s3';
import type { KeyMetadata } from '../../src/base/aws/shapes/kms.ts';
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
  submit,
} from '../support/console-forms.ts';
import { requirePrograms } from '../support/programs.ts';

await requirePrograms('chromium');
const { server, open, root, json, createUser } = await startConsole();
const s3 = new S3({
  endpoint: server.endpoint,
  region: REGION,
  credentials: { ...root },
  forcePathStyle: true,
});

async function createKey(alias: string): Promise<string> {
  const { Arn = '' } = (await json<{ KeyMetadata: KeyMetadata }>('kms', 'TrentService.CreateKey'))
    .KeyMetadata;
  await json('kms', 'TrentService.CreateAlias', { AliasName: `alias/${alias}`, TargetKeyId: Arn });
  return Arn;
}
const [first, second] = [await createKey('first'), await createKey('second')];

/** Without a key, the default becomes SSE-S3. */
const setDefault = (Bucket: string, KMSMasterKeyID?: string) =>
  s3.putBucketEncryption({
    Bucket,
    ServerSideEncryptionConfiguration: {
      Rules: [
        {
          ApplyServerSideEncryptionByDefault: {
            SSEAlgorithm: KMSMasterKeyID ? 'aws:kms' : 'AES256',
            KMSMasterKeyID,
          },
        },
      ],
    },
  });

const defaultOf = async (Bucket: string) =>
  (await s3.getBucketEncryption({ Bucket })).ServerSideEncryptionConfiguration?.Rules?.[0]
    ?.ApplyServerSideEncryptionByDefault?.KMSMasterKeyID;

const keyOf = async (Bucket: string) => (await s3.headObject({ Bucket, Key: 'doc' })).SSEKMSKeyId;

/** Creates a bucket with the object `doc`. */
async function createBucket(Bucket: string, key?: string): Promise<string> {
  await s3.createBucket({ Bucket });
  await setDefault(Bucket, key);
  await s3.putObject({ Bucket, Key: 'doc', Body: 'text' });
  return Bucket;
}

test('Edit encryption and Re-encrypt do not put back a key that someone else has replaced', async (t) => {
  const Bucket = await createBucket('replaced', first);
  const page = await open(t, '/buckets/replaced');
  const dialog = await openDialog(page, 'Edit encryption');
  await dialog.getByRole('checkbox', { name: 'Use an S3 Bucket Key' }).check();
  await setDefault(Bucket, second);
  // The page reloads after the first refusal, which must not make the second attempt pass.
  for (let attempt = 0; attempt < 2; attempt++) {
    await Promise.all([page.waitForResponse(/\?encryption/), button(dialog, 'Save').click()]);
    await sees(dialog, 'The default encryption has changed since it was loaded');
    await link(page, 'second').waitFor();
  }
  assert.equal(await defaultOf(Bucket), second);
  await submit(dialog, 'Cancel');

  await openDialog(page, 'Re-encrypt');
  await setDefault(Bucket, first);
  await button(dialog, 'Re-encrypt').click();
  await sees(dialog, 'The default encryption has changed since it was loaded');
  assert.deepEqual([await defaultOf(Bucket), await keyOf(Bucket)], [first, first]);
});

test('Object Lock and Delete policy do not overwrite what the user has not seen', async (t) => {
  const Bucket = 'locked';
  await s3.createBucket({ Bucket, ObjectLockEnabledForBucket: true });
  const retain = (Days: number) =>
    s3.putObjectLockConfiguration({
      Bucket,
      ObjectLockConfiguration: {
        ObjectLockEnabled: 'Enabled',
        Rule: { DefaultRetention: { Mode: 'GOVERNANCE', Days } },
      },
    });
  const putPolicy = (Sid: string) => {
    const Statement = {
      Sid,
      Effect: 'Deny',
      Principal: '*',
      Action: 's3:PutObject',
      Resource: 'arn:aws:s3:::locked/*',
    };
    return s3.putBucketPolicy({ Bucket, Policy: JSON.stringify({ Version: '2012-10-17', Statement }) });
  };
  await retain(1);
  await putPolicy('Seen');
  const page = await open(t, '/buckets/locked?tab=properties');
  const dialog = await openDialog(page, 'Edit Object Lock');
  await field(dialog, 'Period').fill('2');
  await retain(365);
  await button(dialog, 'Save').click();
  await sees(dialog, 'The Object Lock configuration has changed since it was loaded');
  const { ObjectLockConfiguration } = await s3.getObjectLockConfiguration({ Bucket });
  assert.equal(ObjectLockConfiguration?.Rule?.DefaultRetention?.Days, 365);
  await submit(dialog, 'Cancel');

  await page.getByRole('tab', { name: 'Permissions' }).click();
  await sees(page, '"Seen"');
  await openDialog(page, 'Delete policy');
  await putPolicy('Unseen');
  for (let attempt = 0; attempt < 2; attempt++) {
    await Promise.all([page.waitForResponse(/\?policy/), button(dialog, 'Delete policy').click()]);
    await sees(dialog, 'Someone else has changed the policy.');
    await sees(page, '"Unseen"');
  }
  assert.match((await s3.getBucketPolicy({ Bucket })).Policy ?? '', /Unseen/);
});

test('Filter reloads Key use and Log, and Refresh reloads the chart too', async (t) => {
  const KeyId = await createKey('counted');
  const encrypt = () => json('kms', 'TrentService.Encrypt', { KeyId, Plaintext: 'eA==' });
  const page = await open(t, '/activity/key-use?resource=alias/counted');
  await sees(page, 'No use of a key matches');
  await page.getByRole('heading', { name: 'Callers (0)' }).waitFor();
  await encrypt();
  await button(page, 'Refresh callers').click();
  await page.getByRole('heading', { name: 'Calls (1)' }).waitFor();
  await encrypt();
  await button(page, 'Filter').click();
  await page.getByRole('heading', { name: 'Calls (2)' }).waitFor();
  await page.getByRole('row', { name: /Encrypt 2/ }).waitFor();

  await goTo(page, '/activity?resource=alias/counted&name=Encrypt');
  await page.getByRole('heading', { name: 'Events (2)' }).waitFor();
  await encrypt();
  await button(page, 'Filter').click();
  await page.getByRole('heading', { name: 'Events (3)' }).waitFor();
});

test('Refresh reloads the cells that load their own details', async (t) => {
  const Bucket = await createBucket('refreshed', first);
  const page = await open(t, '/buckets');
  await link(row(page, Bucket), 'first').waitFor();
  await setDefault(Bucket, second);
  await button(page, 'Refresh buckets').click();
  await link(row(page, Bucket), 'second').waitFor();
});

test('a lifecycle rule promises no earlier versions while versioning is off', async (t) => {
  const Bucket = await createBucket('unversioned');
  const page = await open(t, '/buckets/unversioned?tab=properties');
  const dialog = await openDialog(page, 'Create rule');
  await field(dialog, 'Rule name').fill('logs');
  await field(dialog, 'Prefix (optional)').fill('logs/');
  await field(dialog, 'Days until current versions expire').fill('7');
  await field(dialog, 'Days until earlier versions are deleted').fill('3');
  await field(dialog, 'Earlier versions to keep').fill('2');
  await sees(dialog, 'This cannot be undone, because versioning is off.');
  await sees(dialog, 'No earlier versions are kept');
  assert.doesNotMatch(await dialog.innerText(), /except the newest/);
  await checkPage(page, 'lifecycle-unversioned');
  await submit(dialog, 'Create rule');
  await sees(row(page, 'logs/'), 'No earlier versions are kept');
  assert.equal((await s3.getBucketLifecycleConfiguration({ Bucket })).Rules?.length, 1);
});

test('a rule for all objects needs a confirmation whenever it deletes sooner', async (t) => {
  const Bucket = await createBucket('shortened');
  await s3.putBucketVersioning({ Bucket, VersioningConfiguration: { Status: 'Enabled' } });
  const rule: LifecycleRule = {
    ID: 'all',
    Status: 'Enabled',
    Filter: {},
    Expiration: { Days: 3650 },
    NoncurrentVersionExpiration: { NoncurrentDays: 90, NewerNoncurrentVersions: 5 },
  };
  await s3.putBucketLifecycleConfiguration({ Bucket, LifecycleConfiguration: { Rules: [rule] } });
  const page = await open(t, '/buckets/shortened?tab=properties');
  await page.getByRole('radio', { name: 'all', exact: true }).check();
  const dialog = await openDialog(page, 'Edit rule');
  await sees(dialog, 'are deleted soon after you save');
  const days = field(dialog, 'Days until current versions expire');
  for (const [input, sooner, later] of [
    [days, '3', '4000'],
    [field(dialog, 'Days until earlier versions are deleted'), '1', '90'],
    [field(dialog, 'Earlier versions to keep'), '', '5'],
  ] as const) {
    await input.fill(sooner);
    assert.ok(await button(dialog, 'Save').isDisabled());
    await input.fill(later);
    await button(dialog, 'Save').click({ trial: true });
  }
  const confirmation = dialog.getByRole('checkbox', { name: 'Expire every object' });
  await days.fill('300');
  await confirmation.check();
  await days.fill('3');
  assert.ok(await button(dialog, 'Save').isDisabled());
  await confirmation.check();
  await checkPage(page, 'lifecycle-shortened');

  await s3.putBucketVersioning({ Bucket, VersioningConfiguration: { Status: 'Suspended' } });
  await button(dialog, 'Save').click();
  await sees(dialog, "The bucket's versioning has changed.");
  await s3.putBucketVersioning({ Bucket, VersioningConfiguration: { Status: 'Enabled' } });
  await submit(dialog, 'Save');
  const { Rules } = await s3.getBucketLifecycleConfiguration({ Bucket });
  assert.deepEqual(Rules, [{ ...rule, Expiration: { Days: 3 } }]);
});

test('after a failed start, Re-encrypt keeps the chosen key', async (t) => {
  const Bucket = await createBucket('restarted', first);
  const KeyId = await createKey('paused');
  const page = await open(t, '/buckets/restarted');
  const dialog = await openDialog(page, 'Re-encrypt');
  await choose(page, 'KMS key', 'paused');
  await json('kms', 'TrentService.DisableKey', { KeyId });
  await button(dialog, 'Re-encrypt').click();
  await sees(page, /choose Re-encrypt again/);
  await submit(dialog, 'Cancel');
  await json('kms', 'TrentService.EnableKey', { KeyId });
  await submit(await openDialog(page, 'Re-encrypt'), 'Re-encrypt');
  assert.deepEqual([await defaultOf(Bucket), await keyOf(Bucket)], [KeyId, KeyId]);

  await submit(await openDialog(page, 'Re-encrypt'), 'Re-encrypt');
  await sees(page, 'Nothing was moved. Every version is under alias/paused already.');
});

test('a new default key takes the place of the key of a failed Re-encrypt', async (t) => {
  const Bucket = await createBucket('reconsidered', first);
  await json('kms', 'TrentService.DisableKey', { KeyId: await createKey('unusable') });
  const page = await open(t, '/buckets/reconsidered');
  const dialog = await openDialog(page, 'Re-encrypt');
  await choose(page, 'KMS key', 'unusable');
  await button(dialog, 'Re-encrypt').click();
  await sees(page, 'choose Re-encrypt again, with alias/unusable.');
  await submit(dialog, 'Cancel');
  await setDefault(Bucket, second);
  await button(page, 'Refresh objects').click();
  await link(page, 'second').waitFor();
  await submit(await openDialog(page, 'Re-encrypt'), 'Re-encrypt');
  assert.equal(await keyOf(Bucket), second);
});

test('a bucket is re-encrypted under SSE-S3, and then under aws/s3 at its first use', async (t) => {
  const Bucket = await createBucket('switched', first);
  await setDefault(Bucket);
  const page = await open(t, '/buckets/switched');
  const dialog = await openDialog(page, 'Re-encrypt');
  assert.match(await commandIn(dialog), /^lockholm key rekey --sse-s3 /);
  await checkPage(page, 'rekey-sse-s3');
  await submit(dialog, 'Re-encrypt');
  await sees(page, 'All under the default key');
  assert.equal(await keyOf(Bucket), undefined);

  await openDialog(page, 'Edit encryption');
  const [preview] = await Promise.all([
    page.waitForResponse((response) => /alias\/aws\/s3/.test(response.request().postData() ?? '')),
    dialog.getByRole('checkbox', { name: 'Encrypt with a KMS key' }).check(),
  ]);
  assert.equal(preview.status(), 200);
  await submit(dialog, 'Save');
  await sees(page, '1 version under SSE-S3');
  await submit(await openDialog(page, 'Re-encrypt'), 'Re-encrypt');
  const managed = await json<{ KeyMetadata: KeyMetadata }>('kms', 'TrentService.DescribeKey', {
    KeyId: 'alias/aws/s3',
  });
  assert.equal(await keyOf(Bucket), managed.KeyMetadata.Arn);
});

test('a user who may only list, get, put and delete opens a file by its name', async (t) => {
  const Bucket = await createBucket('plain');
  await s3.putObject({ Bucket, Key: 'doc.bak', Body: 'older' });
  const actions = ['s3:ListBucket', 's3:GetObject', 's3:PutObject', 's3:DeleteObject'];
  const page = await open(t, '/buckets/plain', await createUser('clerk', actions));
  await link(page, 'doc').click();
  await sees(page, 'Earlier versions are shown only with the permission s3:ListBucketVersions.');
  await page.getByRole('checkbox', { name: 'doc', exact: true }).check();
  assert.doesNotMatch(await page.locator('main').innerText(), /Access denied|doc\.bak/i);
  await checkPage(page, 'object-without-versions');
  const dialog = await openDialog(page, 'Download');
  const [saved] = await Promise.all([page.waitForEvent('download'), submit(dialog, 'Download')]);
  assert.equal(readFileSync(await saved.path(), 'utf8'), 'text');
  await (await openDialog(page, 'Delete')).getByRole('textbox').fill('delete');
  await submit(dialog, 'Delete');
  assert.deepEqual(
    (await s3.listObjectsV2({ Bucket })).Contents?.map(({ Key }) => Key),
    ['doc.bak'],
  );
});
