/**
 * Supports internal calls: those that one service makes to another on behalf of its caller, such as S3's
 * calls to KMS.
 */

import { newUuid } from '@lockholm/base/crypto/random-uuid';
import type { Authorizer } from '../auth/authorizer.ts';
import { PipelineCall } from './call.ts';
import { toServiceError } from './errors.ts';
import type { InternalRequest } from './pipeline-parts.ts';

/**
 * Returns the attributes of an internal call that policies and the audit log see. `time` is in milliseconds
 * since the epoch.
 */
export function internalFacts({ input: _, ...request }: InternalRequest, time: number) {
  // CloudTrail shows the calling service instead of an address and a user agent.
  const from = request.caller.invokedBy ?? request.bound.service.eventSource;
  return { sourceIp: from, userAgent: from, ...request, requestId: newUuid(time), time, isInternal: true };
}

/**
 * Resolves and authorizes an internal call, but does not run it or write an audit event. Returns the ARN of
 * its first target (the resource that it would act on), or undefined if the call would be refused, for
 * whatever reason. Rejects with ServiceError if the server has a fault, or after a write conflict.
 */
export async function findResource(
  request: InternalRequest,
  time: number,
  authorizer: Authorizer,
): Promise<string | undefined> {
  const { bound, input, tlsVersion } = request;
  const commit = () => Promise.reject(new TypeError('a call that does not run cannot commit'));
  const facts = { ...internalFacts(request, time), tlsVersion, isSimulated: true };
  const call = new PipelineCall(facts, { commit, commitStep: commit });
  try {
    bound.validate(input);
    const { targets } = await bound.operation.resolve(input, call);
    for (const target of targets) await authorizer.authorize(call, target);
    return targets[0]?.resource;
  } catch (thrown) {
    const error = toServiceError(thrown, bound.faults);
    if (error.fault === 'server' || error.code === 'ThrottlingException') throw error;
    return undefined;
  }
}
