/**
 * Brings a single server whose data was rolled back up to date, by replacing its data with a restore of its
 * backup repository.
 *
 * `lockholm recover` restores into `recovering/ready`. The next API process swaps that with the current data
 * before it opens anything. Each step is a rename, so after a kill the next start continues the swap. The
 * replaced data is kept, because it may have objects that are in no recovery point.
 */
import { existsSync } from 'node:fs';
import { mkdir, readdir, readlink, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { replacedPath } from '@lockholm/base/files/data-files';
import { replaceFileDurably, syncFolder } from '@lockholm/base/files/durable-file';
import { isReplacing, movingPath, REPLACED_ENTRIES, readyPath, recoveringPath } from './recovery-files.ts';

/** Swaps in the restored data, if any is waiting. The caller MUST hold the lock of the data folder. */
export async function replaceData(data: string): Promise<void> {
  if (!isReplacing(data)) return;
  if (existsSync(readyPath(data))) {
    await mkdir(replacedPath(data), { recursive: true, mode: 0o700 });
    await moveEntries(data, replacedPath(data), (name) => REPLACED_ENTRIES.test(name));
    await rename(readyPath(data), movingPath(data));
    await syncFolder(recoveringPath(data));
  }
  await moveEntries(movingPath(data), data, (name) => name !== 'VERSION');
  await rm(recoveringPath(data), { recursive: true });
  await syncFolder(data);
}

async function moveEntries(from: string, to: string, isMoved: (name: string) => boolean): Promise<void> {
  for (const entry of await readdir(from, { withFileTypes: true })) {
    const move = entry.isSymbolicLink() ? recordLink : rename;
    if (isMoved(entry.name)) await move(join(from, entry.name), join(to, entry.name));
  }
  for (const folder of [to, from]) await syncFolder(folder);
}

/**
 * Replaces a symbolic link with a file that contains its target, because the sandbox forbids moving links.
 */
async function recordLink(link: string, to: string): Promise<void> {
  await replaceFileDurably(`${to}.link`, `${await readlink(link)}\n`, 0o600);
  await rm(link);
}
