/** The row that names the `lockholm volume host` of several nodes: docs/internals/decisions/volumes.md. */

import { VolumeError } from '../../../keys/volume-host/errors.ts';
import { retryConflicts } from '../../platform/database/conflict.ts';
import type { Rows, RowsChange, Stored } from '../../platform/database/rows-contract.ts';
import { settingTable } from '../../platform/database/table.ts';

interface HostRecord {
  /** The host that has the volumes, or had them until it was given up. It is empty if there is none. */
  readonly id: string;
  /** Every name or address under which a node has reached a host. */
  readonly names: readonly string[];
  /** The ids of the hosts that the operator has declared lost. They are refused for good. */
  readonly givenUp?: readonly string[];
}

const hostTable = settingTable.as<HostRecord>();
const ROW_ID = 'volume-host';

/** Returns the names of the machines that have had the volumes of nodes. */
export const volumeMachines = async (rows: Pick<Rows, 'get'>): Promise<readonly string[]> =>
  (await rows.get(hostTable, ROW_ID))?.value.names ?? [];

/** Returns the row if the volumes are on a `lockholm volume host`, and not in the data folder of a server. */
export async function findHost(rows: Pick<Rows, 'get'>): Promise<Stored<HostRecord> | undefined> {
  const stored = await rows.get(hostTable, ROW_ID);
  return stored?.value.id ? stored : undefined;
}

export const hasVolumeHost = async (rows: Pick<Rows, 'get'>): Promise<boolean> =>
  (await findHost(rows)) !== undefined;

/** Whether the host was declared lost, and has no replacement yet. */
export const isGivenUp = (host: Stored<HostRecord> | undefined): boolean =>
  host?.value.givenUp?.includes(host.value.id) === true;

export const giveUpHost = (host: Stored<HostRecord>): RowsChange =>
  hostTable.update(host, { ...host.value, givenUp: [...(host.value.givenUp ?? []), host.value.id] });

/** Whether the host with this id may be filled, to replace one that was given up. */
export async function mayReplaceHost(rows: Rows, id: string): Promise<boolean> {
  const host = await findHost(rows);
  return isGivenUp(host) && !host?.value.givenUp?.includes(id);
}

/**
 * Returns the change that records where a restore has put the volumes. The id of a server's own folder is
 * empty.
 */
export async function replaceHost(rows: Rows, id: string): Promise<RowsChange> {
  const stored = await rows.get(hostTable, ROW_ID);
  return stored || id ? hostTable.upsert(ROW_ID, stored, { names: [], ...stored?.value, id }) : {};
}

/**
 * Records the host before it gets any key, for the custody report. Rejects with VolumeError `refused` for
 * another host than the recorded one, which would confirm the removal or detachment of volumes that it does
 * not have.
 */
export const admitHost = (rows: Rows, id: string, name: string): Promise<void> =>
  retryConflicts(async () => {
    const stored = await rows.get(hostTable, ROW_ID);
    const known = stored?.value ?? { id, names: [] };
    const refusal = (text: string) => new VolumeError('refused', `The volume machine ${name} ${text}`);
    if (known.givenUp?.includes(id))
      throw refusal('was given up, and its files are left as they are. Start a host on an empty folder.');
    if (isGivenUp(stored)) throw refusal('is new, and the leader has yet to fill it from the backup.');
    if (known.id !== id && known.id !== '')
      throw refusal(
        "does not have this server's volumes. If their host is lost for good, run: lockholm volume give-up-host",
      );
    if (known.id !== id || !known.names.includes(name))
      await rows.commit(
        hostTable.upsert(ROW_ID, stored, { ...known, id, names: [...new Set([...known.names, name])] }),
      );
  });
