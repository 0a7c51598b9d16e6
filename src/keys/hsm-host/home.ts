/**
 * The *home* of the server's own HSMs: the folder with their stores and rollback marks. The sandbox cannot
 * hide a part of the data folder from the front, so the home is outside it, if possible
 * (docs/internals/decisions/confinement.md).
 */
import { statSync } from 'node:fs';
import { join } from 'node:path';
import { hsmsPath } from './files.ts';

/** The server's settings of these names. */
interface Places {
  readonly data: string;
  readonly hsmFiles: string | null;
  readonly store: string | null;
}

const besideData = (data: string): string => `${data}-hsm-files`;

/** Returns where the home belongs. A node has no HSMs of its own. */
export const wantedHsmHome = ({ data, hsmFiles, store }: Places): string =>
  store === null ? (hsmFiles ?? besideData(data)) : data;

/** Returns where the home is now. Nothing that the front can write has a part in that. */
export function findHsmHome(places: Places): string {
  const { data } = places;
  const wanted = wantedHsmHome(places);
  return wanted === data ? data : ([wanted, besideData(data)].find(isHome) ?? data);
}

/** The front can change modes, so a folder that cannot be searched counts as a home. */
function isHome(folder: string): boolean {
  try {
    statSync(hsmsPath(folder));
    return true;
  } catch (error) {
    return !['ENOENT', 'ENOTDIR', 'ENAMETOOLONG'].includes((error as NodeJS.ErrnoException).code ?? '');
  }
}

/** Returns the file by which the sandbox excludes a separate home, and measures access to it. */
export function hsmHomeProbes(places: Places): readonly string[] {
  const home = findHsmHome(places);
  return home === places.data ? [] : [join(home, 'VERSION')];
}
