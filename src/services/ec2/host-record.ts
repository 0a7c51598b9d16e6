/** The row that names the `lockholm volume-host` of several nodes: docs/decisions/volume-host.md. */
import { retryConflicts } from '../../platform/database/conflict.ts';
import type { Rows } from '../../platform/database/rows-contract.ts';
import { settingTable } from '../../platform/database/table.ts';
import { hostIdPath } from '../../volume-host/layout.ts';

/** The host that has the volumes, and every name or address under which a node has reached it. */
const hostTable = settingTable.as<{ readonly id: string; readonly names: readonly string[] }>();
const ROW_ID = 'volume-host';

/** Returns the names of the machines that have had the volumes of nodes. */
export const volumeMachines = async (rows: Pick<Rows, 'get'>): Promise<readonly string[]> =>
  (await rows.get(hostTable, ROW_ID))?.value.names ?? [];

/**
 * Records the host before it gets any key, for the custody report. Rejects for another host than the first, which would
 * confirm the removal or detachment of volumes that it does not have.
 */
export const admitHost = (rows: Rows, id: string, name: string): Promise<void> =>
  retryConflicts(async () => {
    const stored = await rows.get(hostTable, ROW_ID);
    const known = stored?.value ?? { id, names: [] };
    if (known.id !== id)
      throw new Error(
        `The volume machine ${name} does not have this server's volumes. If they are lost for good, write ` +
          `${known.id} to the file ${hostIdPath('')} in its data folder, and restart it.`,
      );
    if (!known.names.includes(name))
      await rows.commit(hostTable.upsert(ROW_ID, stored, { id, names: [...known.names, name] }));
  });
