/**
 * Replaces src/base/program-file.ts in the process of a quick test. Engines, HSMs and threads then start from
 * the tested build, instead of loading hundreds of source files each.
 */
import { dirname, join } from 'node:path';
import type * as original from '../../src/base/program-file.ts';

export * from '../../src/base/program-file.ts';

const { TESTED_PROGRAM } = process.env;
if (TESTED_PROGRAM === undefined) throw new Error('TESTED_PROGRAM is not set. Run tests with: npm test');

export const programFolder = dirname(TESTED_PROGRAM);
export const programFile: typeof original.programFile = (program) => join(programFolder, `${program}.js`);
