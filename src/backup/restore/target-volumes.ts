/**
 * Prepares the data folder of a new volume host during a restore. The folder is filled in place, because it
 * is often a mount point.
 */

import { mkdir, readdir, rm } from 'node:fs/promises';
import { join, relative, sep } from 'node:path';
import { randomUUID } from '@lockholm/base/crypto/random';
import { openDataFolder } from '@lockholm/base/files/data-folder';
import { replaceFileDurably } from '@lockholm/base/files/durable-file';
import { ignoreMissing } from '@lockholm/base/files/missing-files';
import { hostIdPath, volumesPath } from '@lockholm/keys/volume-host/layout';
import { BackupError } from '../errors.ts';

const filesIn = async (folder: string): Promise<readonly string[]> =>
  ((await readdir(folder).catch(ignoreMissing)) ?? []).filter((name) => name !== 'lost+found');

/** The folder into which a restore writes the volumes of a high-availability cluster. */
export class TargetVolumes {
  /** The host gets a new id, so that the restored nodes and the original nodes refuse each other's hosts. */
  readonly id = randomUUID();
  readonly folder: string;

  private constructor(folder: string) {
    this.folder = folder;
  }

  /**
   * Claims the folder. Rejects with BackupError or DataFolderError unless the folder is empty or new, and
   * outside `data`.
   */
  static async open(folder: string, data: string): Promise<TargetVolumes> {
    if (relative(data, folder).split(sep)[0] !== '..')
      throw new BackupError(
        'target',
        `${folder} is in the data folder: give the volume host a folder of its own`,
      );
    if ((await filesIn(folder)).length > 0)
      throw new BackupError(
        'target',
        `${folder} exists and is not empty: volumes are restored into a new folder. Nothing was restored`,
      );
    const { path } = await openDataFolder(folder);
    // This fails if another restore has taken the folder meanwhile.
    await mkdir(volumesPath(path), { mode: 0o700 });
    return new TargetVolumes(path);
  }

  /** Writes the host's id. Until then nodes refuse the host, so they never use a half-filled one. */
  finish(): Promise<void> {
    return replaceFileDurably(hostIdPath(this.folder), `${this.id}\n`, 0o600);
  }

  async discard(): Promise<void> {
    for (const name of await filesIn(this.folder)) await rm(join(this.folder, name), { recursive: true });
  }
}
