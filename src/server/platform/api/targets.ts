/** Authorises the targets of a call: before it runs, and again before it commits. */

import type { Target } from '../../../base/aws/call.ts';
import type { Authorizer } from '../auth/authorizer.ts';
import type { PipelineCall } from './call.ts';

/**
 * Throws or rejects with AccessDeniedException at the first target that is not allowed. Most decisions are
 * made from memory, and then there is no promise to wait for.
 */
export function authorise(authorizer: Authorizer, call: PipelineCall, from = 0): Promise<void> | undefined {
  const { targets } = call;
  if (targets.length === 0) throw new TypeError(`${call.operation} names nothing to authorise`);
  for (const [i, target] of targets.entries()) {
    if (i < from) continue;
    const deciding = authorizer.authorize(call, target);
    if (deciding !== undefined) return deciding.then(() => authorise(authorizer, call, i + 1));
  }
  return undefined;
}

/**
 * Decides on the same targets with today's policies, because a session is revoked by a Deny, and a body or a
 * copy can take long. The targets are not resolved again: an alias may have moved since, and the decision
 * must be about what the call commits. Rejects with AccessDeniedException.
 */
export async function authoriseAgain(authorizer: Authorizer, call: PipelineCall): Promise<void> {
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
 * Records the other accounts that own the call's targets. Each gets a copy of the event
 * (server/platform/audit/event.ts).
 */
export function recordOwners({ account, targets, record: { owners } }: PipelineCall): void {
  for (const { account: owner } of targets)
    if (owner !== account && !owners.includes(owner)) owners.push(owner);
}
