import { onKey } from '../operation.ts';
import { throwDryRunSucceeded, useCurrentMaterial } from './shared/key-use.ts';
import { signingInput } from './shared/signing.ts';

/** Signs a message or a digest with an asymmetric key. Source: KMS API reference, "Sign". */
export const sign = onKey('Sign', {
  key: 'KeyId',
  forms: 'any',
  usage: 'SIGN_VERIFY',
  state: 'enabled',
  algorithm: 'SigningAlgorithm',
  readOnly: true,
  audit: ['KeyId', 'SigningAlgorithm', 'MessageType', 'DryRun'],
  conditions: { 'kms:SigningAlgorithm': 'SigningAlgorithm', 'kms:MessageType': 'MessageType' },
  async run(input, call, { value: key }, kms) {
    const message = signingInput(key, input);
    if (input.DryRun === true) return throwDryRunSucceeded();
    const { reply, use } = await useCurrentMaterial(key, { use: 'sign', ...message }, call, kms);
    return {
      KeyId: use.keyArn,
      Signature: reply.signature,
      SigningAlgorithm: input.SigningAlgorithm,
      KeyOrigin: key.origin,
    };
  },
});
