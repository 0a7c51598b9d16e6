/** The console's forms while a request runs, after its answer is lost, and after someone else's change. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { test } from 'node:test';
import type { Locator, Page, Route } from 'playwright-core';
import type { KeyMetadata } from '../../src/base/aws/shapes/kms.ts';
import { checkPage, goTo, startConsole } from '../support/console.ts';
import {
  button,
  choose,
  entityLoaded,
  field,
  link,
  loaded,
  openDialog,
  row,
  sees,
  submit,
} from '../support/console-forms.ts';
import { requirePrograms } from '../support/programs.ts';

await requirePrograms('chromium');
const { url, open, json, query, createUser } = await startConsole();

const kms = <Output = Record<string, string>>(name: string, input: object = {}) =>
  json<Output>('kms', `TrentService.${name}`, input);
const ec2 = (name: string, input: Record<string, string> = {}) =>
  query('ec2', name, { Version: '2016-11-15', ...input });
const createKey = async (input: object = {}) =>
  (await kms<{ KeyMetadata: KeyMetadata }>('CreateKey', input)).KeyMetadata.KeyId;
const describeKey = async (KeyId: string) =>
  (await kms<{ KeyMetadata: KeyMetadata }>('DescribeKey', { KeyId })).KeyMetadata;
const countKeys = async () => (await kms<{ Keys: unknown[] }>('ListKeys')).Keys.length;
const tab = (page: Page, name: string) => page.getByRole('tab', { name }).click();

/** Passes the page's next call of an operation to `handle`. */
async function intercept(page: Page, operation: string, handle: (route: Route) => Promise<void>) {
  let isDone = false;
  await page.route(`${url}/`, (route) => {
    const name =
      route.request().headers()['x-amz-target']?.split('.')[1] ??
      new URLSearchParams(route.request().postData() ?? '').get('Action');
    if (isDone || name !== operation) return route.fallback();
    isDone = true;
    return handle(route);
  });
}

/** Lets the server carry out the next such call. The browser then gets no answer, or a proxy's error. */
const loseAnswer = (page: Page, operation: string, status?: number) =>
  intercept(page, operation, async (route) => {
    await route.fetch();
    await (status === undefined ? route.abort() : route.fulfill({ status, body: '<html><hr></html>' }));
  });

/** Submits a form, and checks that it offers no Cancel while the call runs. */
async function submitWithoutCancel(page: Page, form: Page | Locator, name: string, operation: string) {
  const held = Promise.withResolvers<Route>();
  await intercept(page, operation, async (route) => held.resolve(route));
  await button(form, name).click();
  const route = await held.promise;
  await form.getByRole('button', { name: 'Cancel', exact: true, disabled: true }).waitFor();
  await route.continue();
}

test('a request that cannot be stopped cannot be cancelled', async (t) => {
  const page = await open(t, '/keys/create?origin=EXTERNAL');
  await button(page, 'Skip to Review').click();
  await submitWithoutCancel(page, page, 'Create key', 'CreateKey');
  const dialog = await openDialog(page, 'Import material');
  await dialog
    .locator('input[type=file]')
    .setInputFiles({ name: 'key.bin', mimeType: 'text/plain', buffer: randomBytes(32) });
  await submitWithoutCancel(page, dialog, 'Wrap and import', 'ImportKeyMaterial');
  await sees(page, 'The key material was imported.');
  assert.equal((await describeKey(page.url().split('/').at(-1) ?? '')).KeyState, 'Enabled');

  await goTo(page, '/volumes/create');
  await submitWithoutCancel(page, page, 'Create volume', 'CreateVolume');
  await sees(page, 'The volume was created.');
});

test('after a lost answer, a form says that the change may have been made, and leads to the list', async (t) => {
  const before = await countKeys();
  const page = await open(t, '/keys/create');
  await button(page, 'Skip to Review').click();
  await loseAnswer(page, 'CreateKey');
  await button(page, 'Create key').click();
  await sees(page, 'The first attempt may have worked');
  await link(page, 'Check the list').click();
  await page.getByRole('heading', { name: 'Customer managed keys', level: 1 }).waitFor();
  assert.equal(await countKeys(), before + 1);

  const KeyId = await createKey();
  await goTo(page, `/keys/${KeyId}?tab=rotation`);
  await row(page, 'Original').waitFor();
  await loseAnswer(page, 'RotateKeyOnDemand', 504);
  const dialog = await openDialog(page, 'Rotate now');
  await button(dialog, 'Rotate now').click();
  await sees(dialog, 'The first attempt may have worked');
  await checkPage(page, 'lost-answer');
  await link(dialog, 'Check the list').click();
  await dialog.waitFor({ state: 'detached' });
  await row(page, 'On demand').waitFor();
  assert.equal((await kms<{ Rotations: unknown[] }>('ListKeyRotations', { KeyId })).Rotations.length, 1);
});

test('a retry creates no second volume, and does not reverse a setting', async (t) => {
  await ec2('DisableEbsEncryptionByDefault');
  const page = await open(t, '/volumes/create');
  await field(page, 'Name (optional)').fill('once');
  await loseAnswer(page, 'CreateVolume');
  await button(page, 'Create volume').click();
  await sees(page, 'The server did not answer');
  await field(page, 'Size in GiB').fill('9');
  await button(page, 'Create volume').click();
  await sees(page, 'An earlier attempt has created the volume');
  await field(page, 'Size in GiB').fill('8');
  await button(page, 'Create volume').click();
  await sees(page, 'The volume was created.');
  assert.equal((await ec2('DescribeVolumes')).match(/>once</g)?.length, 1);

  await goTo(page, '/volumes');
  await loseAnswer(page, 'EnableEbsEncryptionByDefault');
  await submit(await openDialog(page, 'Always encrypt'), 'Always encrypt');
  await button(page, 'Allow unencrypted').waitFor();
  assert.match(await ec2('GetEbsEncryptionByDefault'), />true</);
});

