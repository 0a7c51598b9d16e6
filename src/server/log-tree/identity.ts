/**
 * The ids of the server and of its log. Approvals name both, so they are void elsewhere and after a restore.
 */

import { randomUUID } from '../../base/crypto/random.ts';
import { RefusedRowError } from '../platform/audit/fresh-rows/fresh-rows.ts';
import { TREE_ROW, treeTable } from '../platform/audit/tree-rows.ts';
import { retryConflicts } from '../platform/database/conflict.ts';
import type { Rows, RowsChange } from '../platform/database/rows-contract.ts';
import { settingTable } from '../platform/database/table.ts';

export interface Identity {
  /** It never changes. */
  readonly server: string;
  /** It changes at every restore, because a restore may lose entries and rows. */
  readonly log: string;
  /** The ids of the last logs before this one. */
  readonly earlier?: readonly string[] | undefined;
}

/** How many earlier logs are remembered. */
export const KEPT_LOGS = 16;

/** `logAccepted` is when `lockholm recover` last began a log, in ms since the epoch. */
const identityTable = settingTable.as<Identity & { readonly logAccepted?: number }>();
const ROW_ID = 'identity';

/** The ids that stand for a removed row until its removal is accepted. */
const standIns = new WeakMap<Rows, Identity>();

/** Returns undefined if the ids do not exist yet, or their row was removed. */
export const getIdentity = async (rows: Pick<Rows, 'get'>): Promise<Identity | undefined> =>
  (await rows.get(identityTable, ROW_ID))?.value;

/**
 * Returns the ids, and creates them on first use. If the row was removed, the approval that accepts this
 * needs ids too.
 */
export const ensureIdentity = (rows: Rows): Promise<Identity> =>
  retryConflicts(async () => {
    const stored = await getIdentity(rows);
    if (stored !== undefined) return { server: stored.server, log: stored.log };
    const [head] = await rows.getTogether([[treeTable, TREE_ROW]]);
    const [, server = randomUUID(), log = randomUUID()] = head?.value.origin.split('/') ?? [];
    const identity = standIns.getOrInsert(rows, { server, log });
    await rows.commit(identityTable.insert(ROW_ID, identity)).catch((error: unknown) => {
      if (!(error instanceof RefusedRowError)) throw error;
    });
    return identity;
  });

/**
 * Returns the change that gives the log a new id. `logAccepted` is the time, unless a restore is the cause.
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
 * Returns warnings for custody reports. A new log ends the other warnings about a data folder that was put
 * back.
 */
export async function newLogWarnings(rows: Rows): Promise<readonly string[]> {
  const time = (await rows.get(identityTable, ROW_ID))?.value.logAccepted;
  if (time === undefined) return [];
  return [
    `The operator began a new log, last at ${new Date(time).toISOString()}. Entries before then may have been removed, and this report may omit what they recorded.`,
  ];
}
