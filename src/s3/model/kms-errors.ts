/** Translates KMS errors into the errors that S3 returns for them. */
import { ServiceError } from '@lockholm/base/errors';
import { RestXmlError } from '@lockholm/platform/api/rest-xml/error';
import type { InvokeKms } from '@lockholm/platform/service/data-keys';
import { accessDenied, invalidArgument } from '../errors.ts';

/** These errors are not specific to KMS, and pass through unchanged. */
const passed = ['ThrottlingException'];

/**
 * Wraps `invoke` so that denials become AccessDenied, server faults ServiceUnavailable, and other errors
 * `KMS.<code>`. Anonymous callers are refused.
 */
export const translateKmsErrors =
  (invoke: InvokeKms): InvokeKms =>
  async (...request) => {
    const [, { caller }] = request;
    if (caller.type === 'Anonymous') throw needsSignature();
    try {
      return await invoke(...request);
    } catch (error) {
      return throwTranslated(error);
    }
  };

/** Throws the S3 error that corresponds to a KMS error. */
export function throwTranslated(error: unknown): never {
  throw error instanceof ServiceError ? translated(error) : error;
}

/** Anonymous callers can never use KMS, regardless of the key policy. */
const needsSignature = () =>
  invalidArgument(
    'Requests specifying Server Side Encryption with AWS KMS managed keys require AWS Signature Version 4.',
    'Authorization',
    'null',
  );

function translated(error: ServiceError): ServiceError {
  const message = error.wireMessage ?? error.code;
  if (error.code === 'AccessDeniedException') return accessDenied(message);
  if (passed.includes(error.code)) return error;
  if (error.fault === 'server') return new RestXmlError(503, 'ServiceUnavailable', message);
  return new RestXmlError(400, `KMS.${error.code}`, message);
}
