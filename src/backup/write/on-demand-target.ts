/** Chooses and checks the folder of an on-demand backup. */

import { existsSync } from 'node:fs';
import { realpath, stat } from 'node:fs/promises';
import { basename, dirname, isAbsolute, join } from 'node:path';
import { isWithin } from '@lockholm/base/files/disks';
import { isRefusedBySandbox } from '@lockholm/base/processes/confined';
import type { Settings } from '@lockholm/settings/settings';
import { BackupError } from '../errors.ts';
import { IDENTITY_FILE } from '../repository/identity.ts';

/** The settings that limit where an on-demand backup is written. */
export type TargetBounds = Pick<Settings, 'onDemandBackups' | 'seal'>;

/**
 * Returns the folder to create for a backup: `path` itself or, if that folder exists, a subfolder named after
 * the backup's id. Rejects with BackupError `target`.
 *
 * The caller needs no multi-party approval, so the places that it may choose are limited. A folder beside the
 * seal, for example, could take a name that a rotation needs.
 */
export async function backupTarget(
  path: string,
  id: string,
  data: string,
  { onDemandBackups: allowed, seal }: TargetBounds,
): Promise<string> {
  if (allowed === null)
    throw refuse(
      'No folder is set for on-demand backups: name one in the setting on-demand-backups, and run lockholm admin reload',
    );
  if (!isAbsolute(path)) throw refuse(`${path} is not an absolute path`);
  const found = await stat(path).catch(() => undefined);
  if (found !== undefined && !found.isDirectory())
    throw refuse(`${path} exists and is not a folder: name a new or an existing folder`);
  const target = found === undefined ? path : join(path, `lockholm-backup-${id}`);
  const parent = await realpath(dirname(target)).catch((error: NodeJS.ErrnoException) => {
    throw refuse(`${dirname(target)} cannot be used (${error.code}): make that folder first`);
  });
  if (isWithin(parent, await realpath(data)))
    throw refuse(`${target} is in the data folder: choose a place outside, best on another disk`);
  if (!isWithin(parent, await realpath(allowed).catch(() => allowed)))
    throw refuse(`${target} is not below ${allowed}, which the setting on-demand-backups names`);
  if (await isRefusedBySandbox(parent))
    throw refuse(
      `The server's sandbox does not cover ${allowed} yet, which the setting on-demand-backups names: try again in a few seconds`,
    );
  const name = basename(target);
  if (name.startsWith(basename(seal)) && parent === (await realpath(dirname(seal)).catch(() => undefined)))
    throw refuse(`${target} is beside the seal, whose rotation may need that name: choose another place`);
  for (let folder = parent; folder !== dirname(folder); folder = dirname(folder))
    if (existsSync(join(folder, IDENTITY_FILE)))
      throw refuse(`${target} is in the backup ${folder}: choose a place outside`);
  return join(parent, name);
}

const refuse = (message: string): BackupError => new BackupError('target', message);
