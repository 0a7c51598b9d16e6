import { onKey } from '../operation.ts';
import { generateDataKeyPairUnder } from './shared/data-key.ts';
import { materialIdMember } from './shared/material-id-member.ts';

/**
 * Generates a data key pair, and returns its private key only in encrypted form. The plaintext private key
 * never leaves the engine process. Source: KMS API reference, "GenerateDataKeyPairWithoutPlaintext".
 */
export const generateDataKeyPairWithoutPlaintext = onKey('GenerateDataKeyPairWithoutPlaintext', {
  key: 'KeyId',
  forms: 'any',
  usage: 'ENCRYPT_DECRYPT',
  state: 'enabled',
  readOnly: true,
  audit: ['KeyId', 'KeyPairSpec', 'EncryptionContext', 'DryRun'],
  conditions: {
    'kms:DataKeyPairSpec': 'KeyPairSpec',
    'kms:EncryptionContext': 'EncryptionContext',
  },
  async run(input, call, { value: key }, kms) {
    const { reply, use } = await generateDataKeyPairUnder(key, input, call, kms, { withPlaintext: false });
    return {
      PrivateKeyCiphertextBlob: reply.ciphertext,
      PublicKey: reply.publicKey,
      KeyId: use.keyArn,
      KeyPairSpec: input.KeyPairSpec,
      ...materialIdMember(key, use.materialId, 'KeyMaterialId'),
      KeyOrigin: key.origin,
    };
  },
});
