/** Builds the command with which an operator replaces a single server's data with its backup. */

import { quoteForShell } from '@lockholm/base/text/printable';
import type { Settings } from '@lockholm/settings/settings';
import { findOwnConfig } from '../own-config.ts';

/**
 * Returns the command that restores a backup into a new folder next to the data folder, so that nothing is
 * overwritten. The command names the configuration file explicitly, because the CLI does not apply the
 * installed configuration to any other data folder.
 */
export const restoreCommand = (
  { data, backup }: Pick<Settings, 'data' | 'backup'>,
  { at, config = findOwnConfig() }: Partial<Record<'at' | 'config', string | undefined>> = {},
): string =>
  `lockholm backup restore ${quoteForShell(backup ?? 'BACKUP')} --data ${quoteForShell(`${data}-restored`)}` +
  (config === undefined ? '' : ` --config ${quoteForShell(config)}`) +
  (at === undefined ? '' : ` --at ${at}`);
