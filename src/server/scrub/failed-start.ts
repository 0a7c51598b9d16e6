/**
 * Mends rows for a start that has failed on one of them. Such a front has no services and no writer of the
 * backup, so without this a single wrong bit in a row of the server's own would need a restore.
 */

import type { GoodCopies } from '../backup/copies/contract.ts';
import { openRows } from '../platform/database/rows.ts';
import { inBatches } from './contract.ts';
import { Mender } from './mender.ts';
import { ScrubRecords } from './records.ts';
import { RowRepairs, rowsCheck } from './rows.ts';
import { journalTo, type ScrubStart } from './start.ts';

type FailedStart = Pick<
  ScrubStart,
  'store' | 'tables' | 'freshRows' | 'authenticator' | 'events' | 'clock' | 'log'
>;

/** Checks all rows except those of objects, which no start needs. Returns whether it has repaired any. */
export async function mendRowsForStart(
  front: FailedStart,
  copies: GoodCopies,
  place: string,
): Promise<boolean> {
  const { store, authenticator, events, clock, log } = front;
  const rows = await openRows(store, authenticator);
  const repairs = new RowRepairs({ ...front, rows, copies });
  const mender = new Mender({
    examine: async (suspect, batch) => (suspect.kind === 'row' ? repairs.examine(suspect, batch) : undefined),
    placeOf: () => place,
    records: new ScrubRecords(rows, store),
    journal: journalTo(events),
    clock,
    log,
  });
  const allTables = front.tables.allTables.filter(({ files }) => files === 'none');
  const steps = rowsCheck({ ...front, tables: { allTables } }).walk(undefined);
  for await (const { suspects = [] } of inBatches(steps)) await mender.mend(suspects);
  return mender.repaired.server > 0;
}
