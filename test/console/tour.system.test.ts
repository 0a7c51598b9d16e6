import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { test } from 'node:test';
import { lockholm } from '../support/command-line.ts';
import { checkPage, goTo, launchBrowser } from '../support/console.ts';
import { programEnvironment } from '../support/environment.ts';
import { requirePrograms } from '../support/programs.ts';
import { temporaryFolder } from '../support/temporary-folder.ts';

await requirePrograms('chromium');
const main = join(import.meta.dirname, '..', '..', 'tools', 'tour', 'main.ts');

test('npm run tour -- --keep leaves its server to be explored, until Ctrl-C', async (t) => {
  const folder = await temporaryFolder();
  const tour = spawn(process.execPath, [main, '--keep'], {
    env: { ...programEnvironment, TMPDIR: folder.path },
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  const closed = once(tour, 'close');
  t.after(async () => {
    tour.kill();
    await closed;
    await folder.remove();
  });
  let said = '';
  for await (const chunk of tour.stdout.iterator({ destroyOnReturn: false })) {
    said += chunk;
    if (said.includes('Press Ctrl-C')) break;
  }
  tour.stdout.resume();
  const [, url = '', data = ''] = /The console: (\S+)\n.* --data (\S+)\n/.exec(said) ?? assert.fail(said);
  assert.doesNotMatch(said, /http\S*#/, 'a log gets no link');

  const browser = await launchBrowser();
  t.after(() => browser.close());
  const page = await browser.newPage({ reducedMotion: 'reduce' });
  page.setDefaultTimeout(60_000);
  await page.goto((await lockholm(['console', '--data', data])).stdout.trim());
  await page.getByRole('link', { name: 'Custody report', exact: true }).click();
  await page.getByRole('heading', { name: 'Exported from an HSM' }).waitFor();
  // The first finding is the disclosure, which cannot be undone, so the advice is for a later one.
  await page.getByText(/The answer then becomes/).waitFor();
  await checkPage(page, 'tour-home');
  await goTo(page, '/activity/operator');
  await page.getByRole('button', { name: 'ProduceOrder' }).first().waitFor();

  tour.kill('SIGINT');
  assert.deepEqual(await closed, [0, null]);
  await assert.rejects(fetch(url), /fetch failed/);
});
