/** Converts errors to S3's XML error responses, with S3's status codes and error codes. */
import type { ServiceError } from '@lockholm/base/errors';
import type { HttpHead } from '@lockholm/base/net/http-head';
import {
  InvalidSignature,
  MalformedSessionToken,
  type SignatureFault,
  SignatureMismatch,
} from '../../auth/signature-errors.ts';
import type { AnsweredRequest, Reply } from '../protocol.ts';
import { type ErrorFacts, RestXmlError } from './error.ts';
import { errorText, writeXml, XML_TYPE } from './xml.ts';

/** On AWS the second header identifies the host. Clients only log it, so it repeats the request id. */
export const requestIdHeaders: readonly string[] = ['x-amz-request-id', 'x-amz-id-2'];

/** Maps protocol-independent errors to S3's status and code (S3 API reference, "Error responses"). */
const common: ReadonlyMap<string, readonly [number, string]> = new Map([
  ['AccessDeniedException', [403, 'AccessDenied']],
  ['MissingAuthenticationTokenException', [403, 'AccessDenied']],
  ['IncompleteSignatureException', [400, 'AuthorizationHeaderMalformed']],
  ['UnrecognizedClientException', [403, 'InvalidAccessKeyId']],
  ['ExpiredTokenException', [400, 'ExpiredToken']],
  ['AuthorizationQueryParametersError', [400, 'AuthorizationQueryParametersError']],
  ['RequestEntityTooLargeException', [400, 'EntityTooLarge']],
  ['XAmzContentSHA256Mismatch', [400, 'XAmzContentSHA256Mismatch']],
  ['ThrottlingException', [503, 'SlowDown']],
  ['ValidationException', [400, 'InvalidArgument']],
  ['ServiceUnavailable', [503, 'ServiceUnavailable']],
]);
const signatureErrors: Readonly<Record<SignatureFault, readonly [number, string]>> = {
  mismatch: [403, 'SignatureDoesNotMatch'],
  // SDKs adjust their clock offset when they receive this code.
  'clock-skew': [403, 'RequestTimeTooSkewed'],
  scope: [400, 'AuthorizationHeaderMalformed'],
  'unsigned-header': [403, 'AccessDenied'],
  ambiguous: [403, 'SignatureDoesNotMatch'],
};

function statusAndCode(error: ServiceError): readonly [number, string] {
  if (error instanceof RestXmlError) return [error.status, error.code];
  if (error instanceof MalformedSessionToken) return [400, 'InvalidToken'];
  if (error instanceof InvalidSignature) return signatureErrors[error.reason];
  return common.get(error.code) ?? (error.fault === 'server' ? [500, 'InternalError'] : [400, error.code]);
}

function factsOf(error: ServiceError): ErrorFacts {
  if (error instanceof SignatureMismatch) {
    const { summary: Message, stringToSign: StringToSign, canonicalRequest: CanonicalRequest } = error;
    return { elements: { Message, StringToSign, ...(CanonicalRequest && { CanonicalRequest }) } };
  }
  return error instanceof RestXmlError ? error.facts : {};
}

/**
 * Returns the `<Error>` response, inside `<ErrorResponse>` if `isWrapped`, as clients of S3 Control expect.
 * An unmapped server fault becomes InternalError.
 */
export function errorReply(error: ServiceError, isWrapped: (head: HttpHead) => boolean = () => false): Reply {
  const [status, code] = statusAndCode(error);
  const facts = factsOf(error);
  const texts = Object.entries({ Message: error.wireMessage ?? code, ...facts.elements });
  return {
    status,
    errorCode: code,
    contentType: XML_TYPE,
    requestIdHeaders,
    headers: facts.headers ?? [],
    body({ head, requestId: RequestId }: AnsweredRequest) {
      const members = {
        Code: code,
        ...Object.fromEntries(texts.map(([name, text]) => [name, errorText(text)])),
      };
      return isWrapped(head)
        ? writeXml('ErrorResponse', { Error: members, RequestId })
        : writeXml('Error', { ...members, Resource: head.path, RequestId, HostId: RequestId });
    },
  };
}
