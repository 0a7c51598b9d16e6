/**
 * Formats the errors of the AWS query protocol (IAM API reference, "Common Errors"). Its codes have no
 * `Exception` suffix, and each has its own HTTP status.
 */
import type { ServiceError } from '@lockholm/base/errors';
import type { HttpHead } from '@lockholm/base/net/http-head';
import type { Reply } from '../protocol.ts';
import { errorText, writeXml } from '../rest-xml/xml.ts';
import { XML_TYPE } from './encode.ts';

/** Maps internal error codes to this protocol's HTTP status and code. */
const common: ReadonlyMap<string, readonly [number, string]> = new Map([
  ['AccessDeniedException', [403, 'AccessDenied']],
  ['MissingAuthenticationTokenException', [403, 'MissingAuthenticationToken']],
  ['InvalidSignatureException', [403, 'SignatureDoesNotMatch']],
  ['IncompleteSignatureException', [400, 'IncompleteSignature']],
  ['UnrecognizedClientException', [403, 'InvalidClientTokenId']],
  ['AuthorizationQueryParametersError', [400, 'IncompleteSignature']],
  ['RequestEntityTooLargeException', [413, 'RequestEntityTooLarge']],
  ['ThrottlingException', [400, 'Throttling']],
  ['ValidationException', [400, 'ValidationError']],
  ['ServiceUnavailable', [503, 'ServiceUnavailable']],
  ['ExpiredTokenException', [403, 'ExpiredToken']],
  ['ExpiredIdentityToken', [400, 'ExpiredTokenException']],
  ['IDPRejectedClaim', [403, 'IDPRejectedClaim']],
  ['NoSuchEntity', [404, 'NoSuchEntity']],
  ['FeatureDisabled', [404, 'FeatureDisabled']],
  ['EntityAlreadyExists', [409, 'EntityAlreadyExists']],
  ['DeleteConflict', [409, 'DeleteConflict']],
  ['LimitExceeded', [409, 'LimitExceeded']],
]);

/**
 * Messages may quote client input. XML 1.0 cannot represent these characters, even as references (section
 * 2.2).
 */
const NOT_IN_XML = /[^\t\n\r\u{20}-\u{d7ff}\u{e000}-\u{fffd}\u{10000}-\u{10ffff}]/gu;

/**
 * Returns the status, code and message of an error. An unlisted code gets status 400 for a client fault and
 * 500 for a server fault.
 */
export function describeError(error: ServiceError) {
  const [status, code] = common.get(error.code) ?? [error.fault === 'client' ? 400 : 500, error.code];
  return { status, code, message: errorText(error.wireMessage ?? code).replace(NOT_IN_XML, '\ufffd') };
}

/** Returns the XML ErrorResponse. */
export function errorReply(error: ServiceError, namespaceOf: (head: HttpHead) => string | undefined): Reply {
  const { status, code, message } = describeError(error);
  const facts = { Type: error.fault === 'client' ? 'Sender' : 'Receiver', Code: code, Message: message };
  return {
    status,
    errorCode: code,
    contentType: XML_TYPE,
    body: ({ head, requestId }) =>
      writeXml('ErrorResponse', { Error: facts, RequestId: requestId }, namespaceOf(head)),
  };
}