/** Submits a dialog whose data someone else has changed, and closes it after the refusal. */
async function refuses(dialog: Locator, name: string): Promise<void> {
  await button(dialog, name).click();
  await sees(dialog, /has changed since it was loaded/);
  await submit(dialog, 'Cancel');
}

test('a stale Aliases tab neither deletes nor moves the alias of another key', async (t) => {
  const [own, other, third] = [await createKey(), await createKey(), await createKey()];
  for (const name of ['first', 'second'])
    await kms('CreateAlias', { AliasName: `alias/${name}`, TargetKeyId: own });
  const page = await open(t, `/keys/${own}?tab=aliases`);
  await row(page, 'alias/first').getByRole('radio').check();
  await kms('UpdateAlias', { AliasName: 'alias/first', TargetKeyId: other });
  const dialog = await openDialog(page, 'Delete');
  await button(dialog, 'Delete').click();
  await sees(dialog, /has changed since it was loaded/);
  await dialog.getByRole('button', { name: 'Delete', exact: true, disabled: true }).waitFor();
  await sees(dialog, 'Delete alias/first');
  await checkPage(page, 'stale-alias');
  await submit(dialog, 'Cancel');

  await row(page, 'alias/second').getByRole('radio').check();
  await openDialog(page, 'Move');
  await choose(page, 'KMS key', third);
  await kms('UpdateAlias', { AliasName: 'alias/second', TargetKeyId: other });
  await refuses(dialog, 'Move');
  for (const name of ['first', 'second']) assert.equal((await describeKey(`alias/${name}`)).KeyId, other);
});

test('the dialogs of a key keep what someone else has changed', async (t) => {
  const KeyId = await createKey({ MultiRegion: true, Tags: [{ TagKey: 'team', TagValue: 'old' }] });
  const page = await open(t, `/keys/${KeyId}?tab=rotation`);
  await loaded(page);
  const dialog = await openDialog(page, 'Edit rotation');
  await kms('EnableKeyRotation', { KeyId });
  await refuses(dialog, 'Save');
  assert.equal((await kms('GetKeyRotationStatus', { KeyId })).KeyRotationEnabled, true);

  await openDialog(page, 'Edit description');
  await kms('UpdateKeyDescription', { KeyId, Description: 'theirs' });
  await refuses(dialog, 'Save');
  assert.equal((await describeKey(KeyId)).Description, 'theirs');

  await tab(page, 'Tags');
  await row(page, 'team').getByRole('radio').check();
  for (const [opener, name, TagValue] of [
    ['Edit', 'Save', 'second'],
    ['Remove', 'Remove', 'third'],
  ] as const) {
    await openDialog(page, opener);
    await kms('TagResource', { KeyId, Tags: [{ TagKey: 'team', TagValue }] });
    await refuses(dialog, name);
    await row(page, TagValue).waitFor();
  }
  assert.match(JSON.stringify(await kms('ListResourceTags', { KeyId })), /third/);

  await tab(page, 'Regions');
  await button(page, 'Create replica').click();
  await choose(page, 'Replica Region', 'eu-west-1');
  const Policy = (await kms('GetKeyPolicy', { KeyId })).Policy?.replace('Enable IAM', 'Narrowed');
  await kms('PutKeyPolicy', { KeyId, Policy });
  await button(page, 'Create replica').click();
  await sees(page, /has changed since it was loaded/);
  assert.deepEqual((await describeKey(KeyId)).MultiRegionConfiguration?.ReplicaKeys, []);
});

test('the dialogs of users and volumes keep what someone else has changed', async (t) => {
  await createUser('bounded', []);
  const setBoundary = (name: string) =>
    query('iam', 'PutUserPermissionsBoundary', {
      UserName: 'bounded',
      PermissionsBoundary: `arn:aws:iam::aws:policy/${name}`,
    });
  await setBoundary('AdministratorAccess');
  const page = await open(t, '/access/users/bounded');
  await entityLoaded(page, 'user/bounded');
  const dialog = page.getByRole('dialog');
  for (const [opener, name, boundary] of [
    ['Set boundary', 'Save', 'ReadOnlyAccess'],
    ['Remove boundary', 'Remove boundary', 'AWSDenyAll'],
  ] as const) {
    await openDialog(page, opener);
    await setBoundary(boundary);
    await refuses(dialog, name);
    await sees(page, boundary);
  }
  assert.match(await query('iam', 'GetUser', { UserName: 'bounded' }), /AWSDenyAll/);

  const created = await ec2('CreateVolume', { AvailabilityZone: 'us-east-1a', Size: '1' });
  const [id = ''] = /vol-\w+/.exec(created) ?? [];
  await goTo(page, `/volumes/${id}`);
  await button(page, 'Resize').waitFor();
  await openDialog(page, 'Rename');
  await ec2('CreateTags', { 'ResourceId.1': id, 'Tag.1.Key': 'Name', 'Tag.1.Value': 'theirs' });
  await refuses(dialog, 'Rename');
  assert.match(await ec2('DescribeVolumes', { 'VolumeId.1': id }), /theirs/);

  const KmsKeyId = await createKey();
  await goTo(page, '/volumes');
  await sees(page, 'aws/ebs');
  await openDialog(page, 'Change key');
  await ec2('ModifyEbsDefaultKmsKeyId', { KmsKeyId });
  await refuses(dialog, 'Save');
  assert.match(await ec2('GetEbsDefaultKmsKeyId'), new RegExp(KmsKeyId));
});
