/** Identifies the tables whose rows have MACs. Only in those does a wrong or missing MAC indicate damage. */

import { derivedTable } from '../platform/audit/follower/snapshots.ts';
import { domainRow } from './domain-keys/state-row.ts';

/**
 * Returns whether each row of a table has a MAC under the row key. The domain state authenticates itself. So
 * do derived rows, which their readers rebuild from the journal.
 */
export const hasRowMacs = (table: string): boolean =>
  table !== domainRow.table && table !== derivedTable.name;
