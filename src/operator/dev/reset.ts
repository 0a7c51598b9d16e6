/**
 * `POST /_lockholm/reset` of a server with `--dev`: deletes everything that clients created, so that each test starts
 * from the same state. HSM clusters are kept, because their processes keep running.
 */

import type { Operation } from '../../core/call.ts';
import { validationError } from '../../core/errors.ts';
import type { AccessKey } from '../../platform/auth/access-keys.ts';
import { FIRST_ACCOUNT } from '../../platform/auth/accounts.ts';
import { retryConflicts } from '../../platform/database/conflict.ts';
import { type TableName, tables } from '../../platform/database/contract.ts';
import type { Rows, Stored } from '../../platform/database/rows-contract.ts';
import { joinChanges, untypedTable } from '../../platform/database/table.ts';
import { InitError } from '../init/error.ts';
import { operatorOperation } from '../../platform/service/operator/operation.ts';
import { structure } from '../../platform/service/operator/shapes.ts';

export interface ResetParts {
  readonly rows: Rows;
  /** Frees the content of deleted objects. */
  readonly freeContent: (deleted: readonly Stored<object>[]) => void;
  /** Applies the init file again. */
  readonly initialise: () => Promise<void>;
}

/**
 * Tables that a reset keeps: the server's own and those of HSM clusters. The S3 roots stay because data keys encrypted
 * under them may still be in memory.
 */
const kept: readonly TableName[] = [
  'domain',
  's3-root',
  'export-receipt',
  'hsm-cluster',
  'hsm-backup',
  'hsm-address',
  'hsm-limit',
  'key-store',
  'key-store-limit',
  'store-credential',
  'job',
  'last-usage',
  'declaration',
  'backup',
  'setting',
];
const PAGE = 500;

/** Empties all other tables, then reapplies the init file. */
export const reset = ({ rows, freeContent, initialise }: ResetParts): Operation =>
  operatorOperation({
    name: 'Reset',
    input: structure({}),
    output: structure({}),
    readOnly: false,
    audit: [],
    async run() {
      for (const table of tables.filter((name) => !kept.includes(name))) {
        const deleted = await clearTable(table, rows);
        if (table === 'object' || table === 'object-version') freeContent(deleted);
      }
      await initialise().catch((error) => {
        throw error instanceof InitError ? validationError(error.message) : error;
      });
      return {};
    },
  });

async function clearTable(name: TableName, rows: Rows): Promise<readonly Stored<object>[]> {
  const table = untypedTable(name);
  const deleted: Stored<object>[] = [];
  let after: string | undefined;
  do {
    after = await retryConflicts(async () => {
      const page = await rows.scan(table, '', { limit: PAGE, ...(after !== undefined && { after }) });
      const rowsToDelete = page.filter((row) => !isKept(name, row));
      if (rowsToDelete.length > 0) await rows.commit(joinChanges(rowsToDelete.map(table.delete)));
      deleted.push(...rowsToDelete);
      return page[PAGE - 1]?.id;
    });
  } while (after !== undefined);
  return deleted;
}

/** The first account and its root access keys survive a reset, because the credentials file has one of those keys. */
function isKept(table: TableName, { id, value }: Stored<object>): boolean {
  if (table === 'account') return id === FIRST_ACCOUNT;
  const { type, account } = value as AccessKey;
  return table === 'access-key' && type === 'Root' && account === FIRST_ACCOUNT;
}
