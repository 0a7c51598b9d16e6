/** The row that names the `lockholm volume host` of several nodes: docs/internals/decisions/volumes.md. */
import { retryConflicts } from '../../platform/database/conflict.ts';
import type { Rows, RowsChange } from '../../platform/database/rows-contract.ts';
import { settingTable } from '../../platform/database/table.ts';
import { hostIdPath } from '../../volume-host/layout.ts';

/** The host that has the volumes, if any, and every name or address under which a node has reached one. */
const hostTable = settingTable.as<{ readonly id: string; readonly names: readonly string[] }>();
const ROW_ID = 'volume-host';

/** Returns the names of the machines that have had the volumes of nodes. */
export const volumeMachines = async (rows: Pick<Rows, 'get'>): Promise<readonly string[]> =>
  (await rows.get(hostTable, ROW_ID))?.value.names ?? [];

/** Whether the volumes are on a `lockholm volume host`, and not in the data folder of a server. */
export const hasVolumeHost = async (rows: Pick<Rows, 'get'>): Promise<boolean> =>
  Boolean((await rows.get(hostTable, ROW_ID))?.value.id);

/** Returns the change that records where a restore has put the volumes. The id of a server's own folder is empty. */
export async function replaceHost(rows: Rows, id: string): Promise<RowsChange> {
  const stored = await rows.get(hostTable, ROW_ID);
  return stored || id ? hostTable.upsert(ROW_ID, stored, { id, names: stored?.value.names ?? [] }) : {};
}

/**
 * Records the host before it gets any key, for the custody report. Rejects for another host than the first, which would
 * confirm the removal or detachment of volumes that it does not have.
 */
export const admitHost = (rows: Rows, id: string, name: string): Promise<void> =>
  retryConflicts(async () => {
    const stored = await rows.get(hostTable, ROW_ID);
    const known = stored?.value ?? { id, names: [] };
    if (known.id !== id && known.id !== '')
      throw new Error(
        `The volume machine ${name} does not have this server's volumes. If they are lost for good, write ` +
          `${known.id} to the file ${hostIdPath('')} in its data folder, and restart it.`,
      );
    if (known.id !== id || !known.names.includes(name))
      await rows.commit(
        hostTable.upsert(ROW_ID, stored, { id, names: [...new Set([...known.names, name])] }),
      );
  });
