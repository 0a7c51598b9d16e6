import { onKey } from '../operation.ts';
import { generateDataKeyPairUnder } from './shared/data-key.ts';
import { materialIdMember } from './shared/material-id-member.ts';
import { secretMember, verifyRecipient } from './shared/recipient.ts';

/**
 * Generates a data key pair, and returns its private key both in plaintext and encrypted under the KMS key.
 * Source: KMS API reference, "GenerateDataKeyPair".
 */
export const generateDataKeyPair = onKey('GenerateDataKeyPair', {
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
    const recipient = await verifyRecipient(input.Recipient, call, kms);
    const { reply, use } = await generateDataKeyPairUnder(key, input, call, kms, {
      ...recipient,
      withPlaintext: true,
    });
    return {
      PrivateKeyCiphertextBlob: reply.ciphertext,
      ...secretMember('PrivateKeyPlaintext', reply.plaintext, recipient),
      PublicKey: reply.publicKey,
      KeyId: use.keyArn,
      KeyPairSpec: input.KeyPairSpec,
      ...materialIdMember(key, use.materialId, 'KeyMaterialId'),
      KeyOrigin: key.origin,
    };
  },
});
