/**
 * Every key spec with every operation that uses keys: what fits works, the rest is refused in the service's
 * words.
 */

import assert from 'node:assert/strict';
import { createHmac, randomBytes } from 'node:crypto';
import { after, before, test } from 'node:test';
import { type KeySpecProperties, keySpecs, supportedSpec } from '../../src/base/aws/key-specs.ts';
import type { KeySpec } from '../../src/base/aws/shapes/kms.ts';
import * as kmsOperations from '../../src/kms/operations/index.ts';
import { startKms, type TestKms } from '../support/kms.ts';
import { importing } from './importing.ts';

let kms: TestKms;
before(async () => {
  kms = await startKms();
});
after(() => kms.stop());
const { emptyKey, importInto } = importing(() => kms);

const Message = Buffer.from('message');
const context = { EncryptionContext: { a: 'b' } };
interface Use {
  readonly usage: string;
  readonly request: object;
  /** The algorithm that the request names, or means. */
  readonly algorithm?: string;
  /** The error of a key that has the algorithm: what is sent was not made with it. */
  readonly error?: string;
}
const NOT_MADE = Buffer.alloc(32);
const mac = { usage: 'GENERATE_VERIFY_MAC', algorithm: 'HMAC_SHA_256' };
const signature = { usage: 'SIGN_VERIFY', algorithm: 'ECDSA_SHA_256' };
const kem = { usage: 'ENCAPSULATE_DECAPSULATE', algorithm: 'ML_KEM' };
const uses: Readonly<Record<string, Use>> = {
  Encrypt: {
    usage: 'ENCRYPT_DECRYPT',
    request: { Plaintext: Message, ...context },
    algorithm: 'SYMMETRIC_DEFAULT',
  },
  GenerateDataKey: { usage: 'ENCRYPT_DECRYPT', request: { KeySpec: 'AES_256' } },
  GenerateDataKeyWithoutPlaintext: { usage: 'ENCRYPT_DECRYPT', request: { NumberOfBytes: 8 } },
  GenerateDataKeyPair: { usage: 'ENCRYPT_DECRYPT', request: { KeyPairSpec: 'ECC_NIST_P256' } },
  GenerateDataKeyPairWithoutPlaintext: {
    usage: 'ENCRYPT_DECRYPT',
    request: { KeyPairSpec: 'ECC_NIST_P256' },
  },
  GenerateMac: { ...mac, request: { Message, MacAlgorithm: mac.algorithm } },
  VerifyMac: {
    ...mac,
    request: { Message, Mac: NOT_MADE, MacAlgorithm: mac.algorithm },
    error: 'KMSInvalidMacException',
  },
  Sign: { ...signature, request: { Message, SigningAlgorithm: signature.algorithm } },
  Verify: {
    ...signature,
    request: { Message, Signature: NOT_MADE, SigningAlgorithm: signature.algorithm },
    error: 'KMSInvalidSignatureException',
  },
  DeriveSharedSecret: {
    usage: 'KEY_AGREEMENT',
    request: { KeyAgreementAlgorithm: 'ECDH', PublicKey: NOT_MADE },
    error: 'ValidationException',
  },
  Encapsulate: { ...kem, request: { EncapsulationAlgorithm: kem.algorithm } },
  Decapsulate: {
    ...kem,
    request: { EncapsulationAlgorithm: kem.algorithm, SharedSecretCiphertextBlob: NOT_MADE },
    error: 'InvalidCiphertextException',
  },
};

test('the tests cover every operation that uses a key', () => {
  const using = Object.values(kmsOperations).filter(
    ({ rule }) => rule.kind === 'key' && rule.usage !== undefined,
  );
  assert.deepEqual(using.map(({ name }) => name).sort(), Object.keys(uses).sort());
  assert.equal(Object.keys(keySpecs).length, 20);
});

/** To make a long RSA key takes seconds: those are made for one usage. */
const usagesOf = ({ family, size, algorithms }: KeySpecProperties) =>
  Object.keys(algorithms).slice(family === 'rsa' && size > 2048 ? 1 : 0);

for (const [spec, row] of Object.entries<KeySpecProperties>(keySpecs))
  for (const KeyUsage of usagesOf(row))
    test(`${spec} for ${KeyUsage}`, async () => {
      const request = { KeySpec: spec, KeyUsage };
      if (supportedSpec(spec) === undefined) {
        assert.equal((await kms.error('CreateKey', request)).code, 'UnsupportedOperationException');
        return;
      }
      const { KeyMetadata: key } = await kms.call('CreateKey', request);
      assert.equal(key.KeySpec, spec);
      for (const [operation, use] of Object.entries(uses)) await tryUse(operation, key, use);
      await tryRotation(key);
    });

interface Shown {
  readonly KeyId: string;
  readonly Arn: string;
  readonly KeySpec: KeySpec;
  readonly KeyUsage: keyof KeySpecProperties['algorithms'];
}

