import { invalidSignature } from '../errors.ts';
import { onKey } from '../operation.ts';
import { throwDryRunSucceeded, useCurrentMaterial } from './shared/key-use.ts';
import { signingInput } from './shared/signing.ts';

/**
 * Verifies a signature. An invalid signature is an error, never `SignatureValid: false`. Source: KMS API
 * reference, "Verify".
 */
export const verify = onKey('Verify', {
  key: 'KeyId',
  forms: 'any',
  usage: 'SIGN_VERIFY',
  state: 'enabled',
  algorithm: 'SigningAlgorithm',
  readOnly: true,
  audit: ['KeyId', 'SigningAlgorithm', 'MessageType', 'DryRun'],
  conditions: { 'kms:SigningAlgorithm': 'SigningAlgorithm', 'kms:MessageType': 'MessageType' },
  async run(input, call, { value: key }, kms) {
    const request = { use: 'verify', ...signingInput(key, input), signature: input.Signature } as const;
    const { reply, use } = await useCurrentMaterial(key, request, call, kms);
    if (!reply.valid) throw invalidSignature();
    if (input.DryRun === true) return throwDryRunSucceeded();
    const { SigningAlgorithm } = input;
    return { KeyId: use.keyArn, SignatureValid: true, SigningAlgorithm, KeyOrigin: key.origin };
  },
});
