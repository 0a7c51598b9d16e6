/** All tables of a server. */

import { progressTable, segmentTable, unsavedKeyTable } from '../backup/nodes/records.ts';
import { backupTable } from '../backup/record.ts';
import { captureTable } from '../backup/volumes/capture.ts';
import { declarationTable } from '../custody/declarations.ts';
import { nodeHostTable } from '../custody/node-hosts.ts';
import { itemTable, orderTable } from '../orders/records.ts';
import { snapshotTable } from '../platform/audit/fresh-rows/snapshot.ts';
import { tileTable, treeTable } from '../platform/audit/tree-rows.ts';
import { accessKeyTable } from '../platform/auth/access-keys.ts';
import { accountTable } from '../platform/auth/accounts.ts';
import { consoleKeyTable } from '../platform/auth/console-sessions.ts';
import { nameTable } from '../platform/auth/directory/directory.ts';
import { iamTable } from '../platform/auth/directory/entity.ts';
import type { TableName } from '../platform/database/contract.ts';
import { endedSealTable, leaderTable, nodeTable } from '../platform/database/nodes.ts';
import type { Table } from '../platform/database/table.ts';
import { settingTable, untypedTable } from '../platform/database/table.ts';
import { jobTable } from '../platform/jobs/job-record.ts';
import { actionTable } from '../platform/service/custodians/actions.ts';
import { disclosedTable, noticeTable } from '../platform/service/custodians/notices.ts';
import { recipientTable } from '../platform/service/custodians/recipients.ts';
import { rulesTable } from '../platform/service/custodians/rules.ts';
import { backedUpPoolTable } from '../services/ec2/index.ts';
import { services } from '../services/index.ts';
import { sharedSettingsTable } from '../settings/shared-row.ts';

/** The tables that belong to no service. The first three are written without `Rows`. */
export const serverTables: readonly Table<object>[] = [
  { ...untypedTable('domain'), secret: 'domain-state' },
  { ...untypedTable('last-usage'), backup: 'async' },
  snapshotTable,
  settingTable,
  accountTable,
  accessKeyTable,
  iamTable,
  nameTable,
  jobTable,
  orderTable,
  itemTable,
  noticeTable,
  disclosedTable,
  declarationTable,
  backupTable,
  captureTable,
  backedUpPoolTable,
  rulesTable,
  actionTable,
  recipientTable,
  consoleKeyTable,
  nodeTable,
  leaderTable,
  endedSealTable,
  nodeHostTable,
  sharedSettingsTable,
  progressTable,
  unsavedKeyTable,
  segmentTable,
  treeTable,
  tileTable,
];

export const allTables: readonly Table<object>[] = [
  ...serverTables,
  ...services.flatMap(({ tables }) => tables),
];

const byName = new Map(allTables.map((table) => [table.name, table]));

/** Throws for a table that no service lists, because resets, backups and rotations would miss its rows. */
export function tableNamed(name: TableName): Table<object> {
  const table = byName.get(name);
  if (table === undefined) throw new RangeError(`table ${name} is not in the tables of any service`);
  return table;
}
