/** XAES-256-GCM against its published vectors, with the block cipher in software. */
import assert from 'node:assert/strict';
import { createCipheriv, createSecretKey, hash } from 'node:crypto';
import { test } from 'node:test';
import { Xaes } from '../../../src/keys/pkcs11/xaes.ts';
import known from '../../vectors/xaes-256-gcm.json' with { type: 'json' };

function cipherOf(key: Buffer): Xaes {
  const aes = createCipheriv('aes-256-ecb', createSecretKey(key), null);
  return new Xaes((block) => aes.update(block));
}
const hex = (text: string) => Buffer.from(text, 'hex');

test('both vectors of the specification match', () => {
  assert.equal(known.vectors.length, 2);
  for (const { key, nonce, plaintext, aad, ciphertext } of known.vectors)
    assert.deepEqual(
      cipherOf(hex(key)).seal(Buffer.from(nonce), Buffer.from(plaintext), Buffer.from(aad)),
      hex(ciphertext),
    );
});

test('the accumulated vector matches', () => {
  const { iterations, hash: expected } = known.accumulated;
  const stream = hash('shake128', '', { outputLength: iterations * 568, outputEncoding: 'buffer' });
  let at = 0;
  const read = (size: number): Buffer => {
    at += size;
    return stream.subarray(at - size, at);
  };
  const readText = (): Buffer => read(read(1).readUInt8());
  const all = Array.from({ length: iterations }, () =>
    cipherOf(read(32)).seal(read(24), readText(), readText()),
  );
  assert.equal(hash('shake128', Buffer.concat(all), { outputLength: 32 }), expected);
});

test('a stored ciphertext decrypts, and no altered or shortened one does', () => {
  const cipher = cipherOf(hex(known.sealed.key));
  const sealed = hex(known.sealed.sealed);
  const aad = Buffer.from(known.sealed.aad);
  assert.equal(cipher.decrypt(sealed, aad)?.toString(), known.sealed.plaintext);
  for (const at of sealed.keys()) {
    const altered = sealed.map((byte, index) => (index === at ? byte ^ 1 : byte));
    assert.equal(cipher.decrypt(altered, aad), undefined);
    assert.equal(cipher.decrypt(sealed.subarray(0, at), aad), undefined);
  }
  assert.equal(cipher.decrypt(sealed, Buffer.of()), undefined);
});

test('each message has a nonce of its own', () => {
  const cipher = cipherOf(hex(known.sealed.key));
  const all = Array.from({ length: 100 }, () =>
    cipher.encrypt(Buffer.of(), Buffer.of()).toString('hex', 0, 12),
  );
  assert.equal(new Set(all).size, 100);
});

test('nothing is encrypted if the token reports success without a result', () =>
  assert.throws(() => new Xaes(() => Buffer.alloc(16)).encrypt(Buffer.of(1), Buffer.of()), {
    code: 'failed',
  }));
