import { putKey } from '../change.ts';
import { onKey } from '../handler.ts';
import { arnOf } from '../key.ts';
import { newKeyPolicy, requirePolicyName } from '../rules/key-policy.ts';

/** KMS API reference, "PutKeyPolicy". */
export const putKeyPolicy = onKey('PutKeyPolicy', {
  key: 'KeyId',
  forms: 'id-or-arn',
  state: 'any',
  readOnly: false,
  conditions: { 'kms:BypassPolicyLockoutSafetyCheck': 'BypassPolicyLockoutSafetyCheck' },
  audit: ['KeyId', 'PolicyName', 'Policy', 'BypassPolicyLockoutSafetyCheck'],
  async run(input, call, key, kms) {
    requirePolicyName(input.PolicyName);
    const policy = await newKeyPolicy(input, { arn: arnOf(key.value), key: key.value }, call, kms);
    // A restore needs the unique ids, because a name may belong to another user or role in the backup.
    if (policy !== input.Policy) call.record.additionalEventData = { storedPolicy: policy };
    await call.commit(putKey(key, { policy }));
  },
});
