/**
 * Authorizes the targets of a call, which are the pairs of action and resource that it needs permission for.
 * The request pipeline does this before the call runs, and again before it commits.
 */

import type { Target } from '@lockholm/base/aws/call';
import type { Authorizer } from '../auth/authorizer.ts';
import type { PipelineCall } from './call.ts';

/**
 * Authorizes each target in turn. Throws or rejects with AccessDeniedException at the first one that is not
 * allowed. Most decisions need only cached data, and then no promise is returned.
 */
export function authorize(authorizer: Authorizer, call: PipelineCall, from = 0): Promise<void> | undefined {
  const { targets } = call;
  if (targets.length === 0) throw new TypeError(`${call.operation} names nothing to authorize`);
  for (const [i, target] of targets.entries()) {
    if (i < from) continue;
    const deciding = authorizer.authorize(call, target);
    if (deciding !== undefined) return deciding.then(() => authorize(authorizer, call, i + 1));
  }
  return undefined;
}

/**
 * Authorizes the same targets again with the current policies. An upload or a copy can take long, and a
 * session may have been revoked by a Deny meanwhile. The targets are not resolved again: an alias may have
 * moved, and the decision must be about what the call commits. Rejects with AccessDeniedException.
 */
export async function authorizeAgain(authorizer: Authorizer, call: PipelineCall): Promise<void> {
  call.renewBudget();
  for (const target of call.targets) {
    const current = target.currentPolicy ? withPolicy(target, await target.currentPolicy()) : target;
    const deciding = authorizer.authorize(call, current);
    if (deciding !== undefined) await deciding;
  }
}

function withPolicy(target: Target, policy: string | undefined): Target {
  return policy === target.policy ? target : { ...target, policy };
}

/**
 * Records the other accounts that own the call's targets. Each of them gets a copy of the audit event
 * (platform/audit/event.ts).
 */
export function recordOwners({ account, targets, record: { owners } }: PipelineCall): void {
  for (const { account: owner } of targets)
    if (owner !== account && !owners.includes(owner)) owners.push(owner);
}
