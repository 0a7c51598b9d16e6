/**
 * Maps server-side storage failures to the errors that S3 clients receive. SDKs retry after 500, 502, 503 and
 * 504, so a failure that persists until the operator or the client acts gets another status code. The cause
 * is logged.
 */

import type { ServiceError } from '@lockholm/base/errors';
import { isDiskFull } from '@lockholm/base/outage';
import { QuotaError } from '@lockholm/platform/api/limits';
import { RestXmlError } from '@lockholm/platform/api/rest-xml/error';
import { BucketError } from '@lockholm/platform/bucket/errors';
import { AlteredObject, MissingObject } from '../envelope/object-errors.ts';

const AFTER_DAMAGE =
  'If the backup has a good copy, the server repairs it, so try again in a minute. Otherwise put the object again.';

/**
 * Maps damaged or missing content to status 422, a failing external bucket to 503, a full disk to 507 and an
 * account's limit to 403.
 */
export function clientErrorOf(error: ServiceError): ServiceError {
  const { cause } = error;
  if (cause instanceof AlteredObject)
    return new RestXmlError(
      422,
      'ObjectAltered',
      `The stored object was altered or damaged outside of S3, so it cannot be returned. ${AFTER_DAMAGE}`,
    );
  if (cause instanceof MissingObject)
    return new RestXmlError(
      422,
      'ObjectContentMissing',
      `The object is listed, but its content is not in the server’s storage. ${AFTER_DAMAGE}`,
    );
  if (cause instanceof BucketError)
    return new RestXmlError(
      503,
      'ServiceUnavailable',
      'The storage of the server is not available now. Retry the request.',
    );
  if (isDiskFull(error))
    return new RestXmlError(
      507,
      'InsufficientStorage',
      'The disk of the server is full. Delete objects or ask the operator to free disk space, then retry.',
    );
  if (cause instanceof QuotaError) return new RestXmlError(403, error.code, error.message);
  return error;
}
