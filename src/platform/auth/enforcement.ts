/**
 * Tracks whether policies apply to root users. In new data folders they always do. Folders that predate policy
 * evaluation may have untested policies, so the operator must first run `lockholm policy enforce`.
 */

import type { ChangeFeed, Rows, RowsChange } from '../database/rows-contract.ts';
import { settingTable } from '../database/table.ts';

const ROW_ID = 'policy-enforcement';

interface Since {
  /** Milliseconds since the epoch. */
  readonly since: number;
}
const enforcementTable = settingTable.as<Since>();

/** Returns the row that turns enforcement on, for the caller to commit. */
export const enforcementFrom = (since: number): RowsChange => enforcementTable.insert(ROW_ID, { since });

export interface Enforcement {
  readonly isOn: boolean;
}

/** Loads the setting. `isOn` also reflects a later commit of the row by this process or, with `feed`, by any node. */
export async function openEnforcement(rows: Rows, feed?: ChangeFeed): Promise<Enforcement> {
  let known = false;
  const load = async (): Promise<void> => {
    if (!known && (await rows.get(enforcementTable, ROW_ID)) !== undefined) known = true;
  };
  feed?.watch(enforcementTable, load);
  await load();
  return {
    get isOn() {
      // Enforcement is never turned off, so the row need not be reread after it is evicted from the cache.
      known ||= rows.peek(enforcementTable, ROW_ID) !== undefined;
      return known;
    },
  };
}
