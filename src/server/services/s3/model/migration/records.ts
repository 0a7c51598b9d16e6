/**
 * The records of `lockholm migrate` (docs/internals/decisions/migration.md). The server interprets only the
 * cutover records. The table is defined here because each mirror write to a bucket depends on one.
 */

import { hash } from 'node:crypto';
import { CUTOVER_PREFIX } from '../../../../../base/aws/migration.ts';
import { toAccountOfId } from '../../../../platform/database/charges.ts';
import type { Rows } from '../../../../platform/database/rows-contract.ts';
import { defineTable } from '../../../../platform/database/table.ts';

/** `<account>/<source>/<SHA-256 of the name>`. */
export const migrationRecordTable = defineTable<{ readonly name: string; readonly value: string }>({
  name: 'migration-record',
  sinceSchema: 15,
  secret: 'none',
  backup: 'sync',
  // Without its cutover record, a resource that is in use would be mirrored again.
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
