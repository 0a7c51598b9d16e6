/**
 * Reads and changes the setting `machines` in a configuration file. On a server, that setting lists its key,
 * HSM and volume hosts. On such a host, it describes the servers.
 */

import { dirname, resolve } from 'node:path';
import { type MachineEntry, machinesIn } from '../../server/settings/machine-entries.ts';
import { loadSettings, type Settings } from '../../server/settings/settings.ts';
import { settingRows } from '../../server/settings/table.ts';
import type { DeclarationsFile } from './declarations-file.ts';
import { asUsageError } from './settings-file.ts';

/**
 * Loads a configuration file, ignoring environment variables so that their values are not written back to it.
 * `machines` replaces the file's entries. Throws Failure if the result is not valid.
 */
export function loadSettingsFile(file: string, machines?: readonly MachineEntry[]): Settings {
  const flags = { config: resolve(file), machines: machines && JSON.stringify(machines) };
  return asUsageError(() => loadSettings({ flags, env: {}, cwd: dirname(flags.config) }));
}

/**
 * Writes the machines of `settings` to the file, as the settings `as` (this machine's role) and `machines`.
 * Removes the older settings that those two have replaced.
 */
export function setMachines(file: DeclarationsFile, settings: Settings): void {
  for (const { key, isFormer } of settingRows) if (isFormer) file.delete(key);
  if (settings.as !== 'server') file.set('as', settings.as);
  const entries = machinesIn(settings);
  if (entries.length > 0) file.setList('machines', entries);
  else file.delete('machines');
}
