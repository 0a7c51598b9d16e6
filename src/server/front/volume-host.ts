/** A node's connection with `lockholm volume-host`: docs/decisions/volume-host.md. */
import type { Log } from '../../core/log.ts';
import { RemoteHost } from '../../hsm-host/remote-host.ts';
import { retryConflicts } from '../../platform/database/conflict.ts';
import { outsideTerm } from '../../platform/database/leader.ts';
import type { Rows } from '../../platform/database/rows-contract.ts';
import { settingTable } from '../../platform/database/table.ts';
import { VolumeClient } from '../../volume-host/client.ts';
import { hostIdPath, VOLUME_HOST } from '../../volume-host/layout.ts';
import type { Settings } from '../settings/settings.ts';
import { identityForHosts } from './hsm-hosts.ts';

/** The host that has the volumes, and every name or address under which a node has reached it. */
const hostTable = settingTable.as<{ readonly id: string; readonly names: readonly string[] }>();
const ROW_ID = 'volume-host';

/** Returns the names of the machines that have had the volumes of nodes. */
export const volumeMachines = async (rows: Rows): Promise<readonly string[]> =>
  (await rows.get(hostTable, ROW_ID))?.value.names ?? [];

/** Returns undefined without `--volume-host`. The client connects on its first call. */
export async function remoteVolumeHost(
  settings: Settings,
  rows: Rows,
  log: Log,
): Promise<VolumeClient | undefined> {
  const { volumeHost: address, volumeHostKey: keyFile } = settings;
  if (address === null) return undefined;
  const identity = await identityForHosts(settings, rows);
  const warn = (event: string, facts: Readonly<Record<string, unknown>>) => log.warn(event, facts);
  const remote = new RemoteHost({ kind: VOLUME_HOST, address, keyFile, warn });
  const client: VolumeClient = new VolumeClient(() => outsideTerm(() => remote.dial(client, identity)), {
    machine: address.host,
    admit: (id) => admit(rows, id, address.host),
    onRefused: (reason) => warn('volume-machine-refused', { reason }),
  });
  return client;
}

/**
 * Records the host before it gets any key, for the custody report. Rejects for another host than the first, which would
 * confirm the removal or detachment of volumes that it does not have.
 */
const admit = (rows: Rows, id: string, name: string): Promise<void> =>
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
