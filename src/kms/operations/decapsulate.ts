import { onKey } from '../operation.ts';
import { hideDecryptionCause, throwDryRunSucceeded, useCurrentMaterial } from './shared/key-use.ts';

/**
 * Recovers a shared secret from its ML-KEM ciphertext. As ML-KEM specifies, a ciphertext for another key
 * causes no error, but yields a pseudorandom secret. Source: KMS API reference, "Decapsulate".
 */
export const decapsulate = onKey('Decapsulate', {
  key: 'KeyId',
  forms: 'any',
  usage: 'ENCAPSULATE_DECAPSULATE',
  state: 'enabled',
  algorithm: 'EncapsulationAlgorithm',
  readOnly: true,
  audit: ['KeyId', 'EncapsulationAlgorithm', 'DryRun'],
  conditions: { 'kms:EncapsulationAlgorithm': 'EncapsulationAlgorithm' },
  async run(input, call, { value: key }, kms) {
    const request = { use: 'decapsulate', ciphertext: input.SharedSecretCiphertextBlob } as const;
    const { reply, use } = await hideDecryptionCause(useCurrentMaterial(key, request, call, kms));
    if (input.DryRun === true) return throwDryRunSucceeded();
    const { EncapsulationAlgorithm } = input;
    return { KeyId: use.keyArn, SharedSecret: reply.sharedSecret, EncapsulationAlgorithm };
  },
});
