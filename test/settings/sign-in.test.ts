import assert from 'node:assert/strict';
import { test } from 'node:test';
import { loadSettings } from '../../src/settings/settings.ts';

const load = (flags: Record<string, string>) => loadSettings({ flags, env: {}, cwd: '/' });

test('sign-in needs a client, and its CA is a certificate, not a file', () => {
  assert.throws(() => load({ signIn: 'https://a.test' }), /needs sign-in-client/);
  assert.throws(() => load({ signInCa: 'ca.pem' }), /a certificate on one line/);
});
