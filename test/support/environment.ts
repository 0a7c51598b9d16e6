import { join } from 'node:path';

/** The complete environment of the programs that tests start. */
const { NODE_COMPILE_CACHE } = process.env;

export const programEnvironment: Readonly<Record<string, string>> = {
  // programs.ts extends the PATH after this module has loaded.
  get PATH() {
    return process.env.PATH ?? '';
  },
  ...(NODE_COMPILE_CACHE !== undefined && { NODE_COMPILE_CACHE }),
};

/**
 * The program `lockholm`: from source, or bundled with check-bounds.ts where `npm test` has built it. That
 * starts faster.
 */
export const lockholmMain =
  process.env.TESTED_PROGRAM ?? join(import.meta.dirname, '..', '..', 'src', 'main.ts');
