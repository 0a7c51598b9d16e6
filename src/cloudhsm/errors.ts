/**
 * The errors that CloudHSM v2 operations throw. Errors common to all services are in `platform/api/`.
 */
import { ServiceError } from '@lockholm/base/errors';

const error = (code: string) => (message: string) => new ServiceError(code, message);

export const invalidRequest = error('CloudHsmInvalidRequestException');
export const resourceNotFound = error('CloudHsmResourceNotFoundException');
export const limitExceeded = error('CloudHsmResourceLimitExceededException');
export const tagError = error('CloudHsmTagException');

/** Returns the CloudHsmInvalidRequestException for an AWS feature that Lockholm does not implement. */
export const notSupported = (what: string): ServiceError => invalidRequest(`${what} is not supported.`);
