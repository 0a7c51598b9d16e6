/**
 * Accepts the rows of a database that the operator keeps with `lockholm recover --keep`, although the audit
 * log has newer states for them. The restore could not change such rows otherwise.
 *
 * Accepting an old row can undo a revocation, which is safe only because the restore then suspends all
 * accounts. But `restore.json` is not authenticated, and whoever plants it can make the restore fail or look
 * complete. So a marker row is committed before any row is accepted. Only the commit that suspends the
 * accounts removes the marker, and the server does not start while the marker exists.
 */
import type { FreshRows } from '@lockholm/platform/audit/fresh-rows/fresh-rows';
import type { Rows, RowsChange } from '@lockholm/platform/database/rows-contract';
import { settingTable } from '@lockholm/platform/database/table';
import { BackupError } from '../errors.ts';

const markerTable = settingTable.as<object>();
const MARKER_ROW = 'rows-kept';

/** Accepts every authentic row as it is. Rejects if the marker itself contradicts the audit log. */
export async function acceptKeptRows(freshRows: FreshRows, rows: Rows): Promise<void> {
  const differing = await freshRows.findDifferences();
  if (differing.length === 0) return;
  await rows.commit(markerTable.upsert(MARKER_ROW, await rows.get(markerTable, MARKER_ROW), {}));
  await freshRows.accept(
    differing.filter(({ table, id }) => table !== markerTable.name || id !== MARKER_ROW),
  );
}

/** Returns the change that removes the marker. It MUST be committed with the suspension of all accounts. */
export async function removeKeptMarker(rows: Rows): Promise<RowsChange> {
  const marker = await rows.get(markerTable, MARKER_ROW);
  return marker === undefined ? {} : markerTable.delete(marker);
}

/** Rejects with BackupError `damaged` if rows were accepted without a suspension of the accounts. */
export async function requireKeptRowsSuspended(rows: Rows): Promise<void> {
  if ((await rows.get(markerTable, MARKER_ROW)) === undefined) return;
  throw new BackupError(
    'damaged',
    'A restore has accepted outdated rows of the database, but has not suspended the accounts, because its ' +
      'restore.json was forged or removed. Find out who can write to the data folder, and restore the backup into a new folder',
  );
}
