import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Module } from '../../../src/keys/pkcs11/module.ts';
import { TokenSession } from '../../../src/keys/pkcs11/session.ts';
import { withFaults } from '../../support/faults.ts';

/** A token whose ciphertext is the plaintext, followed by a tag of zeros. */
const token = {
  C_GenerateRandom() {},
  C_EncryptInit() {},
  C_DecryptInit() {},
  C_Encrypt: (_session: bigint, input: Buffer, _size: bigint, out: Buffer) => out.set(input),
  C_Decrypt(_session: bigint, input: Buffer, _size: bigint, out: Buffer, outSize: Buffer) {
    outSize.writeUInt32LE(input.copy(out, 0, 0, input.length - 16));
  },
};
const probe = (module: typeof token) => new TokenSession(module as unknown as Module, 1n, false).probe(1n);

test('a token that reports success but returns another plaintext fails the probe', () => {
  probe(token);
  const faulty = withFaults(token, {
    C_Decrypt(session, input, size, out, outSize) {
      token.C_Decrypt(session, input, size, out, outSize);
      out.fill(0, 0, 1);
    },
  });
  assert.throws(() => probe(faulty), { code: 'failed', message: /does not decrypt what it encrypted/ });
});
