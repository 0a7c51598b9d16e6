import { invalidMac } from '../errors.ts';
import { onKey } from '../operation.ts';
import { throwDryRunSucceeded, useCurrentMaterial } from './shared/key-use.ts';

/**
 * Verifies the HMAC of a message. An invalid MAC is an error, never `MacValid: false`. Source: KMS API
 * reference, "VerifyMac".
 */
export const verifyMac = onKey('VerifyMac', {
  key: 'KeyId',
  forms: 'any',
  usage: 'GENERATE_VERIFY_MAC',
  state: 'enabled',
  algorithm: 'MacAlgorithm',
  readOnly: true,
  audit: ['KeyId', 'MacAlgorithm', 'DryRun'],
  conditions: { 'kms:MacAlgorithm': 'MacAlgorithm' },
  async run({ Message: message, Mac: mac, MacAlgorithm, DryRun }, call, { value: key }, kms) {
    const { reply, use } = await useCurrentMaterial(key, { use: 'verifyMac', message, mac }, call, kms);
    if (!reply.valid) throw invalidMac();
    if (DryRun === true) return throwDryRunSucceeded();
    return { KeyId: use.keyArn, MacValid: true, MacAlgorithm, KeyOrigin: key.origin };
  },
});
