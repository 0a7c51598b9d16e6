import type { results } from '../../keys/pkcs11/constants.ts';

export type ResultName = keyof typeof results;

/**
 * Ends a call with a return value of PKCS #11. The message is for the log, and is empty if the value says it
 * all.
 */
export class CallError extends Error {
  override readonly name = 'CallError';
  readonly result: ResultName;

  constructor(result: ResultName, message = '') {
    super(message);
    this.result = result;
  }
}
