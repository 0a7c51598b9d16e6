import { currentMaterial } from '../model/key.ts';
import { onKey } from '../operation.ts';
import { generateDataKeyUnder, requireOneLength } from './shared/data-key.ts';
import { materialIdMember } from './shared/material-id-member.ts';
import { secretMember, verifyRecipient } from './shared/recipient.ts';

/**
 * Generates a data key, and returns it both in plaintext and encrypted under the KMS key. Source: KMS API
 * reference, "GenerateDataKey".
 */
export const generateDataKey = onKey('GenerateDataKey', {
  key: 'KeyId',
  forms: 'any',
  usage: 'ENCRYPT_DECRYPT',
  state: 'enabled',
  readOnly: true,
  audit: ['KeyId', 'KeySpec', 'NumberOfBytes', 'EncryptionContext', 'DryRun'],
  conditions: { 'kms:EncryptionContext': 'EncryptionContext' },
  check: requireOneLength,
  async run(input, call, { value: key }, kms) {
    const recipient = await verifyRecipient(input.Recipient, call, kms);
    const { reply, use } = await generateDataKeyUnder(key, input, call, kms, {
      ...recipient,
      withPlaintext: true,
    });
    return {
      CiphertextBlob: reply.ciphertext,
      ...secretMember('Plaintext', reply.plaintext, recipient),
      KeyId: use.keyArn,
      ...materialIdMember(key, use.materialId, 'KeyMaterialId'),
      KeyOrigin: key.origin,
      // `isSuperseded` tells other services that the key's newest material was not used, because it is not
      // backed up yet. Clients never see this member, because it is not in AWS's model.
      ...(use.materialId !== currentMaterial(key).id && { isSuperseded: true }),
    };
  },
});
