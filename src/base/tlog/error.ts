import { CodedError } from '../errors.ts';

/**
 * A failed check of a transparency log's proof, checkpoint or signature. The code is `malformed` if an input
 * has the wrong format, and `mismatch` if it is well-formed but contradicts a hash or a key.
 */
export class TlogError extends CodedError<'malformed' | 'mismatch'> {
  override readonly name = 'TlogError';
}
