/** STS errors, with AWS's wording (STS API reference; responses that others have published). */
import { ServiceError } from '@lockholm/base/errors';

/** The error for an invalid or unsupported parameter. */
export const invalid = (message: string): ServiceError => new ServiceError('ValidationError', message);
/** The error for invalid session tags. */
export const invalidParameter = (message: string): ServiceError =>
  new ServiceError('InvalidParameterValue', message);
/** The error for a DecodeAuthorizationMessage input that identifies no known refusal. */
export const invalidAuthorizationMessage = (message: string): ServiceError =>
  new ServiceError('InvalidAuthorizationMessageException', message);
/** The error for session policies and tags that exceed their size limits. */
export const packedPolicyTooLarge = (message: string): ServiceError =>
  new ServiceError('PackedPolicyTooLarge', message);
/** The error for a web identity token that is malformed, untrusted or fails verification. */
export const invalidToken = (message: string): ServiceError =>
  new ServiceError('InvalidIdentityToken', message);
/** The error for a failed request to an identity provider. Clients retry it. */
export const issuerFailed = (message: string): ServiceError =>
  new ServiceError('IDPCommunicationError', message);
/**
 * Throws if the request has MFA parameters. MFA is not supported, and ignoring a code would imply that it was
 * valid.
 */
export function refuseMfa({ SerialNumber, TokenCode }: MfaCode): void {
  if (SerialNumber !== undefined && TokenCode !== undefined)
    throw cannotCall(
      'MultiFactorAuthentication failed, unable to validate MFA code.  Please verify your MFA serial number is valid and associated with this user.',
    );
  if (SerialNumber !== undefined || TokenCode !== undefined)
    throw cannotCall(
      'MultiFactorAuthentication failed, must provide both MFA serial number and one time pass code.',
    );
}

interface MfaCode {
  readonly SerialNumber?: string | undefined;
  readonly TokenCode?: string | undefined;
}

/** The error for a call that STS refuses regardless of policies. */
export const cannotCall = (message: string): ServiceError =>
  new ServiceError('AccessDeniedException', message);
