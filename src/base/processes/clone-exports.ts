import { basename, join } from 'node:path';
import { programFolder } from '../program-file.ts';
import { quoteLinesForShell as quote } from '../text/printable.ts';

/**
 * Whether this program runs from a Git clone: from the clone's own build (tools/bootstrap/program.mjs) or its
 * sources.
 */
const isClone = /^(?:src$|dist\.clone-)/.test(basename(programFolder));

/**
 * Returns the shell line that puts a Git clone's `lockholm` command on the PATH, and points it at the data
 * folder `data`. Returns undefined for an installed program.
 */
export const gitCloneShellSetup = (data: string): string | undefined =>
  isClone
    ? `export PATH=${quote(join(programFolder, '..', 'bin'))}:"$PATH" LOCKHOLM_DATA=${quote(data)}`
    : undefined;
