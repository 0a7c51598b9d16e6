/**
 * The errors of the EBS direct APIs, and translations of KMS, EC2 and volume host errors into them. Most of
 * these errors carry a `Reason` besides their code.
 */

import { messageOf, ServiceError } from '@lockholm/base/errors';
import { VolumeError } from '@lockholm/keys/volume-host/errors';

class EbsError extends ServiceError {
  readonly reason: string;

  constructor(code: string, reason: string, message: string) {
    super(code, message);
    this.reason = reason;
  }
}

type Invalid =
  | 'CUSTOMER_KEY'
  | 'PAGE_TOKEN'
  | 'BLOCK_TOKEN'
  | 'SNAPSHOT_ID'
  | 'BLOCK'
  | 'TAG'
  | 'PARAMETER_VALUE'
  | 'VOLUME_SIZE';

export const invalid = (
  reason: `INVALID_${Invalid}` | 'UNRELATED_SNAPSHOTS',
  message: string,
): ServiceError => new EbsError('ValidationException', reason, message);

export const noSuchSnapshot = (id: string): ServiceError =>
  new EbsError('ResourceNotFoundException', 'SNAPSHOT_NOT_FOUND', `The snapshot '${id}' does not exist.`);

const quotaExceeded = (message: string): ServiceError =>
  new ServiceError('ServiceQuotaExceededException', message);

export function reasonOf(error: ServiceError): string | undefined {
  if (error instanceof EbsError) return error.reason;
  return error.code === 'AccessDeniedException' ? 'UNAUTHORIZED_ACCOUNT' : undefined;
}

/** Rethrows a KMS client error as the corresponding EBS error. */
export function keyFailure(error: unknown): never {
  if (!(error instanceof ServiceError) || error.fault === 'server' || error.code === 'ThrottlingException')
    throw error;
  throw error.code === 'AccessDeniedException'
    ? new EbsError(error.code, 'DEPENDENCY_ACCESS_DENIED', error.message)
    : invalid('INVALID_CUSTOMER_KEY', error.message);
}

/** Rethrows an error from the code that StartSnapshot shares with EC2 as the corresponding EBS error. */
export function creationFailure(error: unknown): never {
  if (!(error instanceof ServiceError) || error instanceof EbsError) throw error;
  if (['ResourceLimitExceeded', 'InsufficientVolumeCapacity'].includes(error.code))
    throw quotaExceeded(error.message);
  if (error.code === 'TagLimitExceeded') throw invalid('INVALID_TAG', error.message);
  if (error.code.startsWith('InvalidParameter')) throw invalid('INVALID_PARAMETER_VALUE', error.message);
  return keyFailure(error);
}

/**
 * Returns a function that rethrows the volume host's errors as EBS errors. The host can fail because another
 * call has completed or deleted the snapshot, or because the account's share of the disk (`over-share`) or
 * the whole disk is full.
 */
export const hostFailure =
  (id: string) =>
  (error: unknown): never => {
    const code = error instanceof VolumeError && error.code;
    if (code === 'not-found') throw noSuchSnapshot(id);
    if (code === 'state') throw invalid('INVALID_SNAPSHOT_ID', `The snapshot '${id}' is no longer pending.`);
    if (code === 'over-share') throw quotaExceeded(messageOf(error));
    if (code !== 'full') throw error;
    throw quotaExceeded("The server's disk is full. Delete snapshots, or ask the operator for space.");
  };
