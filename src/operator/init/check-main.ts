/**
 * The program that checks the init files (lists of resources to create at startup) at the path in its
 * argument, for server/supervisor/init-check.ts. If they are wrong, it writes the problems to
 * standard output and ends with status 1. Otherwise it writes a JSON list of the files that the API process
 * will read.
 */
import { messageOf } from '@lockholm/base/errors';
import { assertDefined } from '@lockholm/base/ids';
import { filesReadFor } from './file.ts';

try {
  process.stdout.write(JSON.stringify(filesReadFor(assertDefined(process.argv[2], 'path'))));
} catch (error) {
  process.stdout.write(messageOf(error));
  process.exitCode = 1;
}