function refusal(key: Shown, operation: string, { usage, algorithm }: Use): string | undefined {
  const { KeySpec: spec, KeyUsage, Arn } = key;
  if (KeyUsage !== usage) return `${Arn} key usage is ${KeyUsage} which is not valid for ${operation}.`;
  if (operation.startsWith('GenerateDataKey') && spec !== 'SYMMETRIC_DEFAULT')
    return 'You cannot generate a data key with an asymmetric CMK';
  const { algorithms }: KeySpecProperties = keySpecs[spec];
  return algorithm === undefined || algorithms[KeyUsage]?.includes(algorithm)
    ? undefined
    : `Algorithm ${algorithm} is incompatible with key spec ${spec}.`;
}

async function tryUse(operation: string, key: Shown, use: Use): Promise<void> {
  const message = refusal(key, operation, use);
  const input = { KeyId: key.KeyId, ...use.request };
  if (message === undefined && use.error === undefined) return void (await kms.call(operation, input));
  const error = await kms.error(operation, input);
  assert.equal(error.code, message === undefined ? use.error : 'InvalidKeyUsageException', operation);
  if (message !== undefined) assert.equal(error.wireMessage, message);
}

/** Keys that cannot rotate may be asked whether they do, and told not to. */
async function tryRotation({ KeyId, KeySpec: spec }: Shown): Promise<void> {
  await kms.call('DisableKeyRotation', { KeyId });
  assert.equal((await kms.call('GetKeyRotationStatus', { KeyId })).KeyRotationEnabled, false);
  assert.deepEqual((await kms.call('ListKeyRotations', { KeyId })).Rotations, []);
  for (const operation of ['EnableKeyRotation', 'RotateKeyOnDemand']) {
    if (spec === 'SYMMETRIC_DEFAULT') await kms.call(operation, { KeyId });
    else {
      const error = await kms.error(operation, { KeyId });
      assert.equal(error.code, 'UnsupportedOperationException');
      assert.equal(error.wireMessage, undefined);
    }
  }
}

for (const bits of [224, 256, 384, 512])
  test(`HMAC_${bits} matches an independent computation with the same key`, async () => {
    const kind = { KeySpec: `HMAC_${bits}`, KeyUsage: 'GENERATE_VERIFY_MAC' };
    const { KeyId, Arn } = await emptyKey(kind);
    const material = randomBytes(bits / 8);
    await assert.rejects(importInto(KeyId, randomBytes(bits / 8 - 1)), {
      code: 'IncorrectKeyMaterialException',
    });
    await importInto(KeyId, material);
    await assert.rejects(importInto(KeyId, randomBytes(bits / 8)), { code: 'IncorrectKeyMaterialException' });
    const MacAlgorithm = `HMAC_SHA_${bits}`;
    const Mac = createHmac(`sha${bits}`, material).update(Message).digest();
    const made = await kms.call('GenerateMac', { KeyId, Message, MacAlgorithm });
    assert.deepEqual(
      { ...made, Mac: Buffer.from(made.Mac) },
      { KeyId: Arn, KeyOrigin: 'EXTERNAL', Mac, MacAlgorithm },
    );
    const verify = { KeyId, Message, Mac, MacAlgorithm };
    assert.deepEqual(await kms.call('VerifyMac', verify), {
      KeyId: Arn,
      KeyOrigin: 'EXTERNAL',
      MacValid: true,
      MacAlgorithm,
    });
    for (const wrong of [Mac.subarray(1), Buffer.concat([Mac, Buffer.of(0)]), Buffer.alloc(Mac.length)])
      assert.equal((await kms.error('VerifyMac', { ...verify, Mac: wrong })).code, 'KMSInvalidMacException');
    const uses = (await kms.events()).at(-1)?.envelope.uses;
    assert.equal(uses?.length, 1);
  });

test('an alias moves only between keys of the same type and usage', async () => {
  const keyOf = async (KeySpec: string, KeyUsage: string) =>
    (await kms.call('CreateKey', { KeySpec, KeyUsage, Origin: 'EXTERNAL' })).KeyMetadata.KeyId;
  const symmetric = await keyOf('SYMMETRIC_DEFAULT', 'ENCRYPT_DECRYPT');
  const rsa = await keyOf('RSA_2048', 'ENCRYPT_DECRYPT');
  const signing = await keyOf('RSA_2048', 'SIGN_VERIFY');
  for (const [from, to] of [
    [symmetric, rsa],
    [rsa, symmetric],
    [signing, rsa],
  ]) {
    const AliasName = `alias/${from}`;
    await kms.call('CreateAlias', { AliasName, TargetKeyId: from });
    assert.equal(
      (await kms.error('UpdateAlias', { AliasName, TargetKeyId: to })).code,
      'ValidationException',
    );
  }
  const TargetKeyId = await keyOf('ECC_NIST_P256', 'SIGN_VERIFY');
  await kms.call('UpdateAlias', { AliasName: `alias/${signing}`, TargetKeyId });
});
