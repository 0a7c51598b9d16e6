/** Marks the tests that `npm run test:nodes` skips. Each states why it cannot run against two nodes. */
import { skipFile } from './programs.ts';

/** `npm run test:nodes` sets this to the URL of a database on the PostgreSQL server to use. */
export const NODES_DATABASE = process.env.TEST_DATABASE;

/**
 * Returns the options of a test or suite. `reason` continues the sentence "It needs one server, because it".
 */
export const needsOneServer = (reason: string) => ({
  skip: NODES_DATABASE !== undefined && `needs one server, because it ${reason}`,
});

/** The same for a whole file. Await it after the imports. */
export const fileNeedsOneServer = (reason: string): Promise<void> => skipFile(needsOneServer(reason).skip);
