/** Builds the command with which an operator replaces a single server's data with its backup. */

import { dirname } from 'node:path';
import { quoteForShell } from '@lockholm/base/text/printable';
import type { Settings } from '@lockholm/settings/settings';
import { findOwnConfig } from '../own-config.ts';

/**
 * Returns the command that restores a backup into a new folder next to the data folder, so that nothing is
 * overwritten. The command names the configuration file explicitly, because the CLI does not apply the
 * installed configuration to any other data folder. It names the seal unless the configuration does.
 */
export function restoreCommand(
  {
    data,
    backup,
    seal,
    keyHost,
  }: Pick<Settings, 'data' | 'backup'> & Partial<Pick<Settings, 'seal' | 'keyHost'>>,
  { at, config = findOwnConfig() }: Partial<Record<'at' | 'config', string | undefined>> = {},
): string {
  // The default seal is in the data folder, so its path does not follow from the configuration.
  const namesSeal = seal !== undefined && !keyHost && (config === undefined || dirname(seal) === data);
  return (
    `lockholm backup restore ${quoteForShell(backup ?? 'BACKUP')} --data ${quoteForShell(`${data}-restored`)}` +
    (config === undefined ? '' : ` --config ${quoteForShell(config)}`) +
    (namesSeal ? ` --seal ${quoteForShell(seal)}` : '') +
    (at === undefined ? '' : ` --at ${at}`)
  );
}
