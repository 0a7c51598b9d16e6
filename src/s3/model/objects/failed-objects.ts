/**
 * Records the objects for which a batch has failed in the call's audit event
 * (docs/internals/formats/audit-log.md#calls-that-fail-in-part).
 */

import { isDenialCode } from '@lockholm/base/aws/event-result';
import { withoutUndefined } from '@lockholm/base/text/json';
import type { S3Call } from '../../dependencies.ts';

export interface FailedObject {
  readonly key: string;
  readonly versionId?: string | undefined;
  readonly uploadId?: string | undefined;
  readonly errorCode: string;
}

/**
 * Records the failures among the call's `total` objects. It MUST be called before the commit, which writes
 * the event. The event names as many of them as fit into `maxBytes`, and counts all.
 */
export function recordFailedObjects(
  { record }: Pick<S3Call, 'record'>,
  failures: readonly FailedObject[],
  total: number,
  maxBytes = Number.POSITIVE_INFINITY,
): void {
  if (failures.length === 0) return;
  const denied = failures.filter(({ errorCode }) => isDenialCode(errorCode));
  const failedObjects = [];
  let bytes = 0;
  for (const { key, versionId, uploadId, errorCode } of failures) {
    const named = withoutUndefined({ key, versionId, uploadId, errorCode });
    bytes += Buffer.byteLength(JSON.stringify(named));
    if (bytes > maxBytes && failedObjects.length > 0) break;
    failedObjects.push(named);
  }
  record.additionalEventData = {
    ...record.additionalEventData,
    failed: { count: failures.length, of: total },
    failedObjects,
    ...(denied[0] && { refused: { count: denied.length, firstKey: denied[0].key } }),
  };
}
