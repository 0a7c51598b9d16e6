/**
 * Implements `POST /_lockholm/reset` for a server with `--dev`: deletes everything that clients created, so
 * that each test starts from the same state. HSM clusters are kept, because their processes keep running.
 */

import { structure } from '@lockholm/base/aws/operator-shapes';
import { validationError } from '@lockholm/base/errors';
import { asParty, SERVER_PARTY } from '@lockholm/base/scheduling/party';
import { accessKeyTable } from '@lockholm/platform/auth/access-keys';
import { deletionRecords } from '@lockholm/platform/auth/deleted-access-keys';
import type { Suspension } from '@lockholm/platform/auth/suspension';
import { retryConflicts } from '@lockholm/platform/database/conflict';
import type { Rows } from '@lockholm/platform/database/rows-contract';
import { scanAll } from '@lockholm/platform/database/scan-all';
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

const ROWS_PER_COMMIT = 500;

/** Empties the tables according to their `onReset`, then reapplies the init file. */
export const reset = ({ rows, running, suspension, initialise }: ResetParts) =>
  operatorOperation({
    name: 'Reset',
    input: structure({}),
    output: structure({}),
    readOnly: false,
    audit: [],
    async run() {
      await retryConflicts(() => clearTables(rows, running));
      // The id of a deleted account can be used again.
      await suspension.load();
      await initialise().catch((error) => {
        throw error instanceof InitError ? validationError(error.message) : error;
      });
      return {};
    },
  });

/**
 * Deletes the rows of all tables together, because a commit costs far more than a row. The tables of each
 * service are in reverse order, which deletes a bucket after its objects, so that the bucket's usage counts
 * are deleted with it.
 */
async function clearTables(rows: Rows, running: readonly RunningService[]): Promise<void> {
  const tables = [...serverTables, ...running.flatMap(({ definition }) => definition.tables.toReversed())];
  // Scan as the server. A tenant's scans run only a few at a time.
  const found = await asParty(SERVER_PARTY, () => Promise.all(tables.map((table) => findRows(table, rows))));
  const deletions = found.flat();
  for (let at = 0; at < deletions.length; at += ROWS_PER_COMMIT) {
    const page = deletions.slice(at, at + ROWS_PER_COMMIT);
    const rowsOf = ({ name }: Table<object>) =>
      page.filter(({ table }) => table.name === name).map(({ row }) => row);
    const accessKeyIds = rowsOf(accessKeyTable).map(({ id }) => id);
    const changes = page.map(({ table, row }) => table.delete(row));
    await rows.commit(joinChanges(changes, await deletionRecords(rows, accessKeyIds)));
    for (const { definition, started } of running)
      for (const table of definition.tables)
        if (table.files !== 'none' && definition.content !== 'none')
          definition.content.free(table, rowsOf(table), started);
  }
}

/** Returns the rows of a table that a reset deletes. */
async function findRows(table: Table<object>, rows: Rows) {
  const { onReset } = table;
  if (onReset === 'keep') return [];
  const all = await Array.fromAsync(scanAll(rows, table, ''));
  return all.filter((row) => onReset === 'clear' || !onReset.keeps(row)).map((row) => ({ table, row }));
}
