import { derivedTable, rootIdOf, SNAPSHOT_NAMES } from '@lockholm/platform/audit/follower/snapshots';
import type { CopiedRow } from '../repository/recovery-point.ts';

/**
 * Finds the entries of the audit log that a server needs in order to start. A server saves what it derives
 * from the log in the database, and reads only the entries after the saved state.
 */
export class NeededEntries {
  /** The index up to which each saved state reflects the log, by the id of its root row. */
  readonly #saved = new Map(SNAPSHOT_NAMES.map((name) => [rootIdOf(name), 0]));

  /** Notes the newest state of a row. */
  add(row: CopiedRow): void {
    if (row.table === derivedTable.name && this.#saved.has(row.id)) this.#saved.set(row.id, indexIn(row));
  }

  /** The first needed index. It includes the last reflected entry, by which a state recognizes its log. */
  get first(): number {
    return Math.max(0, Math.min(...this.#saved.values()) - 1);
  }
}

/** Returns 0 for a deleted or damaged root, because its state must be derived again. */
function indexIn({ content, isDamaged }: CopiedRow): number {
  try {
    const { index } = JSON.parse(Buffer.from(content).toString());
    return !isDamaged && Number.isInteger(index) ? index : 0;
  } catch {
    return 0;
  }
}
