import assert from 'node:assert/strict';
import { createHmac, createSecretKey } from 'node:crypto';
import { test } from 'node:test';
import type { SessionClaims } from '../../src/core/call.ts';
import { sessionSecret } from '../../src/engine/algorithms/access-key/session.ts';
import { claimsBytes, decodeSession, encodeSession, MAX_TOKEN } from '../../src/identity/session.ts';
import vector from '../vectors/session-token.json' with { type: 'json' };

const rowKey = Buffer.from(vector.rowKey, 'hex');

test('a token and its secret match docs/formats/session-token.md', () => {
  assert.equal(encodeSession(vector.claims as unknown as SessionClaims), vector.token);
  assert.deepEqual(decodeSession(vector.token), vector.claims);
  assert.equal(sessionSecret(createSecretKey(rowKey), claimsBytes(vector.token)).toString(), vector.secret);
  // The same from the page alone.
  const label = Buffer.concat([Buffer.from('00000001', 'hex'), Buffer.from('lockholm/session/1\0')]);
  const sessionKey = createHmac('sha256', rowKey)
    .update(label)
    .update(Buffer.from('00000100', 'hex'))
    .digest();
  const mac = createHmac('sha256', sessionKey).update(vector.token).digest();
  assert.equal(mac.subarray(0, 30).toString('base64'), vector.secret);
});

test('malformed session tokens are refused', () => {
  const long = `LKS1.${Buffer.from(JSON.stringify({ ...vector.claims, name: 'x'.repeat(MAX_TOKEN) })).toString('base64url')}`;
  for (const text of [
    '',
    'LKS1.',
    'LKS1.e30',
    'LKS2.e30',
    'FwoGZXIvYXdz',
    long,
    ...[{ source: undefined }, { source: {} }, { source: '\0' }, { account: 1 }].map((changed) =>
      encodeSession({ ...vector.claims, ...changed } as unknown as SessionClaims),
    ),
    `${vector.token.slice(0, 40)}!`,
  ])
    assert.equal(decodeSession(text), undefined, text.slice(0, 20));
});
