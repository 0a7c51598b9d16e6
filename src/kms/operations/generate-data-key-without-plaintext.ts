import { onKey } from '../operation.ts';
import { generateDataKeyUnder, requireOneLength } from './shared/data-key.ts';
import { materialIdMember } from './shared/material-id-member.ts';

/**
 * Generates a data key, and returns it only in encrypted form. The caller never receives the plaintext.
 * Source: KMS API reference, "GenerateDataKeyWithoutPlaintext".
 */
export const generateDataKeyWithoutPlaintext = onKey('GenerateDataKeyWithoutPlaintext', {
  key: 'KeyId',
  forms: 'any',
  usage: 'ENCRYPT_DECRYPT',
  state: 'enabled',
  readOnly: true,
  audit: ['KeyId', 'KeySpec', 'NumberOfBytes', 'EncryptionContext', 'DryRun'],
  conditions: { 'kms:EncryptionContext': 'EncryptionContext' },
  check: requireOneLength,
  async run(input, call, { value: key }, kms) {
    const { reply, use } = await generateDataKeyUnder(key, input, call, kms, { withPlaintext: false });
    return {
      CiphertextBlob: reply.ciphertext,
      KeyId: use.keyArn,
      ...materialIdMember(key, use.materialId, 'KeyMaterialId'),
      KeyOrigin: key.origin,
    };
  },
});
