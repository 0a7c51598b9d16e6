/**
 * The program that checks the init files (lists of resources to create at startup) at the path in its
 * argument, for server/processes/supervisor/init-check.ts. If they are wrong, it writes the problems to
 * standard output and ends with status 1. Otherwise it writes a JSON list of the files that the API process
 * will read.
 */
import { messageOf } from '../../../base/errors.ts';
import { assertDefined } from '../../../base/ids.ts';
import { filesReadFor } from './file.ts';

try {
  process.stdout.write(JSON.stringify(filesReadFor(assertDefined(process.argv[2], 'path'))));
} catch (error) {
  process.stdout.write(messageOf(error));
  process.exitCode = 1;
}
