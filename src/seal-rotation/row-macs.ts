/** Identifies the tables whose rows have MACs. Only in those does a wrong or missing MAC indicate damage. */

import { derivedTable } from '@lockholm/platform/audit/follower/snapshots';
import { domainRow } from './domain-keys/state-row.ts';

/**
 * Returns whether each row of a table has a MAC. Two tables are exceptions. The encrypted list of the
 * server's top-level keys (the domain state) authenticates itself. So do derived rows, which their readers
 * can rebuild from the audit log.
 */
export const hasRowMacs = (table: string): boolean =>
  table !== domainRow.table && table !== derivedTable.name;
