/**
 * Records the history of a server's key hosts in the database row `setting/key-hosts`. A key host is a
 * separate machine that holds the seal and the root key. A server that has never had a key host has no row.
 *
 * The current configuration is not enough for the custody report. A machine that once had the root key may
 * have kept it, so a key host protects only material that was created under a root key which no server has
 * seen. The seal records where its root key was created, but not whether a server has unsealed it since. So
 * each start adds what it observes to this row.
 *
 * Each rotation of the seal increases its *generation*. For example, a seal of generation 1 is moved to a key
 * host. The next start records 1 as `lastOnServer`. The first start after a rotation has generation 2, and
 * records the time of that rotation as `since`. If the server is later started with a copy of that seal,
 * `lastOnServer` becomes 2, and `since` is dropped.
 */

import { isDeepStrictEqual } from 'node:util';
import { getTheft, type Theft } from '@lockholm/platform/auth/theft';
import type { Rows } from '@lockholm/platform/database/rows-contract';
import { settingTable } from '@lockholm/platform/database/table';
import type { RegisteredMachine } from '@lockholm/platform/machines/register';
import { declarationsIn } from './declarations.ts';

/** A current or former key host. Times are milliseconds since the epoch. */
export interface KeyHost {
  /** The host in the setting `key-host`. The operator's declarations for the custody report use this name. */
  readonly host: string;
  /** Whether it was reached at an address of the server's own machine. */
  readonly isLocal: boolean;
  /** When a server first used it. */
  readonly admitted: number;
  /** When the key host's last root key was replaced. Absent while it has the current root key. */
  readonly until?: number;
  /** Whether its pre-shared key may have been taken in a reported theft. */
  readonly isKeyStolen?: boolean;
}

export interface KeyHosts {
  /** Every key host that a server or node has used. */
  readonly all: readonly KeyHost[];
  /**
   * From this time on, only key hosts have had the root key. Absent if a server has had the current root key.
   */
  readonly since?: number;
}

/** What the API process can observe about the seal. */
export interface SealObservation {
  readonly generation: number;
  /** When the rotation to this generation began or, if that is not known, any later time. */
  readonly rotated: number;
  /** When this was observed. */
  readonly time: number;
  /** Absent if the seal is on this machine. */
  readonly keyHost?: {
    readonly host: string;
    readonly isLocal: boolean;
    /** Identifies the pre-shared key. It is not secret. */
    readonly keyId: string;
    /** Whether the root key was created on a key host. */
    readonly hasOwnRootKey: boolean;
  };
}

interface RecordedHost extends Omit<KeyHost, 'isKeyStolen'> {
  /** The last generation of the seal that it has had. */
  readonly generation: number;
  readonly keyId: string;
  /** When the latest theft that this record takes into account was reported. */
  readonly theft?: number;
}

interface KeyHostsRow {
  readonly hosts: readonly RecordedHost[];
  /** The last generation whose root key has been on the machine of a server, or 0. */
  readonly lastOnServer: number;
  readonly since?: number;
  /** The ids of the pre-shared keys that were in use when a theft was reported. */
  readonly stolenKeys: readonly string[];
}

const keyHostsTable = settingTable.as<KeyHostsRow>();
const ROW_ID = 'key-hosts';

/**
 * Adds an observation to the history. The API process MUST call this before it serves, and before it records
 * its declarations. Rejects on a write conflict.
 */
export async function recordKeyHosts(rows: Rows, observed: SealObservation): Promise<void> {
  const stored = await rows.get(keyHostsTable, ROW_ID);
  const row = await withObservation(rows, stored?.value, observed, await getTheft(rows));
  if (row !== undefined && !isDeepStrictEqual(row, stored?.value))
    await rows.commit(keyHostsTable.upsert(ROW_ID, stored, row));
}

/**
 * Returns the history, including the current observation, or undefined if there has never been a key host.
 */
export async function readKeyHosts(rows: Rows, observed: SealObservation): Promise<KeyHosts | undefined> {
  const theft = await getTheft(rows);
  const row = await withObservation(rows, (await rows.get(keyHostsTable, ROW_ID))?.value, observed, theft);
  if (row === undefined) return undefined;
  const all = row.hosts.map(({ generation: _, keyId, theft: known, ...host }) => ({
    ...host,
    isKeyStolen: known !== theft?.reported || row.stolenKeys.includes(keyId),
  }));
  return { all, ...(row.since !== undefined && { since: row.since }) };
}

/** Returns the key hosts for the register of machines. A key host has no ID, so its name identifies it. */
export const registeredKeyHosts = (keyHosts: KeyHosts | undefined): readonly RegisteredMachine[] =>
  (keyHosts?.all ?? []).map(({ host, admitted, until }) => ({
    kind: 'key-host',
    id: host,
    owner: 'operator',
    names: [host],
    admitted,
    end: until === undefined ? null : { how: 'replaced', time: until },
  }));

async function withObservation(
  rows: Rows,
  recorded: KeyHostsRow | undefined,
  observed: SealObservation,
  theft: Theft | undefined,
): Promise<KeyHostsRow | undefined> {
  const { generation, rotated, keyHost } = observed;
  if (recorded === undefined && keyHost === undefined) return undefined;
  const before = recorded ?? (await firstRow(rows, generation));
  const isOnServer = keyHost === undefined || keyHost.isLocal || !keyHost.hasOwnRootKey;
  const lastOnServer = Math.max(before.lastOnServer, isOnServer ? generation : 0);
  const hosts = before.hosts.map((each) =>
    each.generation < generation ? { until: rotated, ...each } : each,
  );
  return {
    lastOnServer,
    ...(lastOnServer < generation && { since: before.since ?? rotated }),
    ...withOwnHost({ hosts, stolenKeys: before.stolenKeys }, observed, theft),
  };
}

/**
 * Returns the initial row. If the server has run before, it did so without a key host, and has had the root
 * key.
 */
async function firstRow(rows: Rows, generation: number): Promise<KeyHostsRow> {
  const isNew = (await declarationsIn(rows)).length === 0;
  return {
    hosts: [],
    stolenKeys: [],
    ...(isNew ? { lastOnServer: 0, since: 0 } : { lastOnServer: generation }),
  };
}

type HostsAndKeys = Pick<KeyHostsRow, 'hosts' | 'stolenKeys'>;

/**
 * Adds the observed key host to the history. The time of a theft is not known, so the first pre-shared key
 * that is seen after its report counts as stolen. A key host that first appears after the rotation that
 * followed the theft is not affected, unless it reuses a stolen key.
 */
function withOwnHost(
  { hosts, stolenKeys }: HostsAndKeys,
  { generation, keyHost, time }: SealObservation,
  theft: Theft | undefined,
): HostsAndKeys {
  if (keyHost === undefined) return { hosts, stolenKeys };
  const { host, isLocal, keyId } = keyHost;
  const known = hosts.find((each) => each.host === host);
  const isLater = known === undefined && theft?.rotated !== undefined;
  const isStolen = theft !== undefined && known?.theft !== theft.reported && !isLater;
  const own = {
    ...{ host, isLocal, keyId, generation },
    admitted: known?.admitted ?? time,
    ...(theft && { theft: theft.reported }),
  };
  return {
    hosts: known ? hosts.map((each) => (each === known ? own : each)) : [...hosts, own],
    stolenKeys: isStolen ? [...new Set([...stolenKeys, keyId])] : stolenKeys,
  };
}
