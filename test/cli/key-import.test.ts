/** Key material is wrapped only for a server that the connection authenticates. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { ApiClient } from '../../src/cli/client/api-client.ts';
import { requireAuthenticServer } from '../../src/cli/client/key-material.ts';
import { lockholm } from '../support/command-line.ts';

for (const [name, args] of Object.entries({
  'key import': ['mine', '-'],
  'hsm key export-to-kms': [
    '--yes',
    'mine',
    '--filter',
    'attr.label=x',
    '--hsm',
    '127.0.0.1:1',
    '--trust-anchor',
    'ca.crt',
    '--user',
    'alice',
  ],
}))
  test(`${name} refuses plain HTTP to another machine before its first call`, async () => {
    const { code, stderr } = await lockholm(
      [...name.split(' '), ...args, '--endpoint-url', 'http://127.0.0.1.invalid'],
      {
        input: 'k'.repeat(32),
        env: {
          HOME: import.meta.dirname,
          AWS_ACCESS_KEY_ID: 'id',
          AWS_SECRET_ACCESS_KEY: 'secret',
          AWS_REGION: 'eu-central-1',
        },
        cwd: import.meta.dirname,
      },
    );
    assert.match(stderr, /uses plain HTTP.*https:/s);
    assert.equal(code, 2);
  });

test('HTTPS and loopback are accepted', () => {
  for (const url of ['https://kms.example', 'http://localhost:4566', 'http://127.0.0.1', 'http://[::1]'])
    assert.doesNotThrow(() => requireAuthenticServer({ endpoint: new URL(url) } as ApiClient));
});
