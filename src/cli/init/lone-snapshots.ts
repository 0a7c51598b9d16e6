/** The folder that `lockholm init` chooses for lone snapshots, so that one can be made before an upgrade. */
import { accessSync, constants } from 'node:fs';
import { dirname } from 'node:path';
import { existingPart, shareDisk } from '../../base/files/disks.ts';
import { isBucketUrl } from '../../server/platform/bucket/settings.ts';
import type { Settings } from '../../server/settings/settings.ts';

const besideBackup = (backup: string): string => `${backup}-snapshots`;

/**
 * Returns a folder beside the repository. Returns undefined if it could not be created, or not on the same
 * disk: a copy of all data must not land on a disk that the operator has not chosen for that.
 */
export function chooseSnapshotFolder(backup: string): string | undefined {
  if (isBucketUrl(backup)) return undefined;
  const parent = existingPart(dirname(backup));
  try {
    accessSync(parent, constants.W_OK);
    return shareDisk(parent, backup) ? besideBackup(backup) : undefined;
  } catch {
    return undefined;
  }
}

/** Returns the folder for lone snapshots if `init` has chosen it. Any other may also hold foreign files. */
export const findChosenSnapshotFolder = ({ backup, onDemandBackups }: Settings): string | undefined =>
  backup !== null && onDemandBackups === besideBackup(backup) ? onDemandBackups : undefined;
