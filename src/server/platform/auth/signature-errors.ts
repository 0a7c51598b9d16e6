/** The errors of authentication that all signature versions share. */
import { ServiceError } from '../../../base/errors.ts';

/** Returns the error for expired temporary credentials. */
export const expired = (): ServiceError =>
  new ServiceError('ExpiredTokenException', 'The security token included in the request is expired');

const INVALID_TOKEN = 'The security token included in the request is invalid.';

/** Thrown if a session token cannot be decoded. Only S3 has a separate error code for this. */
export class MalformedSessionToken extends ServiceError {
  constructor() {
    super('UnrecognizedClientException', INVALID_TOKEN);
  }
}

export const invalidSignature = (message: string): ServiceError =>
  new ServiceError('InvalidSignatureException', message);
export const notSigned = (name: string): ServiceError =>
  invalidSignature(`'${name}' must be a 'SignedHeader' in the AWS Authorization.`);
/** Returns the error for unknown, inactive or deleted credentials. It does not reveal which case applies. */
export const unrecognized = (): ServiceError =>
  new ServiceError('UnrecognizedClientException', INVALID_TOKEN);

const MISMATCH =
  'The request signature we calculated does not match the signature you provided. ' +
  'Check your AWS Secret Access Key and signing method. Consult the service documentation for details.';
export const mismatch = (): ServiceError => invalidSignature(MISMATCH);

/**
 * Thrown for a wrong signature. S3 returns `stringToSign`, so that the client can compare it with its own.
 */
export class SignatureMismatch extends ServiceError {
  readonly stringToSign: string;

  constructor(stringToSign: string) {
    super('InvalidSignatureException', MISMATCH);
    this.stringToSign = stringToSign;
  }
}
