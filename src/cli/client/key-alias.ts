/** Parses the command-line arguments that name a KMS key or a new alias. */

import { parseKeyId } from '@lockholm/base/ids';
import { InvalidArgumentError } from 'commander';

export const KEY_HELP = 'the alias, ID or ARN of the KMS key';

/** Returns what KMS takes as `KeyId`. A bare name is an alias. */
export const parseKeyArgument = (given: string): string =>
  /^(?:arn:|alias\/)/.test(given) || parseKeyId(given) ? given : `alias/${given}`;

/** Returns `alias/NAME`, whether or not the prefix was given. */
export function parseAlias(given: string): string {
  const name = given.replace(/^alias\//, '');
  if (/^[\w/-]{1,250}$/.test(name) && !name.startsWith('aws/')) return `alias/${name}`;
  throw new InvalidArgumentError(
    'An alias has 1 to 250 letters, digits or /_-, and does not begin with aws/.',
  );
}
