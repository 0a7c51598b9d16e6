/**
 * Takes the screenshots of the console's main tasks, for the README and the console's guide. The server is
 * declared to be that of a German company at a US hosting provider, on a machine in Germany.
 */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdtempDisposable, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import {
  apiOf,
  consoleUrlOf,
  goTo,
  launchBrowser,
  rootCredentials,
  signIn,
} from '../../test/support/console.ts';
import { lockholmMain } from '../../test/support/environment.ts';
import { startServer } from '../../test/support/server.ts';

const MARGIN = 14;
const images = join(import.meta.dirname, '../../docs/images');

await using closing = new AsyncDisposableStack();
const folder = closing.use(await mkdtempDisposable(join(tmpdir(), 'lockholm-picture-'))).path;
const parties = ['--self-hosted', 'yes', '--provider', 'Example Cloud'];
const jurisdictions = ['--provider-jurisdiction', 'US,DE', '--jurisdiction', 'DE'];
const lockholm = (...args: readonly string[]) =>
  execFileSync(process.execPath, [lockholmMain, ...args], {
    cwd: folder,
    env: { HOME: folder },
    stdio: 'pipe',
  });
lockholm('custody', 'declare', ...parties, ...jurisdictions);

const server = await startServer({
  data: join(folder, 'data'),
  args: ['--config', join(folder, 'lockholm.yaml'), '--console-listen', '127.0.0.1:0'],
});
closing.defer(async () => void (await server.stop()));
const browser = closing.use(await launchBrowser());

const page = await browser.newPage({
  viewport: { width: 1420, height: 1100 },
  deviceScaleFactor: 1.5,
  reducedMotion: 'reduce',
});
await page.goto(`${await consoleUrlOf(server)}/custody/options`);
await signIn(page, rootCredentials(server));
await page.getByText('The US government can order Example Cloud').waitFor();
await page.evaluate('document.fonts.ready');
// The picture has only the question, its table and its limits, so that it is legible in the guide.
const title = (await page.getByRole('heading', { level: 1 }).boundingBox()) ?? assert.fail('no heading');
const table = (await page.locator('.options').boundingBox()) ?? assert.fail('no table');
const limit = (await page.locator('.options + .limit').boundingBox()) ?? assert.fail('no limits');
const x = table.x - MARGIN;
const y = title.y - MARGIN / 2;
const clip = { x, y, width: table.width + 2 * MARGIN, height: limit.y + limit.height + MARGIN / 2 - y };
await page.screenshot({ path: join(images, 'who-could-read-it.png'), clip });

await writeFile(join(folder, 'key.bin'), randomBytes(32), { mode: 0o600 });
lockholm('key', 'import', 'contracts', 'key.bin');
lockholm('key-store', 'create', 'vault');
lockholm('key', 'create', 'payroll', '--key-store', 'vault');
const { json, request } = apiOf(server, rootCredentials(server));
const keys = {
  backups: {},
  invoices: {},
  'old-archive': {},
  releases: { KeySpec: 'ECC_NIST_P256', KeyUsage: 'SIGN_VERIFY' },
  webhooks: { KeySpec: 'HMAC_256', KeyUsage: 'GENERATE_VERIFY_MAC' },
};
for (const [name, input] of Object.entries(keys)) {
  const { KeyMetadata } = await json<{ KeyMetadata: { KeyId: string } }>(
    'kms',
    'TrentService.CreateKey',
    input,
  );
  await json('kms', 'TrentService.CreateAlias', {
    AliasName: `alias/${name}`,
    TargetKeyId: KeyMetadata.KeyId,
  });
}
lockholm('key', 'disable', 'old-archive');

await page.setViewportSize({ width: 1420, height: 760 });
await goTo(page, '/keys');
await page.getByText('Custom key store: vault').waitFor();
await saveScreenshot('console');

await page.setViewportSize({ width: 1420, height: 800 });
await page.getByRole('link', { name: 'invoices' }).click();
await page.getByRole('tab').first().waitFor();
await saveScreenshot('console-key');

await goTo(page, '/keys/create');
await page.getByRole('button', { name: 'Next' }).waitFor();
await saveScreenshot('console-create-key');

await request('s3', '/accounting', { method: 'PUT' });
const headers = {
  'x-amz-server-side-encryption': 'aws:kms',
  'x-amz-server-side-encryption-aws-kms-key-id': 'alias/invoices',
};
for (const [name, size] of Object.entries({ 'budget.xlsx': 48_000, 'invoice-0001.pdf': 120_000 }))
  await request('s3', `/accounting/${name}`, { method: 'PUT', headers, body: randomBytes(size) });
await goTo(page, '/buckets/accounting');
await page.getByText('invoice-0001.pdf').waitFor();
await saveScreenshot('console-bucket');

await goTo(page, '/activity');
await page.getByRole('row').nth(5).waitFor();
await saveScreenshot('console-audit-log');

await page.setViewportSize({ width: 1420, height: 1000 });
await goTo(page, '/');
await page.getByText('Stolen server').waitFor();
await saveScreenshot('console-home');
console.log(`Wrote the screenshots in ${images}`);

/** Saves the visible part of the page as docs/images/NAME.png, once the page has loaded its data. */
async function saveScreenshot(name: string): Promise<void> {
  await page
    .getByText(/^Loading/)
    .first()
    .waitFor({ state: 'detached' });
  await page.screenshot({ path: join(images, `${name}.png`) });
}
