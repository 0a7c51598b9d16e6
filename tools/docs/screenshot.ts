/**
 * Takes the README's picture: the console's first screen, on a real server of a German company at a US
 * provider.
 */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdtempDisposable } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { consoleUrlOf, launchBrowser, rootCredentials, signIn } from '../../test/support/console.ts';
import { lockholmMain } from '../../test/support/environment.ts';
import { startServer } from '../../test/support/server.ts';

const MARGIN = 14;
const path = join(import.meta.dirname, '../../docs/images/who-could-read-it.png');

await using closing = new AsyncDisposableStack();
const folder = closing.use(await mkdtempDisposable(join(tmpdir(), 'lockholm-picture-'))).path;
const parties = ['--self-hosted', 'yes', '--provider', 'Example Cloud'];
const laws = ['--provider-law', 'US', '--law', 'DE'];
execFileSync(process.execPath, [lockholmMain, 'custody', 'declare', ...parties, ...laws], {
  cwd: folder,
  stdio: 'pipe',
});

const server = await startServer({
  args: ['--config', join(folder, 'lockholm.yaml'), '--console-listen', '127.0.0.1:0'],
});
closing.defer(async () => void (await server.stop()));
const browser = closing.use(await launchBrowser());

const page = await browser.newPage({
  viewport: { width: 1420, height: 900 },
  deviceScaleFactor: 1.5,
  reducedMotion: 'reduce',
});
await page.goto(await consoleUrlOf(server));
await signIn(page, rootCredentials(server));
await page.getByText('The US government can order Example Cloud').waitFor();
await page.evaluate('document.fonts.ready');
// The picture has only the question and its table, so that it is legible in the README's first screen.
const title = (await page.getByRole('heading', { level: 1 }).boundingBox()) ?? assert.fail('no heading');
const table = (await page.locator('.ways').boundingBox()) ?? assert.fail('no table');
const x = table.x - MARGIN;
const y = title.y - MARGIN / 2;
const clip = { x, y, width: table.width + 2 * MARGIN, height: table.y + table.height + MARGIN / 2 - y };
await page.screenshot({ path, clip });
console.log(`Wrote ${path}`);
