import { InvalidArgumentError } from 'commander';

/**
 * Refuses an empty path. It typically comes from an unset shell variable, and would mean the current folder.
 */
export function parsePath(given: string): string {
  if (given === '') throw new InvalidArgumentError('It is empty: name a path, or . for this folder.');
  return given;
}
