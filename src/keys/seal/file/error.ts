/** This error is not in file.ts, so that the program of a slot does not load the code that opens the seal. */

import { CodedError } from '../../../base/errors.ts';

/**
 * `exists`: it would be overwritten. `missing`, `torn`, `format`: no usable seal. `permissions`: other users
 * can read, write or replace it. `unavailable`: a system call or a slot's program failed. `refused`: a share,
 * a key or a change is wrong. Messages say what to do next.
 */
export type SealErrorCode =
  | 'exists'
  | 'missing'
  | 'torn'
  | 'format'
  | 'permissions'
  | 'unavailable'
  | 'refused';

/** The seal cannot be created or used. The message is written for the operator. */
export class SealError extends CodedError<SealErrorCode> {
  override readonly name = 'SealError';
}
