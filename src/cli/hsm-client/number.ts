import { InvalidArgumentError } from 'commander';

/** Parses a whole number below 2^32. Throws InvalidArgumentError. */
export function parseCount(given: string): number {
  if (!/^[0-9]{1,10}$/.test(given) || Number(given) >= 2 ** 32)
    throw new InvalidArgumentError('It takes a whole number.');
  return Number(given);
}
