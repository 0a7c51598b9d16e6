/**
 * The shared implementation of TagResources and UntagResources. Each resource is changed by a separate call
 * to its service, and can fail independently.
 */

import type { FailureInfo } from '@lockholm/base/aws/shapes/resourcegroupstaggingapi';
import { ServiceError } from '@lockholm/base/errors';
import type { ServiceCall } from '@lockholm/platform/service/operation';
import { invalidParameter } from './errors.ts';
import type { NamedResource, Tagging } from './tagging.ts';

export interface Changed {
  readonly FailedResourcesMap: Readonly<Record<string, FailureInfo>>;
}

/**
 * Applies `change` to each distinct ARN. Returns the resources that failed, each with the error of its
 * service.
 */
export async function changeEach(
  arns: readonly string[],
  call: ServiceCall,
  { sources }: Tagging,
  change: (resource: NamedResource) => Promise<void>,
): Promise<Changed> {
  const failures: [string, FailureInfo][] = [];
  for (const arn of new Set(arns)) {
    try {
      const resource = sources.map((source) => source.named(arn, call)).find((each) => each !== undefined);
      if (resource === undefined) throw invalidParameter('The resource is not one that can be tagged here.');
      await change(resource);
      call.record.resources.push(arn);
    } catch (error) {
      failures.push([arn, failure(error)]);
    }
  }
  // CloudTrail records this member of the response too.
  const recorded = failures.map(([arn, { StatusCode, ErrorCode, ErrorMessage }]) => [
    arn,
    { statusCode: StatusCode, errorCode: ErrorCode, errorMessage: ErrorMessage },
  ]);
  call.record.responseElements = { failedResourcesMap: Object.fromEntries(recorded) };
  return { FailedResourcesMap: Object.fromEntries(failures) };
}

function failure(error: unknown): FailureInfo {
  if (!(error instanceof ServiceError)) throw error;
  const { code, fault, message } = error;
  return { StatusCode: fault === 'client' ? 400 : 500, ErrorCode: code, ErrorMessage: message };
}
