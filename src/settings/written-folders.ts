/**
 * Every folder that a server writes to, computed from its settings. Monitoring and `lockholm doctor` watch
 * the disks under them.
 */

import type { NamedFolder } from '@lockholm/base/files/disk-gauge';
import { findTemporaryFolder } from '@lockholm/base/files/temporary-folder';
import { type Settings, settingRows } from './table.ts';

/**
 * Returns the temporary folder, or nothing if it cannot be found. The folder can be removed while the server
 * runs, and that must not stop the monitoring of the other disks.
 */
function temporaryFolders(): readonly NamedFolder[] {
  try {
    return [{ id: 'temporary', folder: findTemporaryFolder() }];
  } catch {
    return [];
  }
}

/** Returns the folders, some of which may not exist yet. */
export const writtenFolders = (settings: Settings): readonly NamedFolder[] => [
  ...settingRows.flatMap(({ name, paths }) => paths.monitored(settings[name], settings)),
  ...temporaryFolders(),
];
