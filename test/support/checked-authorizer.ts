/** Makes every test of permissions a test of the bounds that the custody report rests on. */
import assert from 'node:assert/strict';
import type { Call, Target } from '../../src/core/call.ts';
import type { Authorizer } from '../../src/platform/auth/authorizer.ts';
import { accountCallers } from '../../src/platform/auth/caller-sets.ts';
import { compileStored } from '../../src/platform/auth/permissions.ts';
import { bounds } from '../../src/platform/auth/policy/bounds.ts';
import type { CompiledPolicy } from '../../src/platform/auth/policy/compile.ts';
import type { KeyTarget } from '../../src/services/kms/handler.ts';
import { fixedKeyValues } from '../../src/services/kms/index.ts';

const policies = new Map<string, CompiledPolicy>();

function assertPossible({ caller, record }: Call<never>, target: Target): void {
  const key = (target as KeyTarget).subject?.key;
  const { policy, action, resource } = target;
  // Fixed rules record no statement, and services have no account.
  if (
    !key ||
    !policy ||
    record.allowedBy.length === 0 ||
    target.needsNoPermission ||
    caller.type === 'AWSService'
  )
    return;
  const callers = accountCallers(
    caller.account,
    (id) => caller.principalId.startsWith(id) || caller.session?.source === id,
  );
  const { allowed } = bounds(
    { callers, action, resource, resourceKeys: fixedKeyValues(key) },
    { resourceAccount: target.account, policyIsRequired: true },
    {
      resource: policies.getOrInsertComputed(policy, () => compileStored(policy, 'key')),
      grant: target.matchGrant && 'caller',
    },
  );
  assert.notEqual(allowed, 'never', `${action} was allowed to ${caller.arn}`);
}

/** Fails a call on a key that is allowed, although the bounds for its caller's account are `never`. */
export const checkedAuthorizer = (authorizer: Authorizer): Authorizer => ({
  authorize: (call, target) =>
    authorizer.authorize(call, target)?.then(() => assertPossible(call, target)) ??
    assertPossible(call, target),
});
