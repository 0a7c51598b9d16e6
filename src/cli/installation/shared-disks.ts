/** Checks that a server survives the loss of any one disk. */
import { dirname } from 'node:path';
import { isInMemory, shareDisk } from '@lockholm/base/files/disks';
import { isBucketUrl } from '@lockholm/platform/bucket/settings';
import type { Settings } from '@lockholm/settings/settings';
import { findDataBeside } from './data-disk.ts';

export interface SharedDisk {
  /** The setting whose folder needs another disk. */
  readonly key: 'backup' | 'recovery-folder';
  /** A sentence that says why. */
  readonly text: string;
}

/**
 * Returns the folders that would be lost together with what they are a copy of. Neither the seal nor the
 * recovery folder may share the backup's disk, because that disk alone would reveal all data. The result is
 * empty if the operator has accepted the risk.
 */
export function findSharedDisks(settings: Settings): readonly SharedDisk[] {
  const { allowSingleDisk, backup, recoveryFolder, data, store, keyHost, seal } = settings;
  if (allowSingleDisk === 'yes') return [];
  const describe = (
    key: SharedDisk['key'],
    path: string,
    beside: string | undefined,
  ): readonly SharedDisk[] => {
    if (isInMemory(path)) return [{ key, text: `${path} is in memory, and a reboot erases it.` }];
    return beside === undefined ? [] : [{ key, text: `${path} is on the same disk as ${beside}.` }];
  };
  const findSealBeside = (path: string) =>
    keyHost === null && shareDisk(path, seal) ? dirname(seal) : undefined;
  return [
    ...(backup === null || isBucketUrl(backup)
      ? []
      : describe(
          'backup',
          backup,
          store === null && shareDisk(backup, data) ? data : findSealBeside(backup),
        )),
    ...(recoveryFolder === null
      ? []
      : describe(
          'recovery-folder',
          recoveryFolder,
          findDataBeside(recoveryFolder, settings) ?? findSealBeside(recoveryFolder),
        )),
  ];
}
