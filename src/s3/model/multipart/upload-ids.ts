/** The ids of multipart uploads: the start time followed by random bytes, as 32 hexadecimal digits. */

import { randomBytes } from '@lockholm/base/crypto/random';

const TIME_DIGITS = 12;
const RANDOM_SIZE = 10;

/**
 * Returns a new id. It starts with the time, because S3 lists the uploads of a key in the order in which they
 * began.
 */
export const newUploadId = (time: number): string =>
  time.toString(16).padStart(TIME_DIGITS, '0') + randomBytes(RANDOM_SIZE).toString('hex');

/** Returns when the upload began, in milliseconds since the epoch. */
export const timeOfUploadId = (id: string): number => Number.parseInt(id.slice(0, TIME_DIGITS), 16);
