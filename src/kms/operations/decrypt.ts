import { custom } from '../operation.ts';
import {
  findCiphertextSource,
  requireMaterial,
  requireUsableKey,
  sourceTarget,
} from './shared/ciphertext-source.ts';
import { decryptionRequest } from './shared/encryption.ts';
import { hideDecryptionCause, throwDryRunSucceeded } from './shared/key-use.ts';
import { materialIdMember } from './shared/material-id-member.ts';
import { secretMember, verifyRecipient } from './shared/recipient.ts';

/**
 * Decrypts a ciphertext. A symmetric ciphertext identifies its key; if KeyId is given, it must be the same
 * key. Source: KMS API reference, "Decrypt".
 */
export const decrypt = custom('Decrypt', {
  readOnly: true,
  audit: ['KeyId', 'EncryptionAlgorithm', 'EncryptionContext', 'DryRun', 'DryRunModifiers'],
  conditions: {
    'kms:EncryptionAlgorithm': 'EncryptionAlgorithm',
    'kms:EncryptionContext': 'EncryptionContext',
  },
  find: (input, call, kms) => findCiphertextSource(input, call, kms),
  targets: (source) => [sourceTarget(source, 'kms:Decrypt')],
  async run(input, call, source, kms) {
    const key = requireUsableKey(source, 'Decrypt', call);
    // The ciphertext is absent only in a dry run with IGNORE_CIPHERTEXT.
    if (source.ciphertext === undefined) return throwDryRunSucceeded();
    const material = await requireMaterial(source, key, kms);
    const { EncryptionAlgorithm: algorithm = 'SYMMETRIC_DEFAULT', EncryptionContext: context } = input;
    const check = input.DryRun === true;
    const recipient = await verifyRecipient(input.Recipient, call, kms);
    const request = { ...decryptionRequest({ algorithm, context }, source.ciphertext, check), ...recipient };
    const { reply, use } = await hideDecryptionCause(kms.backend.use(material, request, call), context);
    if (check) return throwDryRunSucceeded();
    call.record.uses.push(use);
    return {
      KeyId: use.keyArn,
      ...secretMember('Plaintext', reply.plaintext, recipient),
      EncryptionAlgorithm: algorithm,
      ...materialIdMember(key, use.materialId, 'KeyMaterialId'),
      KeyOrigin: key.origin,
    };
  },
});
