/**
 * The ids of the server and of its audit log. A multi-party approval of an operation names both, so it is
 * invalid on another server and after a restore.
 */

import { randomUUID } from '@lockholm/base/crypto/random';
import { RefusedRowError } from '@lockholm/platform/audit/fresh-rows/fresh-rows';
import { TREE_ROW, treeTable } from '@lockholm/platform/audit/tree-rows';
import { retryConflicts } from '@lockholm/platform/database/conflict';
import type { Rows, RowsChange } from '@lockholm/platform/database/rows-contract';
import { settingTable } from '@lockholm/platform/database/table';

export interface Identity {
  /** The server's id, which never changes. */
  readonly server: string;
  /** The audit log's id. It changes at every restore, because a restore may lose entries and rows. */
  readonly log: string;
  /** The ids of the most recent earlier logs. */
  readonly earlier?: readonly string[] | undefined;
}

/** How many earlier logs are remembered. */
export const KEPT_LOGS = 16;

/** `logAccepted` is when `lockholm recover` last began a log, in ms since the epoch. */
const identityTable = settingTable.as<Identity & { readonly logAccepted?: number }>();
const ROW_ID = 'identity';

/** Placeholder ids, which are used while the row is missing and its removal has not been accepted. */
const placeholders = new WeakMap<Rows, Identity>();

/** Returns undefined if the ids do not exist yet, or their row was removed. */
export const getIdentity = async (rows: Pick<Rows, 'get'>): Promise<Identity | undefined> =>
  (await rows.get(identityTable, ROW_ID))?.value;

/**
 * Returns the ids, and creates them on first use. If the row was removed, this returns placeholder ids,
 * because the approval that accepts the removal needs ids too.
 */
export const ensureIdentity = (rows: Rows): Promise<Identity> =>
  retryConflicts(async () => {
    const stored = await getIdentity(rows);
    if (stored !== undefined) return { server: stored.server, log: stored.log };
    const [head] = await rows.getTogether([[treeTable, TREE_ROW]]);
    // Reuse the ids in the name (origin) of the audit log's Merkle tree, if there is a tree.
    const [, server = randomUUID(), log = randomUUID()] = head?.value.origin.split('/') ?? [];
    const identity = placeholders.getOrInsert(rows, { server, log });
    await rows.commit(identityTable.insert(ROW_ID, identity)).catch((error: unknown) => {
      if (!(error instanceof RefusedRowError)) throw error;
    });
    return identity;
  });

/**
 * Returns the change that gives the audit log a new id.
 * @param logAccepted When the operator began the new log, in milliseconds since the epoch. Omit it for a
 *   restore.
 */
export async function beginNewLog(rows: Rows, logAccepted?: number): Promise<RowsChange> {
  const stored = await rows.get(identityTable, ROW_ID);
  return identityTable.upsert(ROW_ID, stored, {
    ...stored?.value,
    server: stored?.value.server ?? randomUUID(),
    log: randomUUID(),
    earlier: stored ? [...(stored.value.earlier ?? []), stored.value.log].slice(-KEPT_LOGS) : [],
    ...(logAccepted !== undefined && { logAccepted }),
  });
}

/**
 * Returns a warning for custody reports if the operator has begun a new log. It is needed because beginning a
 * new audit log clears the other warnings about a data folder that was rolled back.
 */
export async function newLogWarnings(rows: Rows): Promise<readonly string[]> {
  const time = (await rows.get(identityTable, ROW_ID))?.value.logAccepted;
  if (time === undefined) return [];
  return [
    `The operator began a new log, last at ${new Date(time).toISOString()}. Entries before then may have been removed, and this report may omit what they recorded.`,
  ];
}
