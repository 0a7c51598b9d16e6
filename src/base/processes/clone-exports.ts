import { basename, join } from 'node:path';
import { programFolder } from '../program-file.ts';
import { quoteLinesForShell as quote } from '../text/printable.ts';

/** A clone runs its own build (tools/bootstrap/program.mjs), or else its sources. */
const isClone = /^(?:src$|dist\.clone-)/.test(basename(programFolder));

/**
 * Nothing puts a clone's `lockholm` on the path. Returns the shell line after which it runs in any folder,
 * for the server on `data`. Returns undefined in an installation.
 */
export const cloneExports = (data: string): string | undefined =>
  isClone
    ? `export PATH=${quote(join(programFolder, '..', 'bin'))}:"$PATH" LOCKHOLM_DATA=${quote(data)}`
    : undefined;
