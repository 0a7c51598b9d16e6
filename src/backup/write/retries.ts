/** Retries a backup's reads from the object bucket or the volume host while those are unavailable. */

import { retry } from '@lockholm/base/scheduling/retry';
import { VolumeError } from '@lockholm/keys/volume-host/errors';
import { BucketError } from '@lockholm/platform/bucket/errors';
import type { Repository } from '../repository/repository.ts';

const RETRY_MS = 5000;

export type WithRetries = <T>(work: () => Promise<T>) => Promise<T>;

/**
 * Returns a function that retries work until the bucket or the volume host is back. Failing instead would
 * count as an outage of the repository, and new KMS keys would be refused. An on-demand backup (`isOnDemand`)
 * does not retry.
 */
export const createRetrier =
  (repository: Repository, isOnDemand: boolean): WithRetries =>
  (work) =>
    retry(work, {
      isTransient: (error) => !isOnDemand && (error instanceof BucketError || error instanceof VolumeError),
      pauseMs: RETRY_MS,
      isBackground: true,
      // Stop retrying once the repository has been closed or has failed. Any call to it then rejects.
      beforeRetry: () => repository.list('end'),
    });
