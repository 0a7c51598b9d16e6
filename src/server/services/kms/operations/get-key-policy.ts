import { onKey } from '../handler.ts';
import { requirePolicyName } from '../rules/key-policy.ts';
import { policyText } from '../rules/policy-text.ts';

/** Returns the key policy, with users and roles shown by ARN. Source: KMS API reference, "GetKeyPolicy". */
export const getKeyPolicy = onKey('GetKeyPolicy', {
  key: 'KeyId',
  forms: 'id-or-arn',
  state: 'any',
  readOnly: true,
  audit: ['KeyId', 'PolicyName'],
  async run(input, _call, { value: key }, { principals }) {
    requirePolicyName(input.PolicyName);
    return { Policy: policyText(await principals.toArns(key.policy)), PolicyName: 'default' };
  },
});
