/**
 * Chooses the folder in which a changed seal is saved. The paths come from this machine's configuration
 * file, and never from the API process, which may be compromised and must not get the seal.
 */

import { accessSync, constants, existsSync, statSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { messageOf } from '@lockholm/base/errors';
import { existingPart, isWithin } from '@lockholm/base/files/disks';
import { findSeal, isSuperseded } from '@lockholm/keys/seal/versions';
import { realPathOf } from '../../installation/settings-file.ts';
import { createPrivateFolder } from '../../installation/user-state.ts';
import { hasOwnSettings, type Installation, isConnected, NOT_CONNECTED } from '../../setup/recovery-disk.ts';
import { SEAL_COPY } from '../../setup/recovery-folder.ts';
import { readMachineSeals } from '../../setup/seal-copies.ts';
import { writtenFolders } from '../../setup/service.ts';
import { EXIT_USAGE, Failure } from '../../terminal/failure.ts';
import { optionGroup } from '../../terminal/options.ts';
import { parsePath } from '../../terminal/path-argument.ts';

export const withSaveOption = optionGroup((command) =>
  command.option(
    '--save-to <folder>',
    'save the changed seal in this folder, instead of the recovery folder',
    parsePath,
  ),
);

export interface SaveOptions {
  readonly data: string;
  readonly saveTo?: string | undefined;
}

/** The seal cannot be saved. The message suits a command that has changed nothing yet. */
export class NoDestination extends Failure {
  readonly reason: string;

  constructor(reason: string) {
    super(
      `${reason} Nothing was changed.\n` +
        'No backup contains the seal. Connect the recovery folder, or add --save-to with a folder on a removable disk.',
      EXIT_USAGE,
    );
    this.reason = reason;
  }
}

/** Returns the folder for the seal, which exists and is writable. Rejects with NoDestination. */
export async function prepareDestination(holder: Installation, saveTo: string | undefined): Promise<string> {
  const folder = saveTo === undefined ? holder.recoveryFolder : resolve(saveTo);
  try {
    const fault =
      (saveTo === undefined ? findRecoveryFault(holder) : await prepareOtherFolder(folder, holder)) ??
      findModeFault(folder);
    if (fault !== undefined)
      throw new NoDestination(`${saveTo ? '' : 'The recovery folder '}${folder} ${fault}.`);
    accessSync(folder, constants.W_OK);
    return folder;
  } catch (error) {
    throw error instanceof NoDestination
      ? error
      : new NoDestination(`${folder} cannot take the seal: ${messageOf(error)}.`);
  }
}

/** Either copy shows that the folder is this machine's, so that an outdated one does not stop the change. */
function findRecoveryFault(holder: Installation): string | undefined {
  const { present, earlier } = readMachineSeals(holder.settings.seal);
  const copy = findSeal(join(holder.recoveryFolder, SEAL_COPY));
  if ([present, ...earlier].some(({ seal }) => isSuperseded(copy, seal))) return undefined;
  if (!isConnected(holder)) return NOT_CONNECTED;
  return hasOwnSettings(holder) ? undefined : 'is for another server';
}

async function prepareOtherFolder(folder: string, { settings }: Installation): Promise<string | undefined> {
  const real = realPathOf(existingPart(folder));
  const own = writtenFolders(settings).find((each) => existsSync(each) && isWithin(real, realPathOf(each)));
  if (own !== undefined) return `is within ${own}, which belongs to the server`;
  await createPrivateFolder(folder);
  return undefined;
}

/** FAT ignores the mode of the seal's copy, and by default lets every user read it. */
const findModeFault = (folder: string): string | undefined =>
  (statSync(folder).mode & 0o077) === 0
    ? undefined
    : 'is open to other users. Give it the mode 700, or mount a FAT disk with -o umask=077';
