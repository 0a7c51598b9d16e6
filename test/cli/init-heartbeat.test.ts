/** The question of `lockholm init` for the heartbeat URL. */
import assert from 'node:assert/strict';
import { readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { layoutFor } from '../../src/cli/installation/layout.ts';
import { askForHeartbeatUrl, heartbeatStep } from '../../src/cli/setup/heartbeat.ts';
import { loadSettings } from '../../src/settings/settings.ts';
import { temporaryFolder } from '../support/temporary-folder.ts';
import { typing } from '../support/typing.ts';

const folder = await temporaryFolder();
after(() => folder.remove());
const layout = layoutFor(join(folder.path, 'new'));
const URL_TEXT = 'https://receiver.invalid/hunter2';

test('the URL is asked for until it is valid, is never shown, and is saved in a private file', async () => {
  const terminal = typing(['receiver.invalid/hunter2', URL_TEXT]);
  let shown = '';
  terminal.output.on('data', (text: string) => {
    shown += text;
  });
  const url = (await askForHeartbeatUrl({}, layout, terminal)) ?? assert.fail('no URL');
  assert.doesNotMatch(shown, /hunter2/);
  const settings = loadSettings({ flags: {}, env: {}, cwd: folder.path });
  const [, path, save] = heartbeatStep({ layout, settings }, url);
  await save();
  assert.deepEqual([readFileSync(path, 'utf8'), statSync(path).mode & 0o777], [`${URL_TEXT}\n`, 0o600]);
});

test('Enter gives no URL, and a command line with the answers is not asked', async () => {
  assert.equal(await askForHeartbeatUrl({}, layout, typing([])), undefined);
  for (const given of [{ jurisdiction: 'DE', provider: 'nobody' }, { 'heartbeat-url-file': '/url' }])
    assert.equal(await askForHeartbeatUrl(given, layout, typing([URL_TEXT])), undefined);
});
