/**
 * The table in which `lockholm migrate` stores its records (docs/internals/decisions/migration.md). The
 * server interprets only the cutover records, which show whether a resource is still mirrored from its
 * source, the service that it is migrated from. The table is defined in the S3 service because every
 * migration write to a bucket checks such a record.
 */

import { hash } from 'node:crypto';
import { CUTOVER_PREFIX } from '../../../../../base/aws/migration.ts';
import { toAccountOfId } from '../../../../platform/database/charges.ts';
import type { Rows } from '../../../../platform/database/rows-contract.ts';
import { defineTable } from '../../../../platform/database/table.ts';

/** The migration records. The row id is `<account>/<source>/<SHA-256 of the name>`. */
export const migrationRecordTable = defineTable<{ readonly name: string; readonly value: string }>({
  name: 'migration-record',
  sinceSchema: 16,
  secret: 'none',
  backup: 'sync',
  // These rows get the integrity protection of rows that authorization depends on. If a cutover record were
  // lost, a resource that is already in use would be mirrored again.
  isDeciding: true,
  onReset: 'clear',
  token: 'none',
  files: 'none',
  charges: toAccountOfId,
});

export const migrationRecordId = (account: string, source: string, name: string): string =>
  `${account}/${source}/${hash('sha256', name)}`;

/** Returns the cutover state of a resource, and the condition that makes a commit conflict if it changes. */
export async function readCutover(rows: Rows, account: string, source: string, arn: string) {
  const id = migrationRecordId(account, source, CUTOVER_PREFIX + arn);
  const stored = await rows.get(migrationRecordTable, id);
  return {
    state: stored?.value.value ?? 'mirror',
    unchanged: stored ? migrationRecordTable.expect(stored) : migrationRecordTable.expectAbsent(id),
  };
}
