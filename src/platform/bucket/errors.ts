import { CodedError } from '@lockholm/base/errors';

/**
 * A failed request to an external S3 store. The codes are:
 * - `unavailable`: the store gave no usable response, in spite of retries. A write may still have taken
 *   effect.
 * - `refused`: the settings are wrong, or the store rejects the request. The message says what to check.
 * - `missing`: the store has answered `NoSuchKey`.
 * - `damaged`: the object is longer or shorter than the caller expects, or it changed during a read.
 */
export class BucketError extends CodedError<'unavailable' | 'refused' | 'missing' | 'damaged'> {
  override readonly name = 'BucketError';
}
