/** Decides whether a file in the recovery folder would survive the loss of this machine. */
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { isInMemory, shareDisk } from '@lockholm/base/files/disks';
import type { Settings } from '@lockholm/settings/settings';
import { findDataBeside } from '../installation/data-disk.ts';
import { readAsRestored } from '../installation/outdated-copy.ts';
import { SEAL_COPY, settingsCopyFor } from './recovery-folder.ts';
import { copiesSeal } from './service.ts';

/** A server or host on this machine that has a recovery folder. `file` is its configuration file. */
export interface Installation {
  readonly file: string;
  readonly settings: Settings;
  readonly recoveryFolder: string;
}

const settingsCopyOf = ({ settings, recoveryFolder }: Installation): string =>
  join(recoveryFolder, settingsCopyFor(settings.servers.zones));

/** Whether the recovery folder has its files. The mount point of a disconnected disk has none. */
export const isConnected = (installation: Installation): boolean => existsSync(settingsCopyOf(installation));

/**
 * Returns why the recovery folder must not get the only copy of a secret, as the end of a sentence about the
 * folder. Returns undefined if it is connected, has a disk of its own, and belongs to this installation.
 */
export function findRecoveryFolderFault(installation: Installation): string | undefined {
  if (!isConnected(installation)) return 'is not connected, or this user cannot read it';
  return (
    findDiskFault(installation) ??
    (isOwnFolder(installation) ? undefined : 'is outdated (see lockholm doctor), or is for another server')
  );
}

/** Like `findRecoveryFolderFault`, but checks only that the folder has a disk of its own. */
export function findDiskFault({ file, settings, recoveryFolder: folder }: Installation): string | undefined {
  if (isInMemory(folder)) return 'is in memory, and a reboot erases it';
  const own = [settings.data, settings.seal, file, '/'];
  const beside = findDataBeside(folder, settings) ?? own.find((path) => shareDisk(folder, path));
  return beside && `is on the same disk as ${beside}`;
}

function isOwnFolder(installation: Installation): boolean {
  const { file, settings, recoveryFolder } = installation;
  const saved = readAsRestored(settingsCopyOf(installation), file);
  if ((['as', 'publicUrl', 'data', 'backup'] as const).some((name) => saved?.[name] !== settings[name]))
    return false;
  // An earlier installation on this machine may have had the same configuration, but not the same seal.
  const seal = join(recoveryFolder, SEAL_COPY);
  return (
    !copiesSeal(settings) || (existsSync(seal) && readFileSync(seal).equals(readFileSync(settings.seal)))
  );
}
