import { onKey } from '../handler.ts';
import { materialIdMember } from '../responses/material-id-member.ts';
import { generateDataKeyPairUnder } from '../rules/data-key.ts';

/**
 * KMS API reference, "GenerateDataKeyPairWithoutPlaintext": the private key leaves the engine only encrypted.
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
