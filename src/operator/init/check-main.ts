/**
 * The program that checks the init files (lists of resources to create at startup) at the path in its first
 * argument, for server/supervisor/init-check.ts. If they are wrong, it writes the problems to
 * standard output and ends with status 1. Otherwise it writes a JSON list of the files that the API process
 * will read. The second argument is `start` or `check`.
 */
import { messageOf } from '@lockholm/base/errors';
import { assertDefined } from '@lockholm/base/ids';
import { filesReadFor } from './file.ts';

try {
  const [, , path, purpose] = process.argv;
  const files = filesReadFor(assertDefined(path, 'path'), { defersEncoding: purpose === 'start' });
  process.stdout.write(JSON.stringify(files));
} catch (error) {
  process.stdout.write(messageOf(error));
  process.exitCode = 1;
}
