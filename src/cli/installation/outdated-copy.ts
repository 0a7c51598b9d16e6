/**
 * Determines how an outdated copy of the configuration file would affect a restore. Only the settings that a
 * restore takes from the recovery folder matter (`restoredFrom` in settings/row.ts). After a compromise, that
 * includes the access settings.
 */
import { dirname } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { TextFileError } from '@lockholm/base/files/text-file';
import type { Consequence } from '@lockholm/settings/row';
import { isRetention, savedSettings } from '@lockholm/settings/saved';
import { loadSettings, type Settings, SettingsError } from '@lockholm/settings/settings';
import { settingRows } from '@lockholm/settings/table';
import { readSettingsCopy } from './settings-copy.ts';

/** How a restore would suffer from an outdated setting. */
export interface Harm {
  readonly consequence: Exclude<Consequence, 'harmless'>;
  /** A clause such as `a restore would fail without the present backup`. */
  readonly text: string;
}

/** Returns the worst consequence of restoring with `saved`, or undefined if no difference matters. */
export function findHarm(saved: Settings, present: Settings): Harm | undefined {
  const changed = settingRows.filter(({ name }) => !isDeepStrictEqual(saved[name], present[name]));
  for (const consequence of ['fails', 'unsafe'] as const) {
    const rows = changed.filter(({ restoredFrom: from }) => from !== 'backup' && from.folder === consequence);
    const keys = new Set(rows.map(({ writtenAs }) => writtenAs));
    const outcome = consequence === 'fails' ? 'fail' : 'be less safe';
    if (keys.size > 0)
      return {
        consequence,
        text: `a restore would ${outcome} without the change of ${[...keys].join(', ')}`,
      };
  }
  const access = savedSettings.filter(
    (row) => row.needsApproval && !isRetention(row) && changed.some(({ name }) => name === row.name),
  );
  if (access.length === 0) return undefined;
  return {
    consequence: 'unsafe',
    text: `a restore after a compromise would undo the change of ${access.map(({ key }) => key).join(', ')}`,
  };
}

/**
 * Reads `copy` as if it were at `path`, as a restore does, and without flags or variables. Returns undefined
 * if it is invalid. `data` replaces the data folder that the file names.
 */
export function readAsRestored(copy: string, path: string, data?: string): Settings | undefined {
  const configFolder = dirname(path);
  try {
    return loadSettings({
      flags: { config: copy, ...(data && { data }) },
      env: {},
      cwd: configFolder,
      configFolder,
      configText: readSettingsCopy(copy),
    });
  } catch (error) {
    const isUnreadable = error instanceof TextFileError || 'syscall' in (error as Error);
    if (error instanceof SettingsError || isUnreadable) return undefined;
    throw error;
  }
}
