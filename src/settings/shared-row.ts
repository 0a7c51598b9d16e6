/** The database table for the settings that all nodes of a high-availability cluster share (shared.ts). */

import type { JsonObject } from '@lockholm/base/text/json';
import { defineTable } from '@lockholm/platform/database/table';

/**
 * The row `SHARED_SETTINGS_ROW` has the values that all nodes use, each under its setting's name.
 * Backups omit the table, so a restored database takes the values from the first node that starts.
 */
export const sharedSettingsTable = defineTable<JsonObject>({
  name: 'shared-settings',
  sinceSchema: 16,
  secret: 'none',
  backup: 'never',
  // Authorization depends on this row.
  isDeciding: true,
  onReset: 'keep',
  token: 'none',
  files: 'none',
  charges: 'none',
});

export const SHARED_SETTINGS_ROW = 'values';
