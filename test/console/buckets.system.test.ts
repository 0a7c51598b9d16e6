/** Deleting, restoring and configuring in the console's bucket pages. The AWS SDK checks each result. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { S3 } from '@aws-sdk/client-s3';
import type { Locator, Page } from 'playwright-core';
import { checkPage, goTo, REGION, startConsole } from '../support/console.ts';
import {
  button,
  commandIn,
  field,
  link,
  openDialog,
  row,
  sees,
  startShell,
  submit,
} from '../support/console-forms.ts';
import { requirePrograms } from '../support/programs.ts';

await requirePrograms('chromium', 'python-clients');
const { server, open, root, json, createUser } = await startConsole();
const { run } = startShell(server);
const s3 = new S3({
  endpoint: server.endpoint,
  region: REGION,
  credentials: { ...root },
  forcePathStyle: true,
});

const NAME = 'résumé 日本+%2F.txt';

async function createBucket(Bucket: string, keys: readonly string[] = []) {
  const put = (Key: string, Body = 'old') => s3.putObject({ Bucket, Key, Body });
  await s3.createBucket({ Bucket });
  for (const key of keys) await put(key);
  return {
    Bucket,
    put,
    read: async (Key: string) => (await s3.getObject({ Bucket, Key })).Body?.transformToString(),
    setVersioning: (Status: 'Enabled' | 'Suspended') =>
      s3.putBucketVersioning({ Bucket, VersioningConfiguration: { Status } }),
    async list() {
      const { Contents = [] } = await s3.listObjectsV2({ Bucket, EncodingType: 'url' });
      return Contents.map(({ Key = '' }) => decodeURIComponent(Key.replaceAll('+', ' ')));
    },
  };
}

const checkbox = (page: Page, name: string) => page.getByRole('checkbox', { name, exact: true });
const openTab = (page: Page, name: string) => page.getByRole('tab', { name }).click();

async function confirm(dialog: Locator, name: string, word = 'delete'): Promise<void> {
  await dialog.getByRole('textbox').fill(word);
  await button(dialog, name).click();
}

test('a deletion removes what its dialog listed, and an upload replaces nothing unasked', async (t) => {
  const inFolder = ['', NAME, '../ab', '/b', 'cr\r\n\t<&', 'bell\x07', 'changed', 'changed\x01'];
  const { put, list, read } = await createBucket('exact', [
    'a',
    'ab',
    ' ab ',
    ...inFolder.map((name) => `a/${name}`),
  ]);
  assert.ok((await list()).includes('a/../ab'));
  const page = await open(t, '/buckets/exact');
  await checkbox(page, 'a/').check();
  await checkbox(page, '" ab "').check();
  const dialog = await openDialog(page, 'Delete');
  await sees(dialog, 'This removes 9 objects (27 B) from exact');
  await sees(dialog, 'This cannot be undone');
  assert.ok(await button(dialog, 'Delete').isDisabled());
  const later = ['a/changed', 'a/changed\x01', 'a/new'];
  for (const key of later) await put(key, 'new');
  await confirm(dialog, 'Delete');
  await sees(dialog, 'Removed 7 objects (21 B). Could not remove 2 objects');
  await sees(dialog, '"a/changed\\u0001": It has changed since it was listed.');
  await checkPage(page, 'bucket-delete');
  await button(dialog, 'Delete').click();
  await sees(dialog, 'Removed nothing.');
  assert.deepEqual(await list(), ['a', ...later, 'ab']);
  await submit(dialog, 'Cancel');

  await field(await openDialog(page, 'Create folder'), 'Folder name').fill('ü+%');
  await submit(dialog, 'Create folder');
  await link(page, 'ü+%/').click();
  await sees(page, 'This folder has no current objects.');
  await put('ü+%/taken');
  await openDialog(page, 'Upload');
  const files = ['taken', NAME].map((name) => ({ name, mimeType: 'text/plain', buffer: Buffer.from('new') }));
  await dialog.locator('input[type=file]').setInputFiles(files);
  await button(dialog, 'Upload').click();
  await sees(dialog, 'Uploaded 1 file. Could not upload 1 file.');
  await checkPage(page, 'upload-failure');
  assert.deepEqual([await read('ü+%/taken'), await read(`ü+%/${NAME}`)], ['old', 'new']);
  await submit(dialog, 'Cancel');

  await confirm(await openDialog(page, 'Empty bucket'), 'Empty bucket', 'exact');
  await dialog.waitFor({ state: 'detached' });
  assert.deepEqual(await list(), []);
});

test('a version is downloaded and restored with its key and metadata, and a deletion is undone', async (t) => {
  const { Bucket, put, read, list } = await createBucket('versions', [`${NAME}.bak`]);
  const page = await open(t, '/buckets/versions?tab=properties');
  await submit(await openDialog(page, 'Enable versioning'), 'Enable versioning');
  const { KeyMetadata } = await json<{ KeyMetadata: { Arn: string } }>('kms', 'TrentService.CreateKey');
  const object = { Bucket, Key: NAME };
  const kept = {
    ServerSideEncryption: 'aws:kms',
    SSEKMSKeyId: KeyMetadata.Arn,
    BucketKeyEnabled: true,
    ContentType: 'text/csv',
    Metadata: { owner: 'finance' },
    StorageClass: 'STANDARD_IA',
  } as const;
  await s3.putObject({ ...object, ...kept, Tagging: 'a=b', Body: 'first' });
  await put(NAME, 'second');
  await openTab(page, 'Objects');
  await link(page, NAME).click();
  await row(page, 'Earlier version').getByRole('checkbox').check();
  assert.equal(await row(page, NAME).count(), 2);
  const dialog = await openDialog(page, 'Download');
  const [saved] = await Promise.all([page.waitForEvent('download'), submit(dialog, 'Download')]);
  assert.equal(readFileSync(await saved.path(), 'utf8'), 'first');
  await sees(await openDialog(page, 'Restore'), 'All existing versions are kept.');
  await checkPage(page, 'bucket-restore');
  const restoreCommand = await commandIn(dialog);
  await submit(dialog, 'Restore');
  assert.partialDeepStrictEqual(await s3.headObject(object), { ...kept, TagCount: 1 });

  await link(page, 'Up one level').click();
  await checkbox(page, NAME).check();
  await sees(await openDialog(page, 'Delete'), 'This can be undone');
  await submit(dialog, 'Delete');
  assert.deepEqual(await list(), [`${NAME}.bak`]);
  // A second marker also hides the object, and a key that only starts with the name must stay deleted.
  for (const Key of [NAME, `${NAME}.bak`]) await s3.deleteObject({ Bucket, Key });
  await page.getByRole('switch', { name: 'Show versions' }).click();
  await row(page, 'Current delete marker').first().getByRole('checkbox').check();
  await checkPage(page, 'bucket-versions');
  await submit(await openDialog(page, 'Undo deletion'), 'Undo deletion');
  assert.deepEqual([await list(), await read(NAME)], [[NAME], 'first']);

  await row(page, 'Current version').getByRole('checkbox').check();
  await sees(await openDialog(page, 'Delete permanently'), 'This removes 1 version');
  await run(await commandIn(dialog));
  assert.equal(await read(NAME), 'second');
  await run(restoreCommand);
  assert.partialDeepStrictEqual(await s3.headObject(object), kept);
});

test('with versioning suspended, no null version is lost without a warning', async (t) => {
  const { Bucket, put, read, list, setVersioning } = await createBucket('suspended', ['doc']);
  await setVersioning('Enabled');
  await put('report');
  const page = await open(t, '/buckets/suspended');
  await checkbox(page, 'doc').check();
  const dialog = await openDialog(page, 'Delete');
  await sees(dialog, 'This can be undone');
  await setVersioning('Suspended');
  await button(dialog, 'Delete').click();
  await sees(dialog, "The bucket's versioning has changed.");
  assert.equal(await read('doc'), 'old');
  await submit(dialog, 'Cancel');
  await sees(await openDialog(page, 'Delete'), 'with the ID null is lost');
  await submit(dialog, 'Cancel');

  await put('report', 'second');
  await link(page, 'report').click();
  await row(page, 'Earlier version').getByRole('checkbox').check();
  await sees(await openDialog(page, 'Restore'), 'the copy replaces the version with the ID null');
  await put('report', 'third');
  await button(dialog, 'Restore').click();
  await sees(dialog, 'The object has changed.');
  assert.equal(await read('report'), 'third');
  await submit(dialog, 'Cancel');

  for (const Key of ['gone', 'gone\x01', 'returns']) await s3.deleteObject({ Bucket, Key });
  await sees(await openDialog(page, 'Empty bucket'), 'and 3 delete markers');
  await put('doc', 'new');
  // This write replaces the marker after the browser has sent the request that deletes it.
  await page.route(/\?delete/, async (route) => {
    if (route.request().postData()?.includes('<Key>returns</Key>')) await put('returns', 'new');
    await route.continue();
  });
  await confirm(dialog, 'Empty bucket', Bucket);
  await sees(dialog, 'Could not remove');
  assert.deepEqual(await list(), ['doc', 'returns']);
  await sees(dialog, 'Could not remove 1 version (3 B) and 1 delete marker.');
  assert.equal((await s3.listObjectVersions({ Bucket, EncodingType: 'url' })).DeleteMarkers, undefined);
});

test('emptying aborts uploads, and keeps a locked version with its delete marker', async (t) => {
  const { Bucket, put, list, setVersioning } = await createBucket('locked', ['free']);
  await setVersioning('Enabled');
  const Rule = { DefaultRetention: { Mode: 'GOVERNANCE', Days: 1 } } as const;
  await s3.putObjectLockConfiguration({
    Bucket,
    ObjectLockConfiguration: { ObjectLockEnabled: 'Enabled', Rule },
  });
  await s3.putBucketLifecycleConfiguration({
    Bucket,
    LifecycleConfiguration: {
      Rules: [
        {
          ID: 'logs',
          Status: 'Enabled',
          Filter: { And: { Prefix: 'logs/', ObjectSizeGreaterThan: 5 } },
          Expiration: { Days: 30 },
        },
      ],
    },
  });
  await put('held');
  await s3.deleteObject({ Bucket, Key: 'held' });
  await s3.createMultipartUpload({ Bucket, Key: NAME });
  const page = await open(t, '/buckets/locked?tab=properties');
  await sees(page, 'retained for 1 day in governance mode');
  await sees(row(page, 'prefix logs/ and more than 5 bytes'), 'Expire current versions after 30 days.');
  await checkPage(page, 'bucket-properties');
  const dialog = await openDialog(page, 'Empty bucket');
  await confirm(dialog, 'Empty bucket', Bucket);
  await sees(dialog, 'Removed 1 version (3 B) and 1 incomplete upload.');
  await sees(dialog, /held \(version .*object lock/i);
  assert.deepEqual(await list(), []);
  assert.equal((await s3.listObjectVersions({ Bucket })).Versions?.length, 1);
  assert.equal((await s3.listMultipartUploads({ Bucket })).Uploads, undefined);
});

test('Block Public Access and the policy are edited without undoing a concurrent change', async (t) => {
  const { Bucket } = await createBucket('site');
  const policy = (Sid: string, Resource = 'arn:aws:s3:::site/*') =>
    JSON.stringify({
      Version: '2012-10-17',
      Statement: [{ Sid, Effect: 'Allow', Principal: '*', Action: 's3:GetObject', Resource }],
    });
  const page = await open(t, '/buckets/site?tab=permissions');
  const dialog = await openDialog(page, 'Edit public access');
  await dialog.getByRole('checkbox', { name: 'Block public policies' }).uncheck();
  await checkPage(page, 'bucket-public-access');
  const block = {
    BlockPublicAcls: false,
    IgnorePublicAcls: true,
    BlockPublicPolicy: true,
    RestrictPublicBuckets: true,
  };
  await s3.putPublicAccessBlock({ Bucket, PublicAccessBlockConfiguration: block });
  await submit(dialog, 'Save');
  assert.deepEqual((await s3.getPublicAccessBlock({ Bucket })).PublicAccessBlockConfiguration, {
    ...block,
    BlockPublicPolicy: false,
  });

  async function save(text: string): Promise<void> {
    await field(page, 'Policy document').fill(text);
    await button(page, 'Save policy').click();
  }
  await button(page, 'Edit policy').click();
  await save(policy('Mine', 'arn:aws:s3:::other/*'));
  await sees(page, /invalid resource/i);
  await checkPage(page, 'bucket-permissions');
  await s3.putBucketPolicy({ Bucket, Policy: policy('Theirs') });
  await save(policy('Mine'));
  await sees(page, 'Someone else has changed the policy.');
  await button(page, 'Cancel').click();
  await button(page, 'Discard').click();
  await sees(page, '"Theirs"');
  await button(page, 'Edit policy').click();
  await save(policy('Mine'));
  await sees(page, '"Sid": "Mine"');
  assert.match((await s3.getBucketPolicy({ Bucket })).Policy ?? '', /Mine/);
  await submit(await openDialog(page, 'Delete policy'), 'Delete policy');
  await assert.rejects(s3.getBucketPolicy({ Bucket }), { name: 'NoSuchBucketPolicy' });
});

test('a read-only user sees each denial, and a user who may only list and delete can delete', async (t) => {
  const { list } = await createBucket('limited', ['doc']);
  async function tryToDelete(user: string, actions: readonly string[]): Promise<Page> {
    const page = await open(t, '/buckets/limited', await createUser(user, ['s3:ListBucket', ...actions]));
    await checkbox(page, 'doc').check();
    const dialog = await openDialog(page, 'Delete');
    await sees(dialog, 'Assume that this cannot be undone.');
    await confirm(dialog, 'Delete');
    await sees(dialog, /doc: .*(Access Denied|not authorized)/);
    assert.deepEqual(await list(), ['doc']);
    return page;
  }
  const reader = await tryToDelete('reader', ['s3:GetObject', 's3:GetBucketPolicy']);
  await goTo(reader, '/buckets/limited?tab=permissions');
  await sees(reader, 's3:GetBucketPublicAccessBlock');
  await sees(reader, 'This bucket has no policy.');
  await checkPage(reader, 'bucket-read-only');

  const dialog = (await tryToDelete('cleaner', ['s3:DeleteObject'])).getByRole('dialog');
  await dialog.getByRole('checkbox', { name: 'even if they have changed' }).check();
  await submit(dialog, 'Delete');
  assert.deepEqual(await list(), []);
});

test('the pages of a key and of a bucket list who has access', async (t) => {
  const { KeyId } = (await json<{ KeyMetadata: { KeyId: string } }>('kms', 'TrentService.CreateKey', {}))
    .KeyMetadata;
  const partner = 'arn:aws:iam::444455556666:root';
  const Statement = {
    Effect: 'Allow',
    Principal: { AWS: partner },
    Action: 's3:PutObject',
    Resource: 'arn:aws:s3:::drop-box/*',
  };
  await s3.createBucket({ Bucket: 'drop-box' });
  await s3.putBucketPolicy({
    Bucket: 'drop-box',
    Policy: JSON.stringify({ Version: '2012-10-17', Statement }),
  });
  const page = await open(t, `/keys/${KeyId}`);
  await page.getByRole('tab', { name: 'Who has access' }).click();
  await row(page, ':root').getByText('directly').waitFor();
  await checkPage(page, 'key-access');

  await goTo(page, '/buckets/drop-box');
  // The key's page has a tab of the same name, and stays until the bucket's page has loaded.
  await page.getByRole('tab', { name: 'Objects' }).waitFor();
  await page.getByRole('tab', { name: 'Who has access' }).click();
  await row(page, ':root').getByText('directly').waitFor();
  assert.equal(await row(page, partner).count(), 0);
  await page.getByRole('button', { name: 's3:GetObject' }).click();
  await page.getByRole('option', { name: 's3:PutObject' }).click();
  await row(page, partner).getByText('directly').waitFor();
});
