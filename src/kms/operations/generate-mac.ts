import { onKey } from '../operation.ts';
import { throwDryRunSucceeded, useCurrentMaterial } from './shared/key-use.ts';

/**
 * Computes the HMAC of a message. Each HMAC key supports one algorithm. Source: KMS API reference,
 * "GenerateMac".
 */
export const generateMac = onKey('GenerateMac', {
  key: 'KeyId',
  forms: 'any',
  usage: 'GENERATE_VERIFY_MAC',
  state: 'enabled',
  algorithm: 'MacAlgorithm',
  readOnly: true,
  audit: ['KeyId', 'MacAlgorithm', 'DryRun'],
  conditions: { 'kms:MacAlgorithm': 'MacAlgorithm' },
  async run({ Message: message, MacAlgorithm, DryRun }, call, { value: key }, kms) {
    if (DryRun === true) return throwDryRunSucceeded();
    const { reply, use } = await useCurrentMaterial(key, { use: 'generateMac', message }, call, kms);
    return { KeyId: use.keyArn, Mac: reply.mac, MacAlgorithm, KeyOrigin: key.origin };
  },
});
