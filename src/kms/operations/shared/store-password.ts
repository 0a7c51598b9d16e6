import { PASSWORD } from '@lockholm/keys/hsm/protocol/values';
import { validationError } from '../../errors.ts';

/**
 * Throws ValidationException unless an HSM would accept the password's format. The error never quotes the
 * password.
 */
export function requirePassword(password: string): string {
  if (!PASSWORD.test(password))
    throw validationError('KeyStorePassword must have 7 to 32 printable ASCII characters.');
  return password;
}
