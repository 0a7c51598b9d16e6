import { InvalidArgumentError } from 'commander';

/**
 * Parses a SHA-256 fingerprint, as `lockholm hsm info` shows it, to lower case. Throws InvalidArgumentError.
 */
export function fingerprint(given: string): string {
  if (!/^[0-9a-fA-F]{64}$/.test(given)) throw new InvalidArgumentError('It must be 64 hexadecimal digits.');
  return given.toLowerCase();
}
