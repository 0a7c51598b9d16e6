import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parseRules } from '../../../src/audit-verifier/approvals/rules-file.ts';
import {
  parseSignedFile,
  type SignedFile,
  signedText,
} from '../../../src/audit-verifier/approvals/signed-file.ts';
import { findSshSigner, sshFingerprint } from '../../../src/base/crypto/ssh-signature.ts';
import { person, testRules } from '../../support/custodians.ts';
import { readVectors } from '../../support/vectors.ts';

interface Case {
  readonly name: string;
  readonly file: SignedFile;
  readonly signer?: string;
}
const { cases } = readVectors<{ cases: readonly Case[] }>('approvals');
assert.equal(cases.length, 5);

for (const { name, file, signer } of cases)
  test(`approval vector: ${name}`, () => {
    const key = findSshSigner(file.signatures[0] ?? '', ...signedText(parseSignedFile(JSON.stringify(file))));
    assert.equal(key && sshFingerprint(key), signer);
  });

test('a signature is invalid if any byte is changed, cut off or added', () => {
  for (const { file } of cases.filter(({ signer }) => signer !== undefined)) {
    const blob = Buffer.from(file.signatures[0]?.split('-----')[2] ?? '', 'base64');
    const signerOf = (bytes: Uint8Array) =>
      findSshSigner(
        `-----BEGIN SSH SIGNATURE-----\n${Buffer.from(bytes).toString('base64')}\n-----END SSH SIGNATURE-----`,
        ...signedText(file),
      );
    assert.ok(signerOf(blob));
    assert.equal(signerOf(Buffer.concat([blob, Buffer.of(0)])), undefined);
    for (const [i, byte] of blob.entries())
      assert.equal(signerOf(blob.with(i, byte ^ 0x80)) ?? signerOf(blob.subarray(0, i)), undefined);
  }
});

const { people, actions } = testRules;
const withActions = (more: object) => ({ actions: { ...actions, ...more } });
const withPerson = (more: object) => ({ people: [...people, { ...person('zed', 'custodian'), ...more }] });
const without = (gone: string) => ({ people: people.filter(({ name }) => name !== gone) });
const refusals: Record<string, [object, RegExp]> = {
  'need no approval': [withActions({ clock: { custodian: 0 } }), /at least one/],
  'are easier to change than to satisfy': [withActions({ clock: { custodian: 2 } }), /easier to change/],
  'cannot be changed': [withActions({ rules: undefined }), /never be replaced/],
  'allow no restore': [withActions({ restore: undefined }), /no backup/],
  'misspell an action': [withActions({ acounts: { custodian: 1 } }), /acounts is not a known member/],
  'count reviewers': [withActions({ clock: { reviewer: 1 } }), /reviewer is not a known member/],
  'have no one to spare': [without('eli'), /without the key of dee/],
  'have no reviewer': [without('rae'), /role reviewer/],
  'list a name twice': [withPerson({ name: 'ana' }), /listed twice/],
  'list a key twice': [withPerson({ sshKey: `${person('ana').sshKey} another comment` }), /same key/],
  'have an RSA key': [withPerson({ sshKey: 'ssh-rsa AAAAB3NzaC1yc2E=' }), /ed25519/],
  'have a witness without its key': [
    { witnesses: [{ key: 'witness.example', url: 'https://witness.example' }], cosignatures: 1 },
    /verifier key/,
  ],
  'ask for cosignatures without witnesses': [{ cosignatures: 1 }, /how many of the "witnesses"/],
};
for (const [name, [change, reason]] of Object.entries(refusals))
  test(`rules that ${name} are refused`, () =>
    assert.throws(() => parseRules(JSON.stringify({ ...testRules, ...change })), reason));
