/**
 * Implements `POST /_lockholm/reset` for a server with `--dev`: deletes everything that clients created, so
 * that each test starts from the same state. HSM clusters are kept, because their processes keep running.
 */

import type { Suspension } from '@lockholm/backup/api-process';
import { structure } from '@lockholm/base/aws/operator-shapes';
import { validationError } from '@lockholm/base/errors';
import { accessKeyTable } from '@lockholm/platform/auth/access-keys';
import { deletionRecords } from '@lockholm/platform/auth/deleted-access-keys';
import { retryConflicts } from '@lockholm/platform/database/conflict';
import type { Rows, Stored } from '@lockholm/platform/database/rows-contract';
import type { Table } from '@lockholm/platform/database/table';
import { joinChanges } from '@lockholm/platform/database/table';
import type { RunningService } from '@lockholm/platform/service/host';
import { operatorOperation } from '@lockholm/platform/service/operator/operation';
import { InitError } from '../init/error.ts';
import { serverTables } from '../subsystems.ts';

export interface ResetParts {
  readonly rows: Rows;
  readonly running: readonly RunningService[];
  readonly suspension: Suspension;
  /** Applies the init file again. */
  readonly initialise: () => Promise<void>;
}

const PAGE = 500;

/** Empties the tables according to their `onReset`, then reapplies the init file. */
export const reset = ({ rows, running, suspension, initialise }: ResetParts) =>
  operatorOperation({
    name: 'Reset',
    input: structure({}),
    output: structure({}),
    readOnly: false,
    audit: [],
    async run() {
      for (const table of serverTables) await clearTable(table, rows);
      // Clear the tables in reverse order, which deletes a bucket after its objects, so that the bucket's
      // usage counts are deleted with it.
      for (const { definition, started } of running)
        for (const table of definition.tables.toReversed()) {
          const deleted = await clearTable(table, rows);
          if (table.files !== 'none' && definition.content !== 'none')
            definition.content.free(table, deleted, started);
        }
      // The id of a deleted account can be used again.
      await suspension.load();
      await initialise().catch((error) => {
        throw error instanceof InitError ? validationError(error.message) : error;
      });
      return {};
    },
  });

async function clearTable(table: Table<object>, rows: Rows): Promise<readonly Stored<object>[]> {
  const { onReset } = table;
  if (onReset === 'keep') return [];
  const deleted: Stored<object>[] = [];
  let after: string | undefined;
  do {
    after = await retryConflicts(async () => {
      const page = await rows.scan(table, '', { limit: PAGE, ...(after !== undefined && { after }) });
      const rowsToDelete = page.filter((row) => onReset === 'clear' || !onReset.keeps(row));
      const accessKeyIds = table.name === accessKeyTable.name ? rowsToDelete.map(({ id }) => id) : [];
      if (rowsToDelete.length > 0)
        await rows.commit(
          joinChanges(rowsToDelete.map(table.delete), await deletionRecords(rows, accessKeyIds)),
        );
      deleted.push(...rowsToDelete);
      return page[PAGE - 1]?.id;
    });
  } while (after !== undefined);
  return deleted;
}
