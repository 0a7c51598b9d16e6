/**
 * Locates the entry points of Lockholm's processes and threads. In a clone they are TypeScript files. The published
 * package has one JavaScript file for each, with common code in `shared/` (tools/build.mjs).
 */
import { extname, join } from 'node:path';

/** `src/` in a clone, `dist/` in an installation. This module is one folder below it in both. */
export const programFolder = join(import.meta.dirname, '..');

/** All entry points except `main`, which starts them. */
export const programs = [
  'engine/main',
  'hsm/main',
  'hsm-host/main',
  'hsm-host/broker/main',
  'volume-host/main',
  'server/front',
  'seal/supervisor/device-main',
  'services/s3/content/body-worker',
  'custody/thread/worker',
  'backup/repository/main',
  'platform/database/sqlite/worker',
  'platform/database/sqlite/erase-worker',
] as const;

/** Returns the absolute path of an entry point: a `.ts` file in a clone, a JavaScript file in an installation. */
export const programFile = (program: (typeof programs)[number]): string =>
  join(programFolder, `${program}${extname(import.meta.filename)}`);
