import type { results } from '@lockholm/keys/pkcs11/constants';

export type ResultName = keyof typeof results;

/**
 * Ends a PKCS #11 call with an error code (`CKR_…`). The message is for the log, and is empty if the code
 * suffices.
 */
export class CallError extends Error {
  override readonly name = 'CallError';
  readonly result: ResultName;

  constructor(result: ResultName, message = '') {
    super(message);
    this.result = result;
  }
}
