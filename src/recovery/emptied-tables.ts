/** Lists the tables that are not backed up, and whose rows the server can safely lose. */

import { progressTable } from '@lockholm/backup/state';
import { endedSealTable, leaderTable } from '@lockholm/platform/database/nodes';
import type { Table, Tables } from '@lockholm/platform/database/table';
import { claimTable } from '@lockholm/s3';
import { sharedSettingsTable } from '@lockholm/settings/shared-row';

/**
 * The tables that are in no backup, but are kept when a database is rolled forward from the backup, because
 * they describe the database and its bucket. The other such tables are emptied, because an outdated row in
 * them could cause a live object to be deleted.
 */
const TABLES_KEPT_ON_ROLL_FORWARD: readonly Table<object>[] = [
  claimTable,
  leaderTable,
  endedSealTable,
  progressTable,
  sharedSettingsTable,
];

/**
 * Returns the names of the tables that are emptied when the database is rolled forward. The background check
 * for damage (the scrub) deletes damaged rows of these tables instead of repairing them.
 */
export const emptiedTables = ({ allTables }: Pick<Tables, 'allTables'>): readonly string[] =>
  allTables
    .filter((table) => table.backup === 'never' && !TABLES_KEPT_ON_ROLL_FORWARD.includes(table))
    .map(({ name }) => name);
