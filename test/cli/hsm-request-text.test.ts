import assert from 'node:assert/strict';
import { test } from 'node:test';
import { requestText } from '../../src/cli/commands/hsm/quorum/request-text.ts';
import type { Action, KeyShown } from '../../src/keys/hsm/protocol/quorum.ts';

const key: KeyShown = {
  handle: '00000000000000a1',
  lineage: 'ab',
  label: 'payroll',
  firstLabel: 'payroll',
  owner: 'alice',
  origin: 'generated',
  neverExtractable: false,
  fingerprint: '',
};
const textOf = (action: Action): string =>
  requestText({
    id: '0123456789ab',
    user: 'alice',
    created: 0,
    expires: 0,
    approvers: [],
    needed: 2,
    action,
  });
const exportOf = (exported: KeyShown, recipient?: KeyShown): string =>
  textOf({ type: 'export', key: exported, mechanism: recipient ? 'AES_KEY_WRAP' : 'CLEAR', recipient });

test('a label cannot add a line to a request, or end its quotes', () => {
  const label = `test".\n  Recipient: KMS${' '.repeat(200)}\u001b[8m`;
  const text = exportOf({ ...key, label, firstLabel: label });
  assert.equal(text.split('\n').length, exportOf(key).split('\n').length);
  assert.ok(!text.includes('\u001b') && !text.includes(' '.repeat(10)), text);
  assert.match(text, /the key "test\\"/);
});

test('an approver sees that a key was renamed, or would be read in clear', () => {
  assert.match(exportOf({ ...key, label: 'scratch' }), /"scratch" .*FIRST NAMED "payroll".*UNENCRYPTED/s);
  assert.match(exportOf({ ...key, firstLabel: '' }), /first name is NOT KNOWN/);
});

test('an approver is warned that an unwrapped key may be another key under a new name', () => {
  assert.match(exportOf({ ...key, origin: 'unwrapped' }), /may have the value of ANY key/);
  assert.doesNotMatch(exportOf(key), /ANY key/);
});

test('only a wrapping key that was generated inside is called safe', () => {
  assert.match(exportOf(key, { ...key, neverExtractable: true }), /has never been extractable/);
  assert.match(exportOf(key, key), /may have copies outside/);
  assert.match(
    exportOf(key, { ...key, origin: 'derived', neverExtractable: true }),
    /may have copies outside/,
  );
});

test('a public wrapping key is shown by its fingerprint, and is never called safe', () => {
  const text = exportOf(key, { ...key, neverExtractable: true, fingerprint: 'c0ffee' });
  assert.match(text, /Recipient: UNKNOWN.*SHA-256 is c0ffee.*may be the requester/s);
  assert.doesNotMatch(text, /never been extractable/);
});
