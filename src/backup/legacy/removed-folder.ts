/** Earlier versions kept deleted content in `objects/removed`, for backups that had none of their own. */

import { existsSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { DAY_MS } from '../../core/clock.ts';
import type { Rows } from '../../platform/database/rows-contract.ts';
import { settingTable } from '../../platform/database/table.ts';
import { objectsPath } from '../../platform/files/data-files.ts';

const foundTable = settingTable.as<{ readonly found: number }>();
const ROW_ID = 'removed-objects';
const KEEP_MS = 7 * DAY_MS;

/** Deletes the folder once there is a complete snapshot, or seven days after the update. `now` is a trusted time. */
export async function dropRemovedFolder(
  data: string,
  rows: Rows,
  now: number,
  hasSnapshot: boolean,
): Promise<void> {
  const folder = join(objectsPath(data), 'removed');
  if (!existsSync(folder)) return;
  const row = await rows.get(foundTable, ROW_ID);
  if (hasSnapshot || now - (row?.value.found ?? now) >= KEEP_MS)
    await rm(folder, { recursive: true, force: true });
  else if (row === undefined) await rows.commit(foundTable.insert(ROW_ID, { found: now }));
}
