/** The proxy settings that `lockholm init` writes. */
import assert from 'node:assert/strict';
import { chmodSync, mkdirSync, mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { test } from 'node:test';
import { layoutFor } from '../../src/cli/installation/layout.ts';
import { draftRestore } from '../../src/cli/restore/plan.ts';
import { directHosts } from '../../src/cli/setup/proxy.ts';
import { loadSettings } from '../../src/settings/settings.ts';

test('a proxy that is added for SSO does not apply to the other dependencies', () => {
  const settings = {
    ...loadSettings({ flags: {}, env: {}, cwd: '/' }),
    signIn: 'https://sso.test/people',
    backupEndpoint: 'https://store.test:9000',
    witnesses: [{ url: 'https://witness.test', key: '' }],
    webIdentityIssuers: ['https://cluster.test', 'https://sso.test/jobs'],
  };
  assert.deepEqual(directHosts(settings), ['store.test', 'witness.test', 'cluster.test']);
});

test('a restore writes no proxy password to a configuration file that every user can read', () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'lockholm-proxy-'));
  const { settings } = layoutFor(folder.path);
  mkdirSync(dirname(settings), { recursive: true });
  writeFileSync(settings, 'log-level: info\n');
  chmodSync(settings, 0o644);
  const answers = { folder: folder.path, 'https-proxy': 'http://ana:secret@proxy.test' };
  assert.throws(
    () => draftRestore(folder.path, answers, { codes: [], keyFile: undefined }, undefined),
    /chmod o-rwx/,
  );
});
