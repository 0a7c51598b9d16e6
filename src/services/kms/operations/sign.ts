import type { SignRequest, SignResponse } from '../../../core/shapes/kms.ts';
import { onKey } from '../handler.ts';
import { throwDryRunSucceeded, useCurrentMaterial } from '../rules/key-use.ts';
import { signingInput } from '../rules/signing.ts';

/** KMS API reference, "Sign". */
export const sign = onKey<SignRequest, SignResponse, 'SIGN_VERIFY'>({
  key: 'KeyId',
  forms: 'any',
  usage: 'SIGN_VERIFY',
  state: 'enabled',
  algorithm: 'SigningAlgorithm',
  action: 'kms:Sign',
  readOnly: true,
  audit: ['KeyId', 'SigningAlgorithm', 'MessageType', 'DryRun'],
  conditions: { 'kms:SigningAlgorithm': 'SigningAlgorithm', 'kms:MessageType': 'MessageType' },
  async run(input, call, { value: key }, kms) {
    const message = signingInput(key, input);
    if (input.DryRun === true) return throwDryRunSucceeded();
    const { reply, use } = await useCurrentMaterial(key, { use: 'sign', ...message }, call, kms);
    return { KeyId: use.keyArn, Signature: reply.signature, SigningAlgorithm: input.SigningAlgorithm };
  },
});
