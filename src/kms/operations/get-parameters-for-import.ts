import { arnOf } from '../model/key.ts';
import { onKey } from '../operation.ts';
import { requireWrapping } from './shared/import-validation.ts';

/**
 * Generates a new wrapping key pair for an import, and returns its public key with an import token. Source:
 * KMS API reference, "GetParametersForImport".
 */
export const getParametersForImport = onKey('GetParametersForImport', {
  key: 'KeyId',
  forms: 'id-or-arn',
  origins: ['EXTERNAL'],
  state: 'notPendingDeletion',
  readOnly: true,
  conditions: { 'kms:WrappingAlgorithm': 'WrappingAlgorithm', 'kms:WrappingKeySpec': 'WrappingKeySpec' },
  audit: ['KeyId', 'WrappingAlgorithm', 'WrappingKeySpec'],
  async run(input, call, stored, kms) {
    const wrapping = requireWrapping(input);
    const made = await kms.importKeys.create(stored, wrapping, call.time);
    call.record.additionalEventData = {
      wrappingKeySha256: made.publicKeyHash,
      parametersValidTo: new Date(made.validTo).toISOString(),
    };
    await call.commit(made.change);
    return {
      KeyId: arnOf(stored.value),
      ImportToken: made.importToken,
      PublicKey: made.publicKey,
      ParametersValidTo: made.validTo,
    };
  },
});
