/** What the custody report reads about HSM clusters: their database rows, and what their HSMs report now. */

import type { ClusterRecord } from '@lockholm/cloudhsm';
import type { HsmState } from '@lockholm/keys/hsm/protocol/values';
import type { Rows } from '@lockholm/platform/database/rows-contract';
import { scanAll } from '@lockholm/platform/database/scan-all';
import type { Table } from '@lockholm/platform/database/table';
import type { KnownBackup, Machine } from '../sources.ts';

export interface ClusterParts {
  readonly rows: Rows;
  readonly now: () => number;
  /** Returns the state that an HSM last reported, or undefined if it is unknown. */
  readonly stateOf: (hsmId: string) => HsmState | undefined;
  readonly isAutoUnlock: (hsmId: string) => boolean;
  /**
   * Returns the pending change to the cluster's database row if an HSM reports a weaker quorum of
   * administrators than the row has.
   */
  readonly weakenQuorum?: (cluster: ClusterRecord) => Pick<ClusterRecord, 'quorum'> | undefined;
  readonly machine: () => Promise<Machine>;
  /** Returns the ids of the HSM backups that a server backup contains, even if the originals were deleted. */
  readonly copied: () => Promise<ReadonlySet<string>>;
  readonly serverBackups: () => Promise<readonly KnownBackup[]>;
  /**
   * The name in the setting `hsm-host`, if it is set. It is used for a machine whose name is not recorded.
   */
  readonly otherMachine: string | undefined;
  /** The HSM hosts in the settings. `account` is set if a host is reserved for one account. */
  readonly hsmHosts?: readonly { readonly host: string; readonly account?: string | undefined }[] | undefined;
  /** Whether the HSM host with this machine id was reached at a local address. */
  readonly isOtherHere: (machine: string) => boolean;
  /**
   * Polls the HSMs for their state, and records their key exports. Resolves with false if the exports could
   * not be read.
   */
  readonly recordExports: (cluster: ClusterRecord) => Promise<boolean>;
}

/**
 * Returns the cluster's database row, updated with what the HSMs report now: automatic unlock, or a weaker
 * quorum. The row itself is updated slightly later.
 */
export function asReported(parts: ClusterParts, row: ClusterRecord): ClusterRecord {
  const cluster = { ...row, ...parts.weakenQuorum?.(row) };
  const isAutoUnlock = cluster.hsms.some(({ id }) => parts.isAutoUnlock(id));
  return isAutoUnlock ? { ...cluster, start: 'automatic' } : cluster;
}

export const valuesOf = <T>(rows: Rows, table: Table<T>, prefix = ''): Promise<readonly T[]> =>
  Array.fromAsync(scanAll(rows, table, prefix), ({ value }) => value);
