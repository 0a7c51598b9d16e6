/** Finds the installation whose seal this machine must save, and decides which copies count as saved. */
import { dirname, resolve } from 'node:path';
import { fingerprintOf } from '@lockholm/keys/seal/saved';
import { findSeal } from '@lockholm/keys/seal/versions';
import { loadSettings, SettingsError } from '@lockholm/settings/settings';
import { realPathOf } from '../installation/settings-file.ts';
import { configFileOf } from '../program/program.ts';
import {
  findDiskFault,
  findInstallations,
  type Installation,
  isConnected,
  isInside,
} from './recovery-disk.ts';
import { markSaved } from './seal-copies.ts';
import { copiesSeal } from './service.ts';

/**
 * Returns the single server or key host on the folder `data`, if it has the seal and a recovery folder. A node
 * of a cluster does not count, because its operator installs each change.
 */
export function findSealHolder(data: string): Installation | undefined {
  const holder =
    findInstallations(data).find(({ settings }) => realPathOf(settings.data) === realPathOf(data)) ??
    findNamedInstallation(data);
  return holder && copiesSeal(holder.settings) && holder.settings.store === null ? holder : undefined;
}

/** Finds a server that has some of its settings in variables, or whose file does not name its data folder. */
function findNamedInstallation(data: string): Installation | undefined {
  const { env } = process;
  const config = configFileOf(data) ?? (env.LOCKHOLM_CONFIG && resolve(env.LOCKHOLM_CONFIG));
  if (!config && !env.LOCKHOLM_RECOVERY_FOLDER) return undefined;
  try {
    // A file that merely is in the current folder must not choose where the seal goes.
    const settings = loadSettings({ flags: { data, ...(config && { config }) }, env, cwd: '/' });
    const { recoveryFolder } = settings;
    return recoveryFolder === null ? undefined : { file: config || data, settings, recoveryFolder };
  } catch (error) {
    if (error instanceof SettingsError) return undefined;
    throw error;
  }
}

/** Returns why a copy in `folder` would be lost with the machine, as the end of a sentence about the folder. */
export const findPlaceFault = (folder: string, holder: Installation): string | undefined =>
  holder.settings.allowSingleDisk === 'yes' && isInside(folder, holder) && isConnected(holder)
    ? undefined
    : findDiskFault({ ...holder, recoveryFolder: folder });

/**
 * If `copy` is the present seal on another disk, returns a function that records it as saved. A restore drill
 * calls this before it gives up root's permissions, and calls the result once it has passed.
 */
export function prepareProof(data: string, copy: string): (() => void) | undefined {
  const holder = findSealHolder(data);
  const seal = holder && findSeal(copy);
  if (!holder || !seal || findPlaceFault(dirname(realPathOf(resolve(copy))), holder) !== undefined)
    return undefined;
  const { seal: path } = holder.settings;
  const present = findSeal(path);
  const isElsewhere = !isInside(copy, holder);
  return present && fingerprintOf(present) === fingerprintOf(seal)
    ? () => markSaved({ path, seal }, isElsewhere)
    : undefined;
}
