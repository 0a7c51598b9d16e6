/**
 * Records the hosts on which the nodes of a high-availability cluster have run, for the custody report. Each
 * host has had the root key and may still have a copy of the seal, so it counts until the seal is rotated.
 * The records are never deleted, because the report also covers past access.
 */

import { hash } from 'node:crypto';
import { canonicalJson } from '@lockholm/base/text/canonical-json';
import { ignoreConflict } from '@lockholm/platform/database/conflict';
import { liveNodes } from '@lockholm/platform/database/nodes';
import type { Rows } from '@lockholm/platform/database/rows-contract';
import { scanAll } from '@lockholm/platform/database/scan-all';
import { defineTable } from '@lockholm/platform/database/table';
import type { Machine, NodeHost } from '../sources.ts';

type RecordedHost = NodeHost & Pick<Machine, 'hasRecoveryFolder'>;

interface HostRow extends RecordedHost {
  /** The seal's generation, a number that increases with each rotation of the seal. */
  readonly generation: number;
  /** When the host was recorded, in milliseconds since the epoch. */
  readonly since: number;
}

/** The table of hosts. A row's ID is a hash of all its members except `since`. */
export const nodeHostTable = defineTable<HostRow>({
  name: 'node-host',
  sinceSchema: 16,
  secret: 'none',
  backup: 'sync',
  isDeciding: true,
  onReset: 'keep',
  token: 'none',
  files: 'none',
  charges: 'none',
});

/**
 * Records a node's host and seal. A node MUST call this before it serves, and after each change of its seal.
 */
export async function recordNodeHost(
  rows: Rows,
  { host, user, seal, hasRecoveryFolder }: RecordedHost,
  generation: number,
  since: number,
): Promise<void> {
  const facts = { host, user, seal, generation, ...(hasRecoveryFolder && { hasRecoveryFolder }) };
  const id = hash('sha256', canonicalJson({ ...facts, seal: { ...seal } }), 'hex');
  if ((await rows.get(nodeHostTable, id)) === undefined)
    await rows.commit(nodeHostTable.insert(id, { ...facts, since })).catch(ignoreConflict);
}

/**
 * Adds the nodes to the description of this machine, if the data has ever been in PostgreSQL. If this server
 * is itself a node (`isNode`), the nodes are added even if the table is empty, because the database's
 * administrator could have deleted its rows. Each node has its own settings, so a recovery folder or a proxy
 * counts if any node has one.
 */
export async function withNodes(
  machine: Machine,
  rows: Rows,
  generation: number,
  isNode = false,
): Promise<Machine> {
  const ever = await Array.fromAsync(scanAll(rows, nodeHostTable, ''), ({ value }) => value);
  if (ever.length === 0 && !isNode) return machine;
  if (ever.length === 0) ever.push({ ...machine, generation, since: 0 });
  const live = (await liveNodes(rows)).map(({ value }) => value);
  const nodes = {
    ever,
    present: ever.filter((each) => each.generation >= generation),
    since: ever.reduce((first, { since }) => Math.min(first, since), Infinity),
    hasPlainHttp: live.some(({ isPlainHttp }) => isPlainHttp),
  };
  return {
    ...machine,
    nodes,
    ...(ever.some(({ hasRecoveryFolder }) => hasRecoveryFolder) && { hasRecoveryFolder: true }),
    ...(live.some(({ hasRemoteProxy }) => hasRemoteProxy) && { hasRemoteProxy: true }),
  };
}
