/** Lists the tables that are not backed up, and whose rows the server can safely lose. */

import { endedSealTable, leaderTable } from '../../platform/database/nodes.ts';
import type { Table, Tables } from '../../platform/database/table.ts';
import { claimTable } from '../../services/s3/index.ts';
import { sharedSettingsTable } from '../../settings/shared-row.ts';
import { progressTable } from '../backup/state.ts';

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
