import assert from 'node:assert/strict';
import { test } from 'node:test';
import { loadSettings } from '../../../../src/server/settings/settings.ts';

const load = (flags: Readonly<Record<string, string>>) => () =>
  loadSettings({ flags, env: {}, cwd: import.meta.dirname });

test('the listener needs TLS beyond loopback, and to check client certificates', () => {
  const client = { xksListen: 'localhost:1', xksClientCa: '/ca', xksClientName: 'a' };
  for (const flags of [{ xksListen: '0.0.0.0:443' }, client]) {
    assert.throws(load(flags), /it needs TLS/);
    assert.doesNotThrow(load({ ...flags, tls: 'auto' }));
  }
});

test('an authority for clients needs their name, because it may certify any host', () => {
  assert.throws(load({ xksClientCa: '/ca' }), /must be set together/);
});
