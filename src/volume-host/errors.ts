import { CodedError } from '../core/errors.ts';

/**
 * Why a request to the volume host failed.
 * - `not-found`: there is no such image.
 * - `exists`: the id is in use with other parameters.
 * - `state`: the image is frozen, is not frozen or is attached, or the attachment has ended.
 * - `refused`: a size, index or key does not fit the image.
 * - `full`: the disk is full. Nothing is damaged.
 * - `internal`: a file is damaged, or the host cannot listen. The message is for the operator.
 * - `unavailable`: there was no reply, so the request may or may not have been carried out.
 */
export const volumeErrorCodes = [
  'not-found',
  'exists',
  'state',
  'refused',
  'full',
  'internal',
  'unavailable',
] as const;
export type VolumeErrorCode = (typeof volumeErrorCodes)[number];

export class VolumeError extends CodedError<VolumeErrorCode> {
  override readonly name = 'VolumeError';
}
