/** Which settings a reload changes in a running server, and which need a restart. */
import { isDeepStrictEqual } from 'node:util';
import type { Settings } from './settings.ts';
import { settingRows } from './table.ts';

export interface Reload {
  /** The settings that apply from now on. */
  readonly settings: Settings;
  /** Settings that took effect, by their names in the configuration file. */
  readonly changed: readonly string[];
  /** Settings whose new value takes effect only after a restart. */
  readonly needRestart: readonly string[];
}

/**
 * Takes the reloadable settings from `read` (the newly loaded settings), and keeps the `running` value of all
 * others.
 */
export function reloadSettings(running: Settings, read: Settings): Reload {
  const differing = settingRows.filter(({ name }) => !isDeepStrictEqual(running[name], read[name]));
  const live = differing.filter((row) => row.reloads);
  return {
    settings: { ...running, ...Object.fromEntries(live.map(({ name }) => [name, read[name]])) },
    changed: live.map(({ key }) => key),
    needRestart: [...new Set(differing.filter((row) => !row.reloads).map(({ writtenAs }) => writtenAs))],
  };
}
