import { CodedError } from '../core/errors.ts';
import type { LinkErrors } from '../wire/link.ts';

/**
 * Why a request to the volume host failed.
 * - `not-found`: there is no such image.
 * - `exists`: the id is in use with other parameters.
 * - `state`: the image is frozen, is not frozen or is attached, or the attachment has ended.
 * - `refused`: a size, index or key does not fit the image.
 * - `full`: the disk is full, or the account has reached its share of it. Nothing is damaged.
 * - `internal`: a file is damaged, or the host cannot listen. The message is for the operator.
 * - `unavailable`: there was no reply, so the request may or may not have been carried out.
 */
export type VolumeErrorCode =
  | 'not-found'
  | 'exists'
  | 'state'
  | 'refused'
  | 'full'
  | 'internal'
  | 'unavailable';

export class VolumeError extends CodedError<VolumeErrorCode> {
  override readonly name = 'VolumeError';
}

/** The message of `full` for an account at its share. Tenants may see it. */
export const OVER_SHARE = "The blocks would exceed the account's default storage limit.";

/** The numbers are those of the HSMs' errors of the same name (docs/formats/hsm-protocol.md). */
export const volumeErrors: LinkErrors<VolumeErrorCode> = {
  type: VolumeError,
  codes: new Map([
    [0, 'state'],
    [2, 'not-found'],
    [3, 'exists'],
    [13, 'refused'],
    [15, 'full'],
    [17, 'internal'],
  ]),
  failed: 'the volume host failed',
};
