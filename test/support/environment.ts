import { join } from 'node:path';
import { compileCacheOf } from '../../tools/bootstrap/program.mjs';

/**
 * The program `lockholm`: from source, or bundled with check-bounds.ts where `npm test` has built it. That
 * starts faster.
 */
export const lockholmMain =
  process.env.TESTED_PROGRAM ?? join(import.meta.dirname, '..', '..', 'src', 'main.ts');

/** Benchmarks and coverage run without a cache. */
const NODE_COMPILE_CACHE =
  process.env.NODE_COMPILE_CACHE && (compileCacheOf(lockholmMain) ?? process.env.NODE_COMPILE_CACHE);

/** The complete environment of the programs that tests start. */
export const programEnvironment: Readonly<Record<string, string>> = {
  // programs.ts extends the PATH after this module has loaded.
  get PATH() {
    return process.env.PATH ?? '';
  },
  ...(NODE_COMPILE_CACHE !== undefined && { NODE_COMPILE_CACHE }),
};
