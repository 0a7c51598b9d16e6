import { ServiceError } from '@lockholm/base/errors';
import { onKey } from '../operation.ts';
import { RAM_POLICY, requirePolicyName } from '../requests/key-policy.ts';
import { policyText } from '../requests/policy-text.ts';

/** Returns the key policy, with users and roles shown by ARN. Source: KMS API reference, "GetKeyPolicy". */
export const getKeyPolicy = onKey('GetKeyPolicy', {
  key: 'KeyId',
  forms: 'id-or-arn',
  state: 'any',
  readOnly: true,
  conditions: { 'kms:PolicyName': 'PolicyName' },
  audit: ['KeyId', 'PolicyName'],
  async run(input, _call, { value: key }, { principals }) {
    if (input.PolicyName === RAM_POLICY)
      throw new ServiceError('NotFoundException', 'The key has no AWS_RAM policy.');
    requirePolicyName(input.PolicyName);
    return { Policy: policyText(await principals.toArns(key.policy)), PolicyName: 'default' };
  },
});
