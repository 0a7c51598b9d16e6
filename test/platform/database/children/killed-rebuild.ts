/** Run with the path of an old store: opens it, and is killed in the middle of the copy. */
import { openDatabase } from '../../../../src/platform/database/sqlite/database.ts';

openDatabase(process.argv[2] ?? '', (percent) => {
  if (percent > 0) process.kill(process.pid, 'SIGKILL');
});
