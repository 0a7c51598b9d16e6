import { InvalidArgumentError } from 'commander';

/** Returns `alias/NAME`, whether or not the prefix was given. */
export function parseAlias(given: string): string {
  const name = given.replace(/^alias\//, '');
  if (/^[\w/-]{1,250}$/.test(name) && !name.startsWith('aws/')) return `alias/${name}`;
  throw new InvalidArgumentError(
    'An alias has 1 to 250 letters, digits or /_-, and does not begin with aws/.',
  );
}
