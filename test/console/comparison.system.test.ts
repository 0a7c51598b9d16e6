/** A new user on a laptop answers the comparison page's questions, and keeps the answers. */
import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { after, test } from 'node:test';
import type { Page } from 'playwright-core';
import type { SetUp } from '../../src/base/aws/shapes/lockholm.ts';
import { checkPage, startConsole } from '../support/console.ts';
import { button, field, loaded, sees } from '../support/console-forms.ts';
import { lockholmFunction, runShell } from '../support/documents.ts';
import { programEnvironment } from '../support/environment.ts';
import { requirePrograms } from '../support/programs.ts';
import { temporaryFolder } from '../support/temporary-folder.ts';

await requirePrograms('chromium', 'bash');
const folder = await temporaryFolder();
const config = join(folder.path, 'lockholm.yaml');
await writeFile(config, '{}');
const { server, open, json } = await startConsole({ args: ['--config', config] });
after(() => folder.remove());

const declared = async () => (await json<{ SetUp: SetUp }>('lockholm', 'Lockholm.CompareEncryption')).SetUp;

async function choose(page: Page, question: string, option: string): Promise<void> {
  await page.getByRole('button', { name: question }).click();
  if (option.endsWith(' law')) await page.keyboard.type(option);
  await page.getByRole('option', { name: option }).first().click();
}

/** Runs the command that the page shows, waits for the end of the preview, and returns the command. */
async function runCommand(page: Page): Promise<string> {
  const shown = await page.locator('.code-block').first().innerText();
  const env = { ...programEnvironment, LOCKHOLM_DATA: server.data };
  const { code, stderr } = await runShell(`${lockholmFunction}\n${shown}`, { cwd: folder.path, env });
  assert.equal(code, 0, stderr);
  await button(page, 'I have run the command').click();
  await page.getByText('This is a preview').waitFor({ state: 'detached' });
  return shown;
}

/** Returns the conclusion and the table, once the table has this column. */
async function answersOn(page: Page, column: string): Promise<string> {
  await page.getByRole('columnheader', { name: column }).first().waitFor();
  await loaded(page);
  return (await page.locator('.conclusion, table.options').allInnerTexts()).join('\n');
}

test('the comparison page asks, and only the command on the server keeps the answers', async (t) => {
  const page = await open(t, '/custody/options');
  await page.getByText('You have not yet declared who runs this server').waitFor();
  await page.getByText('Answer the questions at the top').waitFor();
  assert.doesNotMatch(await page.locator('.comparison').innerText(), /A provider runs this|Run Lockholm on/);
  await checkPage(page, 'comparison-undeclared');

  const before = await declared();
  await choose(page, 'Where does the machine stand?', 'On our premises');
  await sees(page, 'choose who runs this server');
  assert.equal(await page.locator('.code-block').count(), 0);
  await choose(page, 'Who runs this server?', 'We do');
  await choose(page, 'Your jurisdictions', 'German law');
  await choose(page, 'Your jurisdictions', 'Swiss law');
  await page.getByRole('columnheader', { name: 'Swiss government' }).waitFor();
  // Choosing a country again removes it.
  await choose(page, 'Your jurisdictions', 'Swiss law');
  await page.getByRole('columnheader', { name: 'Swiss government' }).waitFor({ state: 'detached' });
  await page.getByText('require two people to unseal the server').waitFor();
  assert.deepEqual(await declared(), before);

  await button(page, 'I have run the command').click();
  await sees(page, 'The server does not have these settings');
  assert.match(
    await runCommand(page),
    /lockholm custody declare --self-hosted yes --jurisdiction DE --provider nobody$/,
  );
  await page
    .getByText('The German government can seize a server on your premises and read the data')
    .waitFor();
  await page.getByRole('button', { name: /Who runs this server\?.*We do/ }).waitFor();
});

test('a saved jurisdiction is replaced, and the preview equals the answers afterwards', async (t) => {
  await json('lockholm', 'Lockholm.PutAccountJurisdiction', { Jurisdictions: ['DE'] });
  const page = await open(t, '/custody/options');
  await choose(page, 'Your jurisdictions', 'French law');
  await button(page, 'Remove German law').click();
  await button(page, 'Remove German law').waitFor({ state: 'detached' });
  const preview = await answersOn(page, 'French government');
  // The command alone would leave the account under German law.
  assert.equal(await page.getByText('lockholm custody declare --self-hosted').count(), 0);
  await checkPage(page, 'comparison-jurisdiction');
  await button(page, 'Save jurisdiction').click();
  await sees(page, 'lockholm custody declare --self-hosted');
  await runCommand(page);
  assert.equal(await answersOn(page, 'French government'), preview);
  const { YourJurisdictions, OperatorJurisdictions } = await declared();
  assert.deepEqual([YourJurisdictions, OperatorJurisdictions], [['FR'], ['FR']]);
});

test('the preview counts an earlier provider, as the answers do', async (t) => {
  const page = await open(t, '/custody/options');
  await choose(page, 'Where does the machine stand?', 'In a cloud or data centre');
  await field(page, 'Hosting provider').fill('Acme');
  await choose(page, 'The provider’s jurisdictions', 'US law');
  const rented = await answersOn(page, 'US government');
  await checkPage(page, 'comparison-command');
  await runCommand(page);
  assert.equal(await answersOn(page, 'Acme'), rented);

  await choose(page, 'Where does the machine stand?', 'On our premises');
  await sees(page, '--provider nobody');
  const own = await answersOn(page, 'French government');
  await runCommand(page);
  assert.equal(await answersOn(page, 'French government'), own);
  assert.equal((await declared()).Machine, 'own');
});

test('the last country of a provider is removed, and many parties fit 1,280 pixels', async (t) => {
  const page = await open(t, '/custody/options');
  await choose(page, 'Who runs this server?', 'A provider');
  await choose(page, 'Where does the machine stand?', 'In a cloud or data centre');
  await field(page, 'Hosting provider').fill("O'Neill Hosting");
  await choose(page, 'The provider’s jurisdictions', 'Swiss law');
  await sees(page, '--provider-jurisdiction CH');
  await runCommand(page);
  await button(page, 'Remove Swiss law').click();
  await runCommand(page);
  const { Host, OperatorJurisdictions, HostJurisdictions } = await declared();
  assert.deepEqual([Host, OperatorJurisdictions, HostJurisdictions], ["O'Neill Hosting", [], []]);

  const overflowing = `[...document.querySelectorAll('.options :is(th, td)')]
    .filter((cell) => cell.scrollWidth > cell.clientWidth).map((cell) => cell.innerText)`;
  for (const law of ['Dutch', 'Australian']) {
    await page.setViewportSize({ width: 1280, height: 900 });
    await choose(page, 'The provider’s jurisdictions', `${law} law`);
    await answersOn(page, `${law} government`);
    const columns = await page.getByRole('columnheader').count();
    assert.deepEqual(await page.evaluate(overflowing), [], `${columns} columns`);
    assert.ok(await page.evaluate('document.documentElement.scrollWidth <= 1280'));
    if (columns === 9) await checkPage(page, 'comparison-nine-columns');
  }
});
