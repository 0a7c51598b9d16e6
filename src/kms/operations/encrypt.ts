import { onKey } from '../operation.ts';
import { encryptionRequest, requirePlaintextSize } from './shared/encryption.ts';
import { throwDryRunSucceeded } from './shared/key-use.ts';

/**
 * Encrypts a plaintext of 1 to 4,096 bytes. RSA keys have a lower limit. Source: KMS API reference,
 * "Encrypt".
 */
export const encrypt = onKey('Encrypt', {
  key: 'KeyId',
  forms: 'any',
  usage: 'ENCRYPT_DECRYPT',
  state: 'enabled',
  algorithm: 'EncryptionAlgorithm',
  readOnly: true,
  audit: ['KeyId', 'EncryptionAlgorithm', 'EncryptionContext', 'DryRun'],
  conditions: {
    'kms:EncryptionAlgorithm': 'EncryptionAlgorithm',
    'kms:EncryptionContext': 'EncryptionContext',
  },
  async run(input, call, { value: key }, kms) {
    const { Plaintext: plaintext, EncryptionAlgorithm: algorithm = 'SYMMETRIC_DEFAULT' } = input;
    const how = encryptionRequest({ algorithm, context: input.EncryptionContext });
    requirePlaintextSize(key, algorithm, plaintext.length);
    if (input.DryRun === true) return throwDryRunSucceeded();
    const material = await kms.materials.current(key);
    const { reply, use } = await kms.backend.use(material, { ...how, plaintext }, call);
    call.record.uses.push(use);
    return { CiphertextBlob: reply.ciphertext, KeyId: use.keyArn, EncryptionAlgorithm: algorithm };
  },
});
