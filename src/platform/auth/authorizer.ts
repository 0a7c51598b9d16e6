/**
 * Defines the interface that decides whether a call may perform an action on a resource. `ownerAuthorizer` is
 * the fixed rule for operator commands and for Lockholm's own calls. policy-authorizer.ts decides all other
 * calls.
 */
import type { Call, Target } from '@lockholm/base/aws/call';
import { accessDenied, deniedOrMissing, ServiceError } from '@lockholm/base/errors';

/** The service behind the operator's socket. Only callers of type Operator may use it. */
export const OPERATOR_SERVICE = 'operator';

export interface Authorizer {
  /**
   * Throws or rejects with AccessDeniedException unless the call is allowed to perform the target's action.
   */
  authorize(call: Call<never>, target: Target): void | Promise<void>;
}

/**
 * Checks a permission that the call can do without. A denial is recorded as the call's refusal only if the
 * permission is `required` for one of the call's items.
 */
export async function isAllowed(
  authorizer: Authorizer,
  call: Call<never>,
  target: Target,
  need?: 'required',
): Promise<boolean> {
  const { refusal } = call.record;
  try {
    await authorizer.authorize(call, target);
    return true;
  } catch (error) {
    if (!(error instanceof ServiceError && error.code === 'AccessDeniedException')) throw error;
    if (need === undefined) call.record.refusal = refusal;
    return false;
  }
}

/**
 * Restricts operators to the operator service, and all other callers to the resources of their own account.
 */
export const ownerAuthorizer: Authorizer = {
  authorize(call, { action, resource, account, unnamed }) {
    const { caller } = call;
    const forOperators = call.service === OPERATOR_SERVICE;
    const allowed =
      (caller.type === 'Operator') === forOperators && (forOperators || caller.account === account);
    if (allowed) return;
    // `unnamed` is set if the caller must not learn whether the resource exists.
    if (unnamed !== undefined) throw deniedOrMissing(caller.arn, action, unnamed);
    throw accessDenied(
      `User: ${caller.arn} is not authorized to perform: ${action} on resource: ${resource} ` +
        `because no resource-based policy allows the ${action} action`,
    );
  },
};
