/**
 * Repairs damaged database rows from the backup, after such a row has kept the API process from starting. The
 * regular scrub (the background task that repairs damage) cannot do this, because it needs the services and
 * the backup writer, which have not started. Without this repair, one flipped bit in a row that startup reads
 * would require a restore.
 */

import type { GoodCopies } from '@lockholm/backup/readers';
import { openRows } from '@lockholm/platform/database/rows';
import { inBatches } from './contract.ts';
import { ScrubRecords } from './records.ts';
import { Repairer } from './repairer.ts';
import { RowRepairs, rowsCheck } from './rows.ts';
import { journalTo, type ScrubStart } from './start.ts';

type FailedStart = Pick<
  ScrubStart,
  'store' | 'tables' | 'freshRows' | 'authenticator' | 'events' | 'clock' | 'log'
>;

/**
 * Checks and repairs all rows except those that own files, such as the rows of objects. Startup does not read
 * those.
 * @param place The folder or database that holds the rows, for messages.
 * @returns Whether any row was repaired.
 */
export async function repairRowsForStart(
  apiProcess: FailedStart,
  copies: GoodCopies,
  place: string,
): Promise<boolean> {
  const { store, authenticator, events, clock, log } = apiProcess;
  const rows = await openRows(store, authenticator);
  const repairs = new RowRepairs({ ...apiProcess, rows, copies });
  const repairer = new Repairer({
    examine: async (suspect, batch) => (suspect.kind === 'row' ? repairs.examine(suspect, batch) : undefined),
    placeOf: () => place,
    records: new ScrubRecords(rows, store),
    journal: journalTo(events),
    clock,
    log,
  });
  const allTables = apiProcess.tables.allTables.filter(({ files }) => files === 'none');
  const steps = rowsCheck({ ...apiProcess, tables: { allTables } }).walk(undefined);
  for await (const { suspects = [] } of inBatches(steps)) await repairer.repair(suspects);
  return repairer.repaired.server > 0;
}
