/** Names, sorting, selection and search in the console's tables. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { S3 } from '@aws-sdk/client-s3';
import type { Page } from 'playwright-core';
import { checkPage, goTo, REGION, startConsole } from '../support/console.ts';
import { button, link, openDialog, sees, submit } from '../support/console-forms.ts';
import { requirePrograms } from '../support/programs.ts';

await requirePrograms('chromium');
const { server, open, root, json } = await startConsole();
const s3 = new S3({
  endpoint: server.endpoint,
  region: REGION,
  credentials: { ...root },
  forcePathStyle: true,
});

async function createBucket(Bucket: string, keys: readonly string[]): Promise<void> {
  await s3.createBucket({ Bucket });
  for (const Key of keys) await s3.putObject({ Bucket, Key, Body: 'text' });
}

const keysOf = async (Bucket: string) => (await s3.listObjectsV2({ Bucket })).Contents?.map(({ Key }) => Key);
const checkbox = (page: Page, name: string) => page.getByRole('checkbox', { name, exact: true });
const numbered = (prefix: string, count: number) =>
  Array.from({ length: count }, (_, i) => `${prefix}${10 + i}`);

test('ordinary names are shown as they are, and a direction override is marked', async (t) => {
  const persian = 'نامه\u200cها 2027.txt';
  const ordinary = [
    'Screenshot 9.41.00\u202fAM.png',
    '👩\u200d💻 ❤\ufe0f.txt',
    '会議\u3000資料',
    'two  spaces',
    persian,
  ];
  await createBucket('names', [...ordinary, 'invoice\u202efdp.exe']);
  const page = await open(t, '/buckets/names');
  await link(page, '"invoice\\u202efdp.exe"').waitFor();
  const shown = await page.getByRole('rowheader').allInnerTexts();
  assert.deepEqual(
    ordinary.filter((name) => !shown.includes(name)),
    [],
  );
  assert.equal(await page.locator('bdi:dir(rtl)').textContent(), persian);
  await checkPage(page, 'object-names');
  await checkbox(page, persian).check();
  const dialog = await openDialog(page, 'Delete');
  assert.equal(await dialog.getByRole('listitem').textContent(), `\u2068${persian}\u2069`);
  await submit(dialog, 'Cancel');

  await goTo(page, '/activity?name=PutObject&resource=s3://names');
  await sees(page, '"names/invoice\\u202efdp.exe"');
});

test('a selection is kept across pages, for objects and for aliases', async (t) => {
  const keys = numbered('f', 27);
  await createBucket('paged', keys);
  const page = await open(t, '/buckets/paged');
  await checkbox(page, 'f10').check();
  await button(page, 'Next page').click();
  await checkbox(page, 'f36').check();
  await sees(page, '2 selected, including 1 on other pages.');
  await checkPage(page, 'table-selection');
  const dialog = await openDialog(page, 'Delete');
  await dialog.getByRole('textbox').fill('delete');
  await submit(dialog, 'Delete');
  assert.deepEqual(await keysOf('paged'), keys.slice(1, -1));
  // A new object with the name of a deleted one is not selected.
  await page.getByRole('heading', { name: 'Objects (25)' }).waitFor();
  await s3.putObject({ Bucket: 'paged', Key: 'f10', Body: 'new' });
  await button(page, 'Refresh objects').click();
  await page.getByRole('heading', { name: 'Objects (26)' }).waitFor();
  assert.ok(await button(page, 'Delete').isDisabled());

  const { KeyId } = (await json<{ KeyMetadata: { KeyId: string } }>('kms', 'TrentService.CreateKey'))
    .KeyMetadata;
  for (const AliasName of numbered('alias/a', 26))
    await json('kms', 'TrentService.CreateAlias', { AliasName, TargetKeyId: KeyId });
  await goTo(page, `/keys/${KeyId}?tab=aliases`);
  await page.getByRole('radio').first().check();
  await button(page, 'Next page').click();
  await sees(page, '1 selected, including 1 on other pages.');
  await button(page, 'Clear selection').click();
  assert.ok(await button(page, 'Delete').isDisabled());
});

test('a sorted table says that more rows are not loaded', async (t) => {
  await createBucket('sorted', []);
  const keys = numbered('f', 1000).values();
  await Promise.all(
    Array.from({ length: 16 }, async () => {
      for (const Key of keys) await s3.putObject({ Bucket: 'sorted', Key, Body: '', ContentLength: 0 });
    }),
  );
  await s3.putObject({ Bucket: 'sorted', Key: 'largest', Body: 'text' });
  const page = await open(t, '/buckets/sorted');
  await sees(page, '(1,000+)');
  await button(page, 'Next page').click();
  for (let i = 0; i < 2; i++) await page.getByRole('columnheader', { name: 'Size' }).click();
  const notice = page.getByText('Only the 1,000 rows that are loaded so far are sorted.');
  await notice.waitFor();
  await checkPage(page, 'table-sorted');
  await button(page, 'Load more').click();
  await link(page, 'largest').waitFor();
  assert.equal(await notice.count(), 0);
});

test('a search looks in the open folder, and its X shows the folder again', async (t) => {
  await createBucket('searched', ['april', 'logs/april', 'logs/march']);
  const page = await open(t, '/buckets/searched?prefix=logs/');
  await link(page, 'march').waitFor();
  await page.getByRole('searchbox').fill('ap');
  await button(page, 'Find').click();
  await page.getByRole('heading', { name: 'Objects (1)' }).waitFor();
  await checkbox(page, 'logs/april').waitFor();
  await page.getByRole('button', { name: /^Clear/ }).click();
  await checkbox(page, 'logs/march').waitFor();
  await page.goBack();
  await page.getByRole('heading', { name: 'Objects (1)' }).waitFor();
  assert.equal(await page.getByRole('searchbox').inputValue(), 'ap');
});
