/** Envelopes for an attested enclave, decrypted by the openssl command. */
import assert from 'node:assert/strict';
import { createPublicKey, generateKeyPairSync, randomBytes } from 'node:crypto';
import { after, before, test } from 'node:test';
import { openEnvelope, startHypervisor } from '../support/attestation.ts';
import { startKms, type TestKms } from '../support/kms.ts';
import { requirePrograms } from '../support/programs.ts';

await requirePrograms('openssl');

const TIME = Date.parse('2026-01-15T12:00:00Z');
const hypervisor = startHypervisor(TIME);
const forgers = [startHypervisor(TIME, 'zone'), startHypervisor(TIME, 'module')];
const enclave = generateKeyPairSync('rsa', { modulusLength: 2048 });
const IMAGE = randomBytes(48);
const registers = { 0: IMAGE, 1: randomBytes(48), 5: Buffer.alloc(48) };
const AttestationDocument = hypervisor.document({ publicKey: enclave.publicKey, registers });
const Recipient = { KeyEncryptionAlgorithm: 'RSAES_OAEP_SHA_256', AttestationDocument };
const Plaintext = Buffer.from('attack at dawn');

let kms: TestKms;
before(async () => {
  kms = await startKms({ attestationRoots: [hypervisor, ...forgers].map(({ root }) => root).join('\n') });
});
after(() => kms.stop());

const opened = (content: Uint8Array): Buffer => openEnvelope(content, enclave.privateKey);
const createKey = async (input: object = {}): Promise<string> =>
  (await kms.call('CreateKey', input)).KeyMetadata.KeyId;

test('each operation returns an envelope for the recipient that openssl decrypts, and no plaintext', async () => {
  const KeyId = await createKey();
  const { CiphertextBlob } = await kms.call('Encrypt', { KeyId, Plaintext });
  const decrypted = await kms.call('Decrypt', { CiphertextBlob, Recipient });
  assert.deepEqual(opened(decrypted.CiphertextForRecipient), Plaintext);
  const dataKey = await kms.call('GenerateDataKey', { KeyId, KeySpec: 'AES_256', Recipient });
  const decryptedKey = await kms.call('Decrypt', { CiphertextBlob: dataKey.CiphertextBlob });
  assert.deepEqual(opened(dataKey.CiphertextForRecipient), Buffer.from(decryptedKey.Plaintext));
  const pair = await kms.call('GenerateDataKeyPair', { KeyId, KeyPairSpec: 'ECC_NIST_P256', Recipient });
  const inside = createPublicKey({
    key: opened(pair.CiphertextForRecipient) as never,
    format: 'der',
    type: 'pkcs8',
  } as never);
  assert.deepEqual(inside.export({ format: 'der', type: 'spki' }), Buffer.from(pair.PublicKey));
  const random = await kms.call('GenerateRandom', { NumberOfBytes: 300, Recipient });
  assert.equal(opened(random.CiphertextForRecipient).length, 300);

  const agreeing = await createKey({ KeySpec: 'ECC_NIST_P256', KeyUsage: 'KEY_AGREEMENT' });
  const { PublicKey } = await kms.call('GetPublicKey', { KeyId: agreeing });
  const agreement = { KeyId: agreeing, KeyAgreementAlgorithm: 'ECDH', PublicKey };
  const { SharedSecret } = await kms.call('DeriveSharedSecret', agreement);
  const derived = await kms.call('DeriveSharedSecret', { ...agreement, Recipient });
  assert.deepEqual(opened(derived.CiphertextForRecipient), Buffer.from(SharedSecret));

  const rsa = await createKey({ KeySpec: 'RSA_2048', KeyUsage: 'ENCRYPT_DECRYPT' });
  const under = { KeyId: rsa, EncryptionAlgorithm: 'RSAES_OAEP_SHA_256' };
  const sealed = await kms.call('Encrypt', { ...under, Plaintext });
  const fromRsa = await kms.call('Decrypt', { ...under, CiphertextBlob: sealed.CiphertextBlob, Recipient });
  assert.deepEqual(opened(fromRsa.CiphertextForRecipient), Plaintext);

  for (const answer of [decrypted, dataKey, pair, random, derived, fromRsa])
    for (const member of ['Plaintext', 'PrivateKeyPlaintext', 'SharedSecret'])
      assert.equal(Object.hasOwn(answer, member), false, member);
});
