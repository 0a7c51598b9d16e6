/** The errors that EC2 operations throw (EC2 API reference, "Error codes"). */
import { messageOf, ServiceError } from '@lockholm/base/errors';
import { VolumeError } from '@lockholm/keys/volume-host/errors';

export const invalidValue = (message: string) => new ServiceError('InvalidParameterValue', message);
export const invalidCombination = (message: string) =>
  new ServiceError('InvalidParameterCombination', message);
export const incorrectState = (message: string) => new ServiceError('IncorrectState', message);
export const missingParameter = (name: string) =>
  new ServiceError('MissingParameter', `The request must contain the parameter ${name}`);
export const unsupported = (what: string) =>
  new ServiceError('UnsupportedOperation', `${what} is not supported.`);

/** Rethrows an error. A volume host error that a client can act on is translated to EC2's code for it. */
export function rethrowForClient(error: unknown): never {
  const code = error instanceof VolumeError ? error.code : undefined;
  // The account has used up its share of the disk.
  if (code === 'over-share') throw new ServiceError('ResourceLimitExceeded', messageOf(error));
  if (code === 'full')
    throw new ServiceError('InsufficientVolumeCapacity', "The server's disk is full.", 'server', error);
  if (code === 'not-found')
    throw incorrectState(
      'The server lacks the data of this volume or snapshot. Its operator can run: lockholm status',
    );
  if (code === 'unavailable')
    throw new ServiceError(
      'Unavailable',
      'Volumes are not available now. Retry the request.',
      'server',
      error,
    );
  throw error;
}
