import { onKey } from '../operation.ts';
import { throwDryRunSucceeded, useCurrentMaterial } from './shared/key-use.ts';

/** Generates a shared secret and its ML-KEM ciphertext. Source: KMS API reference, "Encapsulate". */
export const encapsulate = onKey('Encapsulate', {
  key: 'KeyId',
  forms: 'any',
  usage: 'ENCAPSULATE_DECAPSULATE',
  state: 'enabled',
  algorithm: 'EncapsulationAlgorithm',
  readOnly: true,
  audit: ['KeyId', 'EncapsulationAlgorithm', 'DryRun'],
  conditions: { 'kms:EncapsulationAlgorithm': 'EncapsulationAlgorithm' },
  async run({ EncapsulationAlgorithm, DryRun }, call, { value: key }, kms) {
    if (DryRun === true) return throwDryRunSucceeded();
    const { reply, use } = await useCurrentMaterial(key, { use: 'encapsulate' }, call, kms);
    return {
      KeyId: use.keyArn,
      SharedSecret: reply.sharedSecret,
      SharedSecretCiphertextBlob: reply.ciphertext,
      EncapsulationAlgorithm,
    };
  },
});
