/**
 * Tracks whether policies apply to root users. In new data folders they always do. Folders that predate policy
 * evaluation may have untested policies, so the operator must first run `lockholm policy enforce`.
 */

import type { Rows, RowsChange } from '../database/rows-contract.ts';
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

/** Loads the setting. `isOn` also reflects a later commit of the row by this process. */
export async function openEnforcement(rows: Rows): Promise<Enforcement> {
  let known = (await rows.get(enforcementTable, ROW_ID)) !== undefined;
  return {
    get isOn() {
      // Enforcement is never turned off, so the row need not be reread after it is evicted from the cache.
      known ||= rows.peek(enforcementTable, ROW_ID) !== undefined;
      return known;
    },
  };
}
