/** A new user on a laptop answers the comparison page's questions, and keeps the answers. */
import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { checkPage, startConsole } from '../support/console.ts';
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

const declared = async () => (await json<{ SetUp: object }>('lockholm', 'Lockholm.CompareEncryption')).SetUp;

test('the comparison page asks, and only the command on the server keeps the answers', async (t) => {
  const page = await open(t, '/custody/options');
  async function choose(question: string, option: string): Promise<void> {
    await page.getByRole('button', { name: question }).click();
    if (option.endsWith(' law')) await page.keyboard.type(option);
    await page.getByRole('option', { name: option }).first().click();
  }
  await page.getByText('You have not yet declared who runs this server').waitFor();
  await page.getByText('Answer the questions at the top').waitFor();
  assert.doesNotMatch(await page.locator('.comparison').innerText(), /A provider runs this|Run Lockholm on/);
  await checkPage(page, 'comparison-undeclared');

  const before = await declared();
  await choose('Who runs this server?', 'We do');
  await choose('Where does the machine stand?', 'On our premises');
  await choose('Your jurisdictions', 'German law');
  await choose('Your jurisdictions', 'Swiss law');
  await page.getByRole('columnheader', { name: 'Swiss government' }).waitFor();
  // Choosing a country again removes it.
  await choose('Your jurisdictions', 'Swiss law');
  await page.getByRole('columnheader', { name: 'Swiss government' }).waitFor({ state: 'detached' });
  await page.getByText('require two people to unseal the server').waitFor();
  assert.deepEqual(await declared(), before);

  const shown = await page.locator('.code-block').innerText();
  assert.match(shown, /lockholm custody declare --self-hosted yes --jurisdiction DE --provider nobody$/);
  const env = { ...programEnvironment, LOCKHOLM_DATA: server.data };
  const { code, stderr } = await runShell(`${lockholmFunction}\n${shown}`, { cwd: folder.path, env });
  assert.equal(code, 0, stderr);
  await page.getByRole('button', { name: 'I have run the command' }).click();
  await page.getByText('This is a preview').waitFor({ state: 'detached' });
  await page
    .getByText('The German government can seize a server on your premises and read the data')
    .waitFor();
  await page.getByRole('button', { name: /Who runs this server\?.*We do/ }).waitFor();
});
