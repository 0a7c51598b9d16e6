/** The error type for failures of PKCS #11 modules and tokens. */
import { CodedError } from '@lockholm/base/errors';
import type { Result } from './constants.ts';

/**
 * The kinds of failure.
 * - `module`: the module cannot be loaded or initialized.
 * - `no-token`: no token, or more than one, has the label.
 * - `wrong-pin`: the token refused the PIN. The caller MUST NOT retry it, because tokens lock or erase
 *   themselves.
 * - `pin-locked`: the token accepts no PIN, or would lock after one more wrong PIN. The PIN was not tried.
 * - `key`: a key is ambiguous, could leave the token, or cannot be generated. The session stays usable.
 * - `failed`: any other failure. The session may be unusable afterwards.
 */
export type Pkcs11ErrorCode = 'module' | 'no-token' | 'wrong-pin' | 'pin-locked' | 'key' | 'failed';

/** A failure of a module or its token. The message never contains the PIN. */
export class Pkcs11Error extends CodedError<Pkcs11ErrorCode> {
  override readonly name = 'Pkcs11Error';
  /** The module's return code, if one of its functions failed. */
  readonly result: Result | undefined;

  constructor(code: Pkcs11ErrorCode, message: string, result?: Result) {
    super(code, message);
    this.result = result;
  }
}
