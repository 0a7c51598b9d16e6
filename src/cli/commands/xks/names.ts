import { InvalidArgumentError } from 'commander';

/** Parses the name of an XKS proxy or of its key. Both become part of a KMS alias. */
export function parseName(given: string): string {
  if (/^[a-z0-9][\w-]{0,63}$/i.test(given)) return given;
  throw new InvalidArgumentError(
    'A name has 1 to 64 letters, digits, _ or -, and begins with a letter or digit.',
  );
}
