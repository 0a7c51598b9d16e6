/**
 * Reads and changes the setting `machines` in a configuration file. On a server, that setting lists its key,
 * HSM and volume hosts. On such a host, it describes the servers.
 */

import { dirname, resolve } from 'node:path';
import { type HostEntry, hostsIn, type MachineEntry, machinesIn } from '@lockholm/settings/machine-entries';
import { loadSettings, type Settings } from '@lockholm/settings/settings';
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

/** Writes the machines of `settings` to the file, as the settings `as` (its role) and `machines`. */
export function setMachines(file: DeclarationsFile, settings: Settings): void {
  if (settings.as !== 'server') file.set('as', settings.as);
  const entries = machinesIn(settings);
  if (entries.length > 0) file.setList('machines', entries);
  else file.delete('machines');
}

/** Returns the argument of `lockholm admin set` that changes only the key host in `machines`. */
export function changeOfKeyHost(settings: Settings, change: Partial<HostEntry>): string {
  const hosts = hostsIn(settings).map((host) => (host.kind === 'key-host' ? { ...host, ...change } : host));
  return `machines=${JSON.stringify(hosts)}`;
}
