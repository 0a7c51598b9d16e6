/**
 * Answers of the operations on key pairs and grants, as they are on the wire: their exact fields, or an empty
 * body.
 */
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { startServer, type TestServer } from '../../support/server.ts';
import { answering, type Fields } from './answers.ts';
import { type RawCall, rawCaller } from './raw.ts';

let server: TestServer;
let call: RawCall;
before(async () => {
  server = await startServer();
  call = rawCaller(server);
});
after(() => server.stop());
const { answer, nothing } = answering((...given) => call(...given));

const newKey = async (KeySpec: string, KeyUsage: string): Promise<unknown> =>
  ((await answer('CreateKey', { KeySpec, KeyUsage }, ['KeyMetadata'])).KeyMetadata as Fields).KeyId;

const publicKeyFields = ['CustomerMasterKeySpec', 'KeyId', 'KeyOrigin', 'KeySpec', 'KeyUsage', 'PublicKey'];

test('GetPublicKey, Sign and Verify return exactly the expected fields', async () => {
  const KeyId = await newKey('ECC_NIST_P256', 'SIGN_VERIFY');
  await answer('GetPublicKey', { KeyId }, [...publicKeyFields, 'SigningAlgorithms']);
  const input = { KeyId, Message: 'YQ==', SigningAlgorithm: 'ECDSA_SHA_256' };
  const { Signature } = await answer('Sign', input, ['KeyId', 'KeyOrigin', 'Signature', 'SigningAlgorithm']);
  const verified = ['KeyId', 'KeyOrigin', 'SignatureValid', 'SigningAlgorithm'];
  assert.equal((await answer('Verify', { ...input, Signature }, verified)).SignatureValid, true);
});

test('DeriveSharedSecret returns the secret with its key and algorithm', async () => {
  const KeyId = await newKey('ECC_NIST_P256', 'KEY_AGREEMENT');
  const { PublicKey } = await answer('GetPublicKey', { KeyId }, [
    ...publicKeyFields,
    'KeyAgreementAlgorithms',
  ]);
  await answer('DeriveSharedSecret', { KeyId, KeyAgreementAlgorithm: 'ECDH', PublicKey }, [
    'KeyAgreementAlgorithm',
    'KeyId',
    'KeyOrigin',
    'SharedSecret',
  ]);
});

test('Encapsulate and Decapsulate return the same shared secret', async () => {
  const KeyId = await newKey('ML_KEM_768', 'ENCAPSULATE_DECAPSULATE');
  const EncapsulationAlgorithm = 'ML_KEM';
  const fields = ['EncapsulationAlgorithm', 'KeyId', 'SharedSecret'];
  const { SharedSecretCiphertextBlob, SharedSecret } = await answer(
    'Encapsulate',
    { KeyId, EncapsulationAlgorithm },
    [...fields, 'SharedSecretCiphertextBlob'],
  );
  const input = { KeyId, EncapsulationAlgorithm, SharedSecretCiphertextBlob };
  assert.equal((await answer('Decapsulate', input, fields)).SharedSecret, SharedSecret);
});

test('GenerateDataKeyPair, with and without plaintext, returns exactly the expected fields', async () => {
  const input = { KeyId: await newKey('SYMMETRIC_DEFAULT', 'ENCRYPT_DECRYPT'), KeyPairSpec: 'ECC_NIST_P256' };
  const fields = [
    'KeyId',
    'KeyMaterialId',
    'KeyOrigin',
    'KeyPairSpec',
    'PrivateKeyCiphertextBlob',
    'PublicKey',
  ];
  await answer('GenerateDataKeyPair', input, [...fields, 'PrivateKeyPlaintext']);
  await answer('GenerateDataKeyPairWithoutPlaintext', input, fields);
});

test('CreateGrant, RetireGrant and RevokeGrant return exactly the expected fields', async () => {
  const KeyId = await newKey('SYMMETRIC_DEFAULT', 'ENCRYPT_DECRYPT');
  const root = 'arn:aws:iam::000000000000:root';
  const input = { KeyId, GranteePrincipal: root, RetiringPrincipal: root, Operations: ['Encrypt'] };
  const create = () => answer('CreateGrant', input, ['GrantId', 'GrantToken', 'KeyOrigin']);
  await nothing('RetireGrant', { GrantToken: (await create()).GrantToken });
  await nothing('RevokeGrant', { KeyId, GrantId: (await create()).GrantId });
});
