/**
 * Restores a backup into a new data folder or an empty PostgreSQL database, without setting up the machine.
 */

import { connectToStore } from '../../server/platform/database/postgres/connect.ts';

/** Opens the database that a restore fills, and creates its schema. */
export const connectToRestore = (url: string, passwordFile: string | null) =>
  connectToStore(url, passwordFile, async (address) =>
    (await import('../../server/platform/database/postgres/store.ts')).openPostgresStore(address),
  );
