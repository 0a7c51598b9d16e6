/** The files that recovery mode and `lockholm recover` leave in a data folder: see replace-data.ts. */

import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { recoveryModePath, replacedPath } from '@lockholm/base/files/data-files';
import { isMountPoint } from '@lockholm/base/files/disks';

export const recoveringPath = (data: string): string => join(data, 'recovering');
export const readyPath = (data: string): string => join(recoveringPath(data), 'ready');
export const movingPath = (data: string): string => join(recoveringPath(data), 'moving');

/**
 * Matches the files and subfolders of the data folder that are replaced. The seal, certificates, settings and
 * locks stay.
 */
export const REPLACED_ENTRIES =
  /^(?:lockholm\.db.*|node|journal|tiles|objects|volumes|volume-captures|hsm|hsm-.*|unsaved-keys\.json)$/;

/** Returns the paths that the swap would have to rename, but cannot, because they are mount points. */
export const findUnmovableEntries = (data: string): readonly string[] =>
  readdirSync(data, { withFileTypes: true })
    .filter((entry) => REPLACED_ENTRIES.test(entry.name) && !entry.isSymbolicLink())
    .map(({ name }) => join(data, name))
    .filter(isMountPoint);

/** Whether a swap is pending or in progress. If so, the data folder may lack any part of its state. */
export const isReplacing = (data: string): boolean =>
  existsSync(readyPath(data)) || existsSync(movingPath(data));

/** Whether the server is in recovery mode. */
export const isInRecoveryMode = (data: string): boolean => existsSync(recoveryModePath(data));

/** Returns a warning for the custody report if replaced data is still on disk. */
export const replacedWarnings = (data: string): readonly string[] =>
  existsSync(replacedPath(data))
    ? [
        'The data folder still has a copy of an earlier state. With the seal, it can decrypt keys that were deleted since.',
      ]
    : [];
