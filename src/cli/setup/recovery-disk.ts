/** Finds this machine's recovery folders, and decides whether a file there would survive the machine's loss. */
import { existsSync, readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { existingPart, isInMemory, isWithin, shareDisk } from '@lockholm/base/files/disks';
import type { Settings } from '@lockholm/settings/settings';
import { findDataBeside } from '../installation/data-disk.ts';
import { layoutFor } from '../installation/layout.ts';
import { readAsRestored } from '../installation/outdated-copy.ts';
import {
  findFileBeside,
  findSettingsFile,
  installedPlaces,
  isOwnFile,
  realPathOf,
} from '../installation/settings-file.ts';
import { configFileOf } from '../program/program.ts';
import { SEAL_COPY, settingsCopyFor } from './recovery-folder.ts';
import { copiesSeal } from './service.ts';

/** A server or host on this machine that has a recovery folder. `file` is its configuration file. */
export interface Installation {
  readonly file: string;
  readonly settings: Settings;
  readonly recoveryFolder: string;
}

/** Returns the servers and hosts on this machine that have a recovery folder, as far as this user can see. */
export function findInstallations(data: string): readonly Installation[] {
  const files = [
    configFileOf(data),
    findSettingsFile(undefined),
    findFileBeside(data),
    ...installedPlaces(),
    layoutFor(undefined, 'user').settings,
  ].flatMap((file) => (file === undefined ? [] : realPathOf(resolve(file))));
  return [...new Set(files)].filter(isOwnFile).flatMap((file) => {
    const settings = readAsRestored(file, file);
    // A copy of a configuration file may be on any machine, but the data folder is not.
    if (!settings?.recoveryFolder || !existsSync(settings.data)) return [];
    return { file, settings, recoveryFolder: settings.recoveryFolder };
  });
}

/** Whether `path`, which need not exist yet, is in the recovery folder. */
export const isInside = (path: string, { recoveryFolder }: Installation): boolean =>
  isWithin(realPathOf(existingPart(resolve(path))), realPathOf(recoveryFolder));

const settingsCopyOf = ({ settings, recoveryFolder }: Installation): string =>
  join(recoveryFolder, settingsCopyFor(settings.servers.zones));

/** The end of a sentence about a recovery folder for which `isConnected` is false. */
export const NOT_CONNECTED = 'is not connected, or this user cannot read it';

/** Whether the recovery folder has its files. The mount point of a disconnected disk has none. */
export const isConnected = (installation: Installation): boolean => existsSync(settingsCopyOf(installation));

/**
 * Returns why the recovery folder must not get the only copy of a secret, as the end of a sentence about the
 * folder. Returns undefined if it is connected, has a disk of its own, and belongs to this installation.
 */
export function findRecoveryFolderFault(installation: Installation): string | undefined {
  if (!isConnected(installation)) return NOT_CONNECTED;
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

/** Whether the folder's copy of the configuration file describes this installation. */
export function hasOwnSettings(installation: Installation): boolean {
  const { file, settings } = installation;
  const saved = readAsRestored(settingsCopyOf(installation), file);
  return (['as', 'publicUrl', 'data', 'backup'] as const).every((name) => saved?.[name] === settings[name]);
}

function isOwnFolder(installation: Installation): boolean {
  const { settings, recoveryFolder } = installation;
  if (!hasOwnSettings(installation)) return false;
  // An earlier installation on this machine may have had the same configuration, but not the same seal.
  const seal = join(recoveryFolder, SEAL_COPY);
  return (
    !copiesSeal(settings) || (existsSync(seal) && readFileSync(seal).equals(readFileSync(settings.seal)))
  );
}
