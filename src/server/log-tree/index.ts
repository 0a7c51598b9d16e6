/**
 * Registers the subsystem that makes the audit log tamper-evident: the Merkle tree over its entries, the
 * tree's signed checkpoints, and the comparison of database rows with the audit log.
 */

import { derivedTable } from '../platform/audit/follower/snapshots.ts';
import { bundleTable, tileTable, treeTable } from '../platform/audit/tree-rows.ts';
import type { Store } from '../platform/database/contract.ts';
import type { Tables } from '../platform/database/table.ts';
import type { Subsystem } from '../platform/service/subsystem.ts';
import { treeOperations } from './operations/tree.ts';
import type { WatchedLog } from './problems.ts';
import { logProblems } from './problems.ts';
import { INDEX_JOB, indexJob } from './rebuild-indexes.ts';

const operatorOperations = ({ tree, rows, journalOperation }: WatchedLog) => [
  ...treeOperations(tree, rows),
  ...(journalOperation ? [journalOperation] : []),
];

declare module '../platform/service/operator/api.ts' {
  interface OperatorApi extends ApiOf<typeof operatorOperations> {}
}

export const logSubsystem: Subsystem<WatchedLog & { readonly tables: Tables; readonly store: Store }> = {
  tables: [derivedTable, treeTable, tileTable, bundleTable],
  problems: logProblems,
  jobs: ({ rows, tables, store }) => ({ [INDEX_JOB]: indexJob(rows, tables, store) }),
  operatorOperations,
};
