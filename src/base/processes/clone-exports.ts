import { basename, join } from 'node:path';
import { programFolder } from '../program-file.ts';
import { quoteLinesForShell as quote } from '../text/printable.ts';

/**
 * Nothing puts a clone's `lockholm` on the path. Returns the shell line after which it runs in any folder,
 * for the server on `data`. Returns undefined in an installation.
 */
export const cloneExports = (data: string): string | undefined =>
  basename(programFolder) === 'src'
    ? `export PATH=${quote(join(programFolder, '..', 'bin'))}:"$PATH" LOCKHOLM_DATA=${quote(data)}`
    : undefined;
