/** The typed errors of outgoing HTTP connections. */
import { CodedError, messageOf } from '../errors.ts';

/**
 * Why an outgoing connection failed. The codes have the form of Node's own, so the AWS SDK's callers treat
 * them as network errors.
 *
 * - `EUNTRUSTED`: no trusted CA has signed the server's certificate.
 * - `ECERTIFICATE`: the certificate has expired, is not valid yet, or is invalid in another way.
 * - `EPROXY`: the proxy's URL is invalid, or the proxy is unreachable or has refused the connection.
 * - `ETIMEDOUT`: the response was not complete in time, or the caller has aborted the request.
 * - `ETOOLARGE`: the response exceeds the caller's limit.
 * - `EUNLISTED`: the route does not allow the host, so no connection was opened.
 * - `EUNREACHABLE`: any other failure, including a certificate for another host name.
 */
export type ConnectionErrorCode =
  'EUNTRUSTED' | 'ECERTIFICATE' | 'EPROXY' | 'ETIMEDOUT' | 'ETOOLARGE' | 'EUNLISTED' | 'EUNREACHABLE';

/** A request got no usable response. The message is a clause, and never contains proxy credentials. */
export class ConnectionError extends CodedError<ConnectionErrorCode> {}

/** OpenSSL's codes for a chain that leads to no trusted CA (Node's `tls`, "X509 certificate error codes"). */
const UNTRUSTED = [
  'CERT_SIGNATURE_FAILURE',
  'CERT_UNTRUSTED',
  'DEPTH_ZERO_SELF_SIGNED_CERT',
  'SELF_SIGNED_CERT_IN_CHAIN',
  'UNABLE_TO_GET_ISSUER_CERT',
  'UNABLE_TO_GET_ISSUER_CERT_LOCALLY',
  'UNABLE_TO_VERIFY_LEAF_SIGNATURE',
];

/** Whether a request failed because no trusted CA has signed the server's certificate. */
export const isUntrusted = (error: unknown): boolean => asConnectionError(error).code === 'EUNTRUSTED';

/** Classifies the error of a socket or request, which becomes the cause. */
export function asConnectionError(error: unknown): ConnectionError {
  if (error instanceof ConnectionError) return error;
  const code = String(Object(error).code);
  // After a semicolon, Node recommends flags of its own, which our users cannot give. If every address of a
  // host fails, the message is empty.
  const message = messageOf(error).split(';')[0]?.trim() || code;
  if (UNTRUSTED.includes(code)) return new ConnectionError('EUNTRUSTED', message, error);
  if (code.startsWith('CERT_')) return new ConnectionError('ECERTIFICATE', message, error);
  if (code === 'EPROTO')
    return new ConnectionError(
      'EUNREACHABLE',
      'the TLS handshake failed; check that this port serves HTTPS',
      error,
    );
  return new ConnectionError(code === 'ETIMEDOUT' ? 'ETIMEDOUT' : 'EUNREACHABLE', message, error);
}
