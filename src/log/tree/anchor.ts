/**
 * Ties the states of rows to the tree, so that no checkpoint extends the log over states of another history:
 * docs/decisions/fresh-rows.md.
 */
import { TlogError } from '../../core/tlog/merkle.ts';
import { parseEnvelope } from '../../platform/audit/entry.ts';
import type { FreshRows } from '../../platform/audit/fresh-rows/fresh-rows.ts';
import { type TreeRecord, treeTable } from '../../platform/audit/tree-rows.ts';
import { retryConflicts } from '../../platform/database/conflict.ts';
import { RowError, type Rows, type Stored } from '../../platform/database/rows-contract.ts';
import { commitWithEvent, encodeServerEvent } from '../../platform/service/server-event.ts';
import { type LeafRun, ROWS_ANCHORED } from './leaves.ts';
import type { TreeParts } from './parts.ts';
import { readRecord } from './stored-tree.ts';

/** The outbox may append a mark late. */
const KEPT_MARKS = 16;

/** Returns undefined also for a forged head, which no checkpoint can follow. */
export const findHead = (rows: Rows): Promise<Stored<TreeRecord> | undefined> =>
  readRecord(rows).catch((error: unknown) => {
    if (error instanceof RowError) return undefined;
    throw error;
  });

export const findProof = async (rows: Rows): Promise<string | undefined> =>
  (await findHead(rows))?.value.rows?.proof;

/** See `FreshRows.requireHistory`. */
export const requireHistory = (freshRows: FreshRows, rows: Rows): Promise<void> =>
  retryConflicts(async () => freshRows.requireHistory(await findProof(rows), () => findProof(rows)));

const logOf = ({ origin }: TreeRecord): string => origin.slice(origin.lastIndexOf('/') + 1);

/** Stores a proof in the head, together with a mark in the journal. The tree MUST cover the earlier marks. */
export async function storeProof(parts: TreeParts, stored: Stored<TreeRecord>, proof: string): Promise<void> {
  const { value } = stored;
  // Marks would pile up in the outbox of a full journal, until the head has forgotten the first.
  if (parts.journal.failure !== undefined) throw parts.journal.failure;
  // A body can be erased, so the envelope names the log.
  const encodeEvent: TreeParts['encodeEvent'] = (facts) =>
    parts.encodeEvent({ ...facts, requestId: logOf(value) });
  const mark = encodeServerEvent({ ...parts, encodeEvent }, ROWS_ANCHORED, {});
  const marks = [...(value.rows?.marks ?? []), mark.id].slice(-KEPT_MARKS);
  const change = treeTable.update(stored, { ...value, rows: { proof, marks } });
  await commitWithEvent(parts, mark, (event) => parts.treeRows.commit({ ...change, event }));
}

/** An older head would grow into the same tree again, but with the proof of older states. Throws TlogError. */
export function requireKnownMarks(record: TreeRecord, { marks }: LeafRun): void {
  for (const mark of marks) {
    const { id, requestId } = parseEnvelope(mark);
    if (mark.index >= record.size && requestId === logOf(record) && !record.rows?.marks.includes(id))
      throw new TlogError(
        'mismatch',
        `the tree's head was put back or removed: entry ${mark.index} is of a later one`,
      );
  }
}
