/**
 * Dispatches the change feed, the list of database rows that each commit has changed, to listeners by table.
 */

import type { TableName } from './contract.ts';
import { outsideTerm } from './leader.ts';
import type { ChangeFeed, TableChanges } from './rows-contract.ts';

type Listener = Parameters<ChangeFeed['watch']>[1];

/** The implementation of `ChangeFeed`: a set of listeners, each for one table. */
export class FeedListeners implements ChangeFeed {
  readonly #listeners = new Set<{ readonly table: TableName; readonly listener: Listener }>();

  readonly watch: ChangeFeed['watch'] = ({ name: table }, listener) => {
    const entry = { table, listener };
    this.#listeners.add(entry);
    return () => void this.#listeners.delete(entry);
  };

  /**
   * Calls the listeners in the order in which they were added, and waits for each. `unknown` means that any
   * row may have changed.
   */
  async notify(changes: TableChanges): Promise<void> {
    if (changes !== 'unknown' && changes.length === 0) return;
    const byTable = changes === 'unknown' ? undefined : Map.groupBy(changes, ({ table }) => table);
    for (const { table, listener } of this.#listeners) {
      const own = byTable === undefined ? 'unknown' : byTable.get(table);
      // Every node needs the listeners, so their commits must not depend on this node being the leader.
      if (own !== undefined) await outsideTerm(() => listener(own));
    }
  }
}

/** Whether a row may have been deleted. Version 0 marks a deletion. */
export const hasDeletion = (changes: TableChanges): boolean =>
  changes === 'unknown' || changes.some(({ version }) => version === 0);
