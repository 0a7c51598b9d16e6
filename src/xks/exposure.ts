/**
 * Builds the authorization targets for KMS keys behind an XKS (external key store) proxy. A caller may expose
 * a key through a proxy only if it may change the key policy, and so could share the key anyway.
 */

import type { Target } from '@lockholm/base/aws/call';
import { arnOf, conditionValues, type KeyRecord, type Kms, type KmsDeclaration } from '@lockholm/kms';
import type { ServiceCall } from '@lockholm/platform/service/operation';

/**
 * Returns the target for an action on a key of the caller's account. The key policy must allow the action,
 * even for the root user.
 */
export const keyTarget = (
  key: KeyRecord,
  action: string,
  members: KmsDeclaration['conditions'],
  call: ServiceCall,
  kms: Kms,
) =>
  ({
    action,
    resource: arnOf(key),
    account: key.account,
    policy: key.policy,
    policyIsRequired: true,
    conditions: conditionValues(members, {}, { key }, call, kms),
  }) satisfies Target;

const members = { 'kms:BypassPolicyLockoutSafetyCheck': 'BypassPolicyLockoutSafetyCheck' };

/**
 * Returns the permission that is needed to add a key to a proxy, or to create a credential for a proxy that
 * has the key.
 */
export const exposureTarget = (key: KeyRecord, call: ServiceCall, kms: Kms): Target =>
  keyTarget(key, 'kms:PutKeyPolicy', members, call, kms);
