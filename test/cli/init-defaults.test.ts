/** The swap limit, the listening address and the features that `lockholm init` chooses. */
import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, realpathSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { PassThrough } from 'node:stream';
import { after, test } from 'node:test';
import { filesBeside } from '../../src/cli/installation/layout.ts';
import { PREVIEWS } from '../../src/cli/program/previews.ts';
import { completeAnswers, readAnswers } from '../../src/cli/setup/answers.ts';
import { planServer } from '../../src/cli/setup/plan.ts';
import { checkUnitText } from '../../src/cli/setup/routine-checks.ts';
import { unitText } from '../../src/cli/setup/service.ts';

const cwd = realpathSync(mkdtempSync(join(tmpdir(), 'lockholm-init-defaults-')));
after(() => rmSync(cwd, { recursive: true, force: true }));
const at = (path: string): string => join(cwd, path);

async function planOf(flags: Record<string, string>) {
  const given = readAnswers({ folder: at('new'), jurisdiction: 'DE', provider: 'nobody', ...flags });
  return planServer(await completeAnswers(given, { input: new PassThrough(), output: new PassThrough() }));
}

test('the units of a system service and of a user disable swap', async () => {
  const { settings, layout: ofUser } = await planOf({});
  for (const layout of [filesBeside('/etc/lockholm.yaml'), ofUser])
    for (const text of [unitText, checkUnitText])
      assert.match(text({ settings, layout }), /^MemorySwapMax=0$/m);
  for (const name of ['lockholm', 'lockholm-pkcs11', 'lockholm-staff'])
    assert.match(
      readFileSync(join(import.meta.dirname, `../../packaging/${name}.service`), 'utf8'),
      /^MemorySwapMax=0$/m,
    );
});

test('a new server listens on IPv4 and IPv6', async () => {
  const { settings } = await planOf({ 'public-url': 'https://keys.example.com:4566' });
  assert.equal(settings.listen.host, '::');
});

test('a preview is turned on only on request', async () => {
  const flags = Object.values(PREVIEWS).flat();
  async function previewsOf(answers: Record<string, string>) {
    const { settingsText } = await planOf(answers);
    return settingsText.match(/^[\w-]+(?=:)/gm)?.filter((key) => flags.includes(`--${key}`));
  }
  assert.deepEqual(await previewsOf({}), []);
  assert.deepEqual(await previewsOf({ 'self-hosted': 'no' }), []);
  assert.deepEqual(await previewsOf({ 'xks-listen': '127.0.0.1:4569' }), ['xks-listen']);
});
