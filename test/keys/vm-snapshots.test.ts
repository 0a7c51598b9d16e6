/**
 * Reverting a VM snapshot restores all process memory, but the kernel's generator is reseeded. A value is
 * therefore safe if it depends only on what the kernel returns at the time of use. Each test checks this from
 * both sides: the value repeats if the kernel repeats its bytes, and differs otherwise.
 */
import assert from 'node:assert/strict';
import { createCipheriv, createSecretKey, generateKeyPairSync } from 'node:crypto';
import fs from 'node:fs';
import { test } from 'node:test';
import { createIdentity, encryptBytesToRecipient, recipientOf } from '../../src/base/crypto/age.ts';
import { Gmac } from '../../src/base/crypto/gcm.ts';
import { newKeyId } from '../../src/base/ids.ts';
import { newAesKey } from '../../src/keys/hsm/aes-key.ts';
import { sealData, sealMessage } from '../../src/keys/hsm/keys/message-cipher.ts';
import { publicUnlockKey, wrapToUnlockKey } from '../../src/keys/hsm/unlock/wraps.ts';
import { Xaes } from '../../src/keys/pkcs11/xaes.ts';
import { newVersion } from '../../src/keys/volume-host/store/block-map.ts';
import { newUploadId } from '../../src/s3/model/multipart/upload-ids.ts';
import { createKey, keyBinding } from '../support/bindings.ts';
import { localEngine } from '../support/local-engine.ts';
import { failingWith, replaceBuiltin } from '../support/replace-builtin.ts';

const engine = localEngine();
const { call } = engine;
await call('loadDomain', await call('createDomain', { dev: false }));
const create = (keySpec: string, usage: string) => createKey(engine, { ...keyBinding, keySpec, usage });
const aes = await createKey(engine);
const ecdsa = await create('ECC_NIST_P256', 'SIGN_VERIFY');
const mlDsa = await create('ML_DSA_44', 'SIGN_VERIFY');
const mlKem = await create('ML_KEM_768', 'ENCAPSULATE_DECAPSULATE');

const plaintext = Buffer.alloc(32, 1);
const context = Buffer.alloc(4);
const secret = createSecretKey(Buffer.alloc(32, 2));
const unlockKey = publicUnlockKey(generateKeyPairSync('x25519').privateKey);
const recipient = await recipientOf(await createIdentity());
const xaes = new Xaes((block) => createCipheriv('aes-256-ecb', secret, null).update(block));

const encrypt = () => call('encrypt', { ...aes, plaintext, context });

const values: Readonly<Record<string, () => unknown>> = {
  'the nonce of Encrypt': encrypt,
  'a data key': () => call('generateDataKey', { ...aes, context, length: 32, withPlaintext: true }),
  'the result of GenerateRandom': () => call('random', { length: 1024 }),
  'key material, with the nonce of its token': () => createKey(engine),
  'a domain state': () => localEngine().call('createDomain', { dev: false }),
  'the shared secret of Encapsulate': () => call('encapsulate', mlKem),
  'the entropy of an ECDSA signature in JavaScript': () =>
    call('sign', { ...ecdsa, algorithm: 'ECDSA_SHA_256', type: 'DIGEST', message: plaintext }),
  'the entropy of an ML-DSA signature in JavaScript': () =>
    call('sign', { ...mlDsa, algorithm: 'ML_DSA_SHAKE_256', type: 'EXTERNAL_MU', message: Buffer.alloc(64) }),
  "the nonce of an HSM's message": () => sealMessage(secret, plaintext, context),
  "the IV of an HSM's data key": () => sealData(secret, plaintext, context),
  "an HSM's AES key": () => newAesKey(32).export(),
  'the ephemeral key that encrypts to an unlock code': () => wrapToUnlockKey(unlockKey, secret),
  'the nonce of XAES in a device': () => xaes.encrypt(plaintext, context),
  'the keys and the nonce of an age file': () => encryptBytesToRecipient(recipient, plaintext),
  'the key of a checksum': () => new Gmac().digest(),
  'the ID of a multipart upload': () => newUploadId(0),
  'the ID of a KMS key': () => newKeyId(),
  "the version of a volume's blocks": newVersion,
};

const repeatKernelBytes = (): Disposable =>
  replaceBuiltin(fs, 'readSync', (_fd: number, target: Uint8Array, at: number, size: number) => {
    target.fill(7, at, at + size);
    return size;
  });

for (const [name, generate] of Object.entries(values))
  test(`${name} comes from the kernel at the time of use`, async () => {
    // Some values contain the time of their creation, which must not be what makes them differ.
    const now = Date.now();
    using _clock = replaceBuiltin(Date, 'now', () => now);
    assert.notDeepEqual(await generate(), await generate());
    using _ = repeatKernelBytes();
    assert.deepEqual(await generate(), await generate());
  });

test('Encrypt fails if the read from the kernel fails or is short', async () => {
  for (const [read, error] of [
    [failingWith('EIO'), { code: 'EIO' }],
    [() => 15, /returned 15 of 16/],
  ] as const) {
    using _ = replaceBuiltin(fs, 'readSync', read);
    await assert.rejects(encrypt(), error);
  }
});
