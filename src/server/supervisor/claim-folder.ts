/**
 * Prevents a data folder from being used by the wrong kind of machine: a server, a key host, an HSM host or a
 * volume host.
 */

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { DataFolderError, openDataFolder } from '@lockholm/base/files/data-folder';
import { lockDataFolder } from '@lockholm/base/files/data-lock';
import { type HostKind, HSM_HOST, KEY_HOST } from '@lockholm/keys/hosts/preshared-key';
import { hsmsPath } from '@lockholm/keys/hsm-host/files';
import { VOLUME_HOST } from '@lockholm/keys/volume-host/layout';

/**
 * Whether the folder has a server's data. If so, a missing seal must not be replaced by a new one, which
 * could not decrypt the data.
 */
export const holdsData = (data: string): boolean =>
  ['lockholm.db', 'journal'].some((name) => existsSync(join(data, name)));

/** Returns the kind of machine that has used a data folder, or undefined if it is unused. */
export function findFolderUser(data: string): HostKind | 'server' | undefined {
  if (holdsData(data)) return 'server';
  if (existsSync(hsmsPath(data))) return HSM_HOST;
  return [HSM_HOST, VOLUME_HOST, KEY_HOST].find(({ mark }) => existsSync(join(data, mark)));
}

/** Throws DataFolderError if another kind of machine than `claimant` has used the folder. */
export function requireOwnFolder(data: string, claimant: HostKind | 'server'): void {
  const user = findFolderUser(data) ?? claimant;
  if (user === claimant) return;
  const title = user === 'server' ? 'a server' : `a host of ${user.noun}s`;
  throw new DataFolderError(
    'foreign',
    `${data} is the data folder of ${title}: choose another one with --data`,
  );
}

/** Opens and locks the folder of a host. Rejects with DataFolderError. */
export async function claimFolder(folder: string, kind: HostKind) {
  const { path: data } = await openDataFolder(folder);
  requireOwnFolder(data, kind);
  return { data, unlock: await lockDataFolder(data, 'lock') };
}
