/** Sinks that overwrite damaged or missing object content in the data folder, for repairs from the backup. */

import { constants } from 'node:fs';
import { mkdir, open, rename, rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { syncFolder, writeWhole } from '@lockholm/base/files/durable-file';
import type { Sink } from '../envelope/sealed-bytes.ts';
import { FileSink } from './file-bytes.ts';

/** The temporary file of a repair. One name is enough, because repairs run one at a time. */
const TEMPORARY = 'repair.new';

/** Returns a sink that atomically replaces the file when it finishes. */
export async function rewriteFile(path: string): Promise<Sink> {
  const temporary = join(dirname(path), '..', TEMPORARY);
  await mkdir(dirname(path), { recursive: true, mode: 0o700 });
  await rm(temporary, { force: true });
  const file = new FileSink(temporary);
  return {
    write: (...parts) => file.write(...parts),
    abort: () => file.abort(),
    async finish() {
      await file.finish();
      await rename(temporary, path);
      await syncFolder(dirname(path));
    },
  };
}

/**
 * Returns a sink that overwrites a pack (a file that small objects share) from offset `at` when it finishes.
 * A missing pack is created as a sparse file.
 */
export function rewriteRange(path: string, at: number): Sink {
  const chunks: Buffer[] = [];
  return {
    write: async (...parts) => void chunks.push(Buffer.concat(parts)),
    abort: async () => undefined,
    async finish() {
      await mkdir(dirname(path), { recursive: true, mode: 0o700 });
      const flags = constants.O_WRONLY | constants.O_CREAT | constants.O_NOFOLLOW | constants.O_NONBLOCK;
      await using file = await open(path, flags, 0o600);
      await writeWhole(file, Buffer.concat(chunks), at);
      await file.datasync();
      await syncFolder(dirname(path));
    },
  };
}
