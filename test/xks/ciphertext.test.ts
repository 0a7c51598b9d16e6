import assert from 'node:assert/strict';
import { createSecretKey } from 'node:crypto';
import { test } from 'node:test';
import { sealMessage } from '../../src/keys/engine/algorithms/symmetric/message.ts';
import { encodeHeader } from '../../src/keys/engine/protocol/ciphertext.ts';
import { encodeContext, encodeMetadata, integrityValue, splitBlob } from '../../src/xks/ciphertext.ts';
import { hex, readVectors } from '../support/vectors.ts';

type Parts = 'ciphertextMetadata' | 'initializationVector' | 'ciphertext' | 'authenticationTag';
type Inputs =
  'name' | 'material' | 'materialId' | 'account' | 'keyId' | 'aad' | 'plaintext' | 'integrityValue';
const { cases } = readVectors<{ cases: readonly Record<Parts | Inputs, string>[] }>('xks-ciphertext');
assert.equal(cases.length, 3);

for (const vector of cases)
  test(`the proxy's ciphertext: ${vector.name}`, () => {
    const metadata = encodeMetadata(vector.materialId);
    const header = encodeHeader(vector, hex(vector.initializationVector));
    const context = encodeContext(hex(vector.aad), metadata);
    const blob = sealMessage(createSecretKey(hex(vector.material)), header, hex(vector.plaintext), context);
    const parts = splitBlob(blob, metadata);
    for (const [name, bytes] of Object.entries(parts))
      assert.deepEqual(bytes, hex(vector[name as Parts]), name);
    assert.deepEqual(integrityValue(hex(vector.aad), parts), hex(vector.integrityValue));
  });
