/** Waits for the places that a backup reads content from. */

import { retry } from '../../../base/scheduling/retry.ts';
import { VolumeError } from '../../../keys/volume-host/errors.ts';
import { BucketError } from '../../platform/bucket/errors.ts';
import type { Repository } from '../repository/repository.ts';

const RETRY_MS = 5000;

export type Patiently = <T>(work: () => Promise<T>) => Promise<T>;

/**
 * Returns a function that repeats work until the bucket or the volume host is back. A failure would count as an outage of
 * the repository, and so refuse new KMS keys. A lone snapshot fails instead.
 */
export const patienceOf =
  (repository: Repository, isLone: boolean): Patiently =>
  (work) =>
    retry(work, {
      isTransient: (error) => !isLone && (error instanceof BucketError || error instanceof VolumeError),
      pauseMs: RETRY_MS,
      isBackground: true,
      // This rejects once the session has ended.
      beforeRetry: () => repository.list('end'),
    });
