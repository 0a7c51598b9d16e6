/**
 * Registers the subsystem that makes the audit log tamper-evident: the Merkle tree over its entries, the
 * tree's signed checkpoints, and the comparison of database rows with the audit log.
 */

import { derivedTable } from '@lockholm/platform/audit/follower/snapshots';
import { bundleTable, tileTable, treeTable } from '@lockholm/platform/audit/tree-rows';
import type { Store } from '@lockholm/platform/database/contract';
import type { Tables } from '@lockholm/platform/database/table';
import type { Subsystem } from '@lockholm/platform/service/subsystem';
import { treeOperations } from './operations/tree.ts';
import type { WatchedLog } from './problems.ts';
import { logProblems } from './problems.ts';
import { INDEX_JOB, indexJob } from './rebuild-indexes.ts';

const operatorOperations = ({ tree, rows, journalOperation }: WatchedLog) => [
  ...treeOperations(tree, rows),
  ...(journalOperation ? [journalOperation] : []),
];

declare module '@lockholm/platform/service/operator/api' {
  interface OperatorApi extends ApiOf<typeof operatorOperations> {}
}

export const logSubsystem: Subsystem<WatchedLog & { readonly tables: Tables; readonly store: Store }> = {
  tables: [derivedTable, treeTable, tileTable, bundleTable],
  problems: logProblems,
  jobs: ({ rows, tables, store }) => ({ [INDEX_JOB]: indexJob(rows, tables, store) }),
  operatorOperations,
};
