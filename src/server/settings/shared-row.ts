/** The database table for the settings that all nodes of a high-availability cluster share (shared.ts). */

import type { JsonObject } from '../../base/text/json.ts';
import { defineTable } from '../platform/database/table.ts';

/**
 * The row `SHARED_SETTINGS_ROW` has the values that all nodes use, by the `storedKey` of each. Backups leave
 * it out, so a restored database takes them from its first node.
 */
export const sharedSettingsTable = defineTable<JsonObject>({
  name: 'shared-settings',
  sinceSchema: 9,
  secret: 'none',
  backup: 'never',
  isDeciding: true,
  onReset: 'keep',
  token: 'none',
  files: 'none',
  charges: 'none',
});

export const SHARED_SETTINGS_ROW = 'values';
