/**
 * Tracks a version for the settings that await multi-party approval, because the configuration file has none.
 * An approval request is bound to that version, and so stays void if the file is changed and then changed
 * back.
 */

import { hash } from 'node:crypto';
import type { JsonObject } from '@lockholm/base/text/json';
import { retryConflicts } from '@lockholm/platform/database/conflict';
import type { Rows } from '@lockholm/platform/database/rows-contract';
import { settingTable } from '@lockholm/platform/database/table';

/**
 * `digest` is the hash of the settings that await approval, or empty if none do. `withdrawals` counts how
 * often such settings were replaced.
 */
const heldTable = settingTable.as<{ readonly digest: string; readonly withdrawals: number }>();
const ROW_ID = 'held-settings';

/** Returns how often settings that awaited approval were replaced by others. */
export const countWithdrawals = async (rows: Rows): Promise<number> =>
  (await rows.get(heldTable, ROW_ID))?.value.withdrawals ?? 0;

/**
 * Records which settings await approval. Call it at each start and reload, with the configured settings as
 * `given` if any of them awaits approval.
 */
export const recordHeldSettings = (rows: Rows, given: JsonObject | undefined): Promise<void> =>
  retryConflicts(async () => {
    const digest = given === undefined ? '' : hash('sha256', JSON.stringify(given));
    const stored = await rows.get(heldTable, ROW_ID);
    const before = stored?.value ?? { digest: '', withdrawals: 0 };
    if (digest === before.digest) return;
    const withdrawals = before.withdrawals + (before.digest === '' ? 0 : 1);
    await rows.commit(heldTable.upsert(ROW_ID, stored, { digest, withdrawals }));
  });
