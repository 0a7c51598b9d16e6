/**
 * Locates the entry points of Lockholm's processes and threads. In the sources they are TypeScript files. A
 * build has one JavaScript file for each, with common code in `shared/` (tools/release/build.ts).
 */
import { extname, join } from 'node:path';

/** `src/`, or the folder of a build, beside package.json. This module is one folder below it in both. */
export const programFolder = join(import.meta.dirname, '..');

/** All entry points except `main`, which starts them. */
export const programs = [
  'base/processes/launcher',
  'keys/engine/main',
  'keys/hsm/main',
  'keys/hsm-host/main',
  'keys/hsm-host/broker/main',
  'keys/volume-host/main',
  'server/api-process/main',
  'operator/init/check-main',
  'keys/seal/device-main',
  's3/content/body-worker',
  'custody-report/thread/worker',
  'backup/repository/main',
  'platform/database/sqlite/worker',
  'platform/database/sqlite/erase-worker',
  'platform/database/sqlite/checkpoint-worker',
  'platform/database/sqlite/integrity-worker',
] as const;

/** Returns the absolute path of an entry point: a `.ts` file in the sources, a JavaScript file in a build. */
export const programFile = (program: 'main' | (typeof programs)[number]): string =>
  join(programFolder, `${program}${extname(import.meta.filename)}`);
