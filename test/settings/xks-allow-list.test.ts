import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { loadSettings } from '../../src/settings/settings.ts';
import { temporaryFolder } from '../support/temporary-folder.ts';

const { path: folder, remove } = await temporaryFolder();
after(remove);

function allowListFile(text: string): string {
  const path = join(folder, `allow-list-${encodeURIComponent(text)}.yaml`);
  writeFileSync(path, text);
  return path;
}

test('the allow-list of XKS proxies is read strictly', () => {
  const read = (text: string) =>
    loadSettings({ flags: { xksAllowList: allowListFile(text) }, env: {}, cwd: folder }).xksAllowList;
  assert.deepEqual(read('a.test: {networks: [10.0.0.0/8], port: 8443}'), [
    { host: 'a.test', networks: ['10.0.0.0/8'], port: 8443, ca: undefined, timeoutMs: undefined },
  ]);
  assert.deepEqual(read('a.test:'), read('a.test: {}'));
  assert.throws(() => read('"*": {}'), /must be a host/);
  assert.throws(() => read('a.test: {network: [10.0.0.1]}'), /has no setting "network"/);
  assert.throws(() => read('a.test: {networks: [everywhere]}'), /networks of a.test/);
  assert.throws(() => read('"a.test:8443": {}'), /without scheme and port/);
  assert.throws(() => read('a.test: {ca: missing.pem}'), /ca of a.test: ENOENT/);
});
