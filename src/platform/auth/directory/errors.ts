/**
 * IAM errors. Messages use AWS's wording where clients match on it (IAM API reference; responses that others
 * have published).
 */
import { ServiceError } from '@lockholm/base/errors';
import { PolicyError } from '@lockholm/policy/document';

/** The request refers to something that does not exist (HTTP 404). */
export const noSuchEntity = (message: string): ServiceError => new ServiceError('NoSuchEntity', message);
/** The name or id is already taken (HTTP 409). */
export const alreadyExists = (message: string): ServiceError =>
  new ServiceError('EntityAlreadyExists', message);
/** The entity cannot be deleted while something depends on it (HTTP 409). */
export const deleteConflict = (message: string): ServiceError => new ServiceError('DeleteConflict', message);
/** The request would exceed an IAM quota (HTTP 409). */
export const limitExceeded = (message: string): ServiceError => new ServiceError('LimitExceeded', message);
/** A value satisfies the service model, but IAM does not accept it (HTTP 400). */
export const invalidInput = (message: string): ServiceError => new ServiceError('InvalidInput', message);
/** A policy document is invalid (HTTP 400). The web console shows the message of `cause`, if given. */
export const malformedPolicy = (message: string, cause?: PolicyError): ServiceError =>
  new ServiceError('MalformedPolicyDocument', message, 'client', cause);

/** Runs a policy parser, and converts its PolicyError to MalformedPolicyDocument. */
export function checkingPolicy<T>(parse: () => T): T {
  try {
    return parse();
  } catch (error) {
    throw error instanceof PolicyError ? malformedPolicy(error.answer, error) : error;
  }
}
