import type { EncapsulateRequest, EncapsulateResponse } from '../../../core/shapes/kms.ts';
import { onKey } from '../handler.ts';
import { throwDryRunSucceeded, useCurrentMaterial } from '../rules/key-use.ts';

/** KMS API reference, "Encapsulate". */
export const encapsulate = onKey<EncapsulateRequest, EncapsulateResponse, 'ENCAPSULATE_DECAPSULATE'>({
  key: 'KeyId',
  forms: 'any',
  usage: 'ENCAPSULATE_DECAPSULATE',
  state: 'enabled',
  algorithm: 'EncapsulationAlgorithm',
  action: 'kms:Encapsulate',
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
