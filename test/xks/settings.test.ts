import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { loadSettings } from '../../src/settings/settings.ts';
import { whyXksIsClosed } from '../../src/settings/xks.ts';
import { temporaryFolder } from '../support/temporary-folder.ts';

const load = (flags: Readonly<Record<string, string>>) => () =>
  loadSettings({ flags, env: {}, cwd: import.meta.dirname });

test('the listener needs TLS beyond loopback', () => {
  assert.throws(load({ xksListen: '0.0.0.0:443' }), /it needs TLS/);
  assert.doesNotThrow(load({ xksListen: '0.0.0.0:443', tls: 'auto' }));
});

test('a removed setting closes the listener, whether it is a flag, a variable or in the file', async (t) => {
  const { path: cwd, remove } = await temporaryFolder();
  t.after(remove);
  writeFileSync(join(cwd, 'old.yaml'), 'xks-client-ca: missing.pem\nxks-client-name: a');
  const reason = (flags: object, env = {}) =>
    whyXksIsClosed(loadSettings({ flags: { xksListen: 'localhost:1', ...flags }, env, cwd }));
  assert.equal(reason({}), undefined);
  assert.match(reason({ xksClientCa: 'missing.pem' }) ?? '', /has xks-client-ca$/);
  assert.match(reason({}, { LOCKHOLM_XKS_CLIENT_NAME: 'a' }) ?? '', /has xks-client-name$/);
  assert.match(reason({ config: 'old.yaml' }) ?? '', /has xks-client-ca and xks-client-name$/);
  assert.equal(reason({ config: 'old.yaml', xksListen: '' }), undefined);
});
