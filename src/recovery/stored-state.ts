/**
 * Reads the state that reconciler.ts needs to decide whether a database has lost commits, and stores the
 * nodes' reports. All of this runs inside the gate, which blocks ordinary use of the database until that
 * decision.
 */

import { listGaps } from '@lockholm/audit-tree/history/gaps';
import { findLoss, type History, type Loss, type StoredHistory } from '@lockholm/audit-tree/history/history';
import { getIdentity } from '@lockholm/audit-tree/identity';
import type { SealedSource } from '@lockholm/backup/readers';
import { type Engine, EngineError } from '@lockholm/keys/engine/protocol/messages';
import type { LogParts } from '@lockholm/platform/audit/journal/head';
import { PostgresJournalStore } from '@lockholm/platform/audit/journal/stores';
import { snapshotLog } from '@lockholm/platform/audit/journal/transfer';
import type { RestoreRecord } from '@lockholm/platform/auth/suspension/restore-record';
import { getLastRestore } from '@lockholm/platform/auth/suspension/restore-record';
import { engineAuthenticator } from '@lockholm/platform/database/engine-authenticator';
import { isAlive, type NodeRecord, nodeTable } from '@lockholm/platform/database/nodes';
import type { PostgresStore, Queryable } from '@lockholm/platform/database/postgres';
import { type InsideGate, lacksCommit, readRows } from '@lockholm/platform/database/postgres/failover';
import { decodeRow, notAuthentic } from '@lockholm/platform/database/row-content';
import type { Rows, Stored } from '@lockholm/platform/database/rows-contract';
import { stateRefused } from '@lockholm/seal-rotation/domain-keys/errors';
import { decodeState, domainRow } from '@lockholm/seal-rotation/domain-keys/state-row';
import { readPendingGap } from './pending-gap.ts';

export interface StoredState extends StoredHistory {
  readonly inside: InsideGate;
  readonly rows: Pick<Rows, 'get'>;
  readonly parts: LogParts;
  readonly source: SealedSource;
  readonly restore: RestoreRecord | undefined;
}

/**
 * A node's report at the gate, with its history: the record of what it has seen in the database. It has no
 * MAC, because a forged report can at worst cause recovery mode.
 */
export interface Report {
  readonly node: string;
  readonly history: History | null;
  /** Whether the report was made since PostgreSQL last started. */
  readonly isCurrent: boolean;
  /**
   * Whether the node was running before the gate closed, and the database still has everything that it saw.
   */
  readonly isConfirming: boolean;
  /** Whether the node has served since its supervisor started. If not, its database could be a copy. */
  readonly wasServing: boolean;
  /** The number of a recovery point that the database lacks. */
  readonly point: number | null;
}

/**
 * Reads the database's state, without writing. Returns undefined if no server has used the database yet.
 * Rejects if the seal is wrong, or the audit log is damaged.
 */
export async function readStoredState(
  inside: InsideGate,
  postgres: PostgresStore,
  engine: Engine,
): Promise<StoredState | undefined> {
  const store = new PostgresJournalStore(postgres, inside);
  const [state] = await readRows(inside, domainRow.table, domainRow.id);
  if (state === undefined || (await store.readHead()) === undefined) return undefined;
  await engine.call('loadDomain', { blob: decodeState(state).blob }).catch((error: unknown) => {
    // A running node's engines may have a newer domain state (the encrypted list of the server's top-level
    // keys), which the database has lost. Both states have the same key for row MACs, so those engines can
    // still verify the rows.
    if (!(error instanceof EngineError)) throw error;
    if (error.code !== 'stale-domain') throw stateRefused(error);
  });
  const authenticator = engineAuthenticator(engine);
  const rows: Pick<Rows, 'get'> = {
    async get({ name }, id) {
      const [row] = await readRows(inside, name, id);
      if (row !== undefined && !(await authenticator.verify([row]))[0]) throw notAuthentic(row);
      return row && decodeRow(row);
    },
  };
  const parts = { store, authenticator };
  return {
    inside,
    rows,
    parts,
    source: { authenticator, domain: { inForce: await engine.call('describeDomain', {}) } },
    log: (await getIdentity(rows))?.log,
    gaps: await listGaps(rows),
    pendingGap: await readPendingGap(inside, authenticator),
    restore: (await getLastRestore(rows))?.value,
    journal: await snapshotLog(parts),
    lacks: (commit) => lacksCommit(inside, inside.head, commit),
  };
}

/** Returns the nodes that were alive at `time`. The default is the time of the newest heartbeat. */
export async function readLiveNodes(
  inside: InsideGate,
  time?: number,
): Promise<readonly Stored<NodeRecord>[]> {
  const all = (await readRows(inside, nodeTable.name)).map((row) => decodeRow<NodeRecord>(row));
  const newest = all.reduce((latest, { value }) => Math.max(latest, value.seen), 0);
  return all.filter(({ value }) => isAlive(value, time ?? newest));
}

/**
 * Deletes the row of an API process that is about to exit, as a clean stop does. The next API process has a
 * new name, so the row would otherwise keep every node from becoming the leader until its lease has expired.
 *
 * The process can no longer commit, because it has not passed the gate. The deletion therefore bypasses the
 * list of changes, and the other nodes notice it at their next heartbeat. A leader's commits are fenced by
 * its term and not by this row, so the deletion cannot let two leaders write.
 */
export const releaseLease = (database: Queryable, node: string) =>
  database.query('DELETE FROM lockholm.stored_row WHERE tbl = $1 AND id = $2', [nodeTable.name, node]);

export const readReports = (inside: InsideGate): Promise<Report[]> =>
  inside.query<Report>(
    `SELECT node, history, made_on = pg_postmaster_start_time() AS "isCurrent", is_confirming AS "isConfirming",
       was_serving AS "wasServing", point
     FROM lockholm.report LIMIT 1000`,
  );

/**
 * Returns what the database has lost according to each report. With `ofServing`, only the reports of nodes
 * that were serving count.
 */
export async function reportedLosses(state: StoredState, ofServing = false): Promise<readonly Loss[]> {
  const reports = (await readReports(state.inside)).filter(({ wasServing }) => wasServing || !ofServing);
  const histories = reports.flatMap(({ history }) => history ?? []);
  return Array.fromAsync(histories, (history) => findLoss(history, state));
}

export const writeReport = (
  database: Queryable,
  { node, history, isConfirming, wasServing, point }: Omit<Report, 'isCurrent'>,
) =>
  database.query(
    `INSERT INTO lockholm.report VALUES ($1, DEFAULT, $2, $3, $4, $5)
     ON CONFLICT (node) DO UPDATE SET made_on = DEFAULT, is_confirming = $2, history = $4,
       point = greatest(lockholm.report.point, $5)`,
    [node, isConfirming, wasServing, history && JSON.stringify(history), point],
  );
