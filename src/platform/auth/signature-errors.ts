/** The authentication errors that all signature versions share. */
import { ServiceError } from '@lockholm/base/errors';

const EXPIRED = 'The security token included in the request is expired';
const ENDED =
  'The server has ended all sessions, because it was restored from a backup, or because its operator revoked them. ' +
  'Get new credentials. With single sign-on, run: lockholm login';

/**
 * Returns the error for temporary credentials that are no longer valid. If the server has ended them early
 * (`isEarly`), it adds advice to AWS's message, because clients do not renew credentials before they expire.
 */
export const expired = (isEarly: boolean): ServiceError =>
  new ServiceError('ExpiredTokenException', isEarly ? `${EXPIRED}. ${ENDED}` : EXPIRED);

const INVALID_TOKEN = 'The security token included in the request is invalid.';

/** Thrown if a session token cannot be decoded. Only S3 has a separate error code for this. */
export class MalformedSessionToken extends ServiceError {
  constructor() {
    super('UnrecognizedClientException', INVALID_TOKEN);
  }
}

/**
 * Why a signature was rejected.
 * - `mismatch`: the signature is not the one that the server computed.
 * - `clock-skew`: the signing time is too far from the server's time.
 * - `scope`: the credential scope has the wrong Region, service, date or terminator.
 * - `unsigned-header`: the signature does not cover a header that it must cover.
 * - `ambiguous`: the request is signed both in a header and in its query.
 */
export type SignatureFault = 'mismatch' | 'clock-skew' | 'scope' | 'unsigned-header' | 'ambiguous';

/** Thrown for a rejected signature. Most services have one error code for all reasons, but S3 has several. */
export class InvalidSignature extends ServiceError {
  readonly reason: SignatureFault;
  constructor(reason: SignatureFault, message: string) {
    super('InvalidSignatureException', message);
    this.reason = reason;
  }
}

export const notSigned = (name: string): ServiceError =>
  new InvalidSignature('unsigned-header', `'${name}' must be a 'SignedHeader' in the AWS Authorization.`);
/** Returns the error for unknown, inactive or deleted credentials. It does not reveal which case applies. */
export const unrecognized = (): ServiceError =>
  new ServiceError('UnrecognizedClientException', INVALID_TOKEN);

const MISMATCH =
  'The request signature we calculated does not match the signature you provided. ' +
  'Check your AWS Secret Access Key and signing method. Consult the service documentation for details.';
export const mismatch = (): ServiceError => new InvalidSignature('mismatch', MISMATCH);

const SECRET_HEADER = /^(x-amz-(?:security-token|(?:copy-source-)?server-side-encryption-customer-key):).*/gm;
const SECRET_PARAMETER =
  /([\n&](?:x-amz-(?:security-token|(?:copy-source-)?server-side-encryption-customer-key)|WebIdentityToken)=)[^&\n]*/gi;

/** Redacts keys and tokens, because clients log errors. AWS does not redact them. */
const withoutSecrets = (text: string): string =>
  text.replace(SECRET_HEADER, '$1...').replace(SECRET_PARAMETER, '$1...');

/**
 * Thrown for a wrong signature. It includes the texts that the server signed, so that a client can compare
 * them with its own and see what a proxy has changed. As on AWS, S3 returns the texts as XML elements after
 * `summary`, and other services include them in the message. Only Signature Version 4 in a header or a URL
 * has a canonical request.
 */
export class SignatureMismatch extends InvalidSignature {
  readonly summary = MISMATCH;
  readonly stringToSign: string;
  readonly canonicalRequest: string | undefined;

  constructor(signed: { readonly stringToSign: string; readonly canonicalRequest?: string }) {
    const text = withoutSecrets(signed.stringToSign);
    const request = signed.canonicalRequest && withoutSecrets(signed.canonicalRequest);
    const details =
      `\n\nThe Canonical String for this request should have been\n'${request}'` +
      `\n\nThe String-to-Sign should have been\n'${text}'\n`;
    super('mismatch', request === undefined ? MISMATCH : MISMATCH + details);
    this.stringToSign = text;
    this.canonicalRequest = request;
  }
}
