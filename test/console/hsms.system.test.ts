import assert from 'node:assert/strict';
import { test } from 'node:test';
import { checkPage, goTo, startConsole } from '../support/console.ts';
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
const { server, open, json, createUser } = await startConsole();
const { run, runInstead } = startShell(server);
const encrypt = () => json('kms', 'TrentService.Encrypt', { KeyId: 'alias/in-hsms', Plaintext: 'AAAA' });

test('a key store is created and connected by the commands that are shown, and disconnected in the browser', async (t) => {
  const page = await open(t, '/keys/stores');
  await sees(page, 'You have no custom key stores');
  await runInstead(await openDialog(page, 'Create key store'));
  await button(page, 'Refresh key stores').click();
  await sees(row(page, 'vault'), 'Connected');
  await checkPage(page, 'key-stores');
  await link(page, 'vault').click();
  await link(page, 'Create key').click();
  await button(page, 'Next').click();
  await field(page, 'Alias').fill('in-hsms');
  await button(page, 'Skip to Review').click();
  await button(page, 'Create key').click();
  await sees(page, 'The key was created.');
  await encrypt();

  await page.getByRole('link', { name: /^cks-/ }).click();
  let dialog = await openDialog(page, 'Disconnect');
  await checkPage(page, 'key-store-disconnect');
  await submit(dialog, 'Disconnect');
  await sees(page, "KMS cannot use the store's keys.");
  await assert.rejects(encrypt(), /KMSInvalidStateException/);
  await checkPage(page, 'key-store');
  dialog = await openDialog(page, 'Connect');
  assert.equal(await dialog.locator('input, textarea').count(), 0);
  await runInstead(dialog);
  await encrypt();

  await link(page, 'HSM clusters').click();
  await sees(page, '2 of 2 active');
  await checkPage(page, 'clusters');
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
