/**
 * Helpers for folders that change while they are read: any name from a listing may be gone by the time it is
 * used.
 */
import { readdir, stat } from 'node:fs/promises';

/** Whether a system call failed because a file or folder does not exist. */
export const isMissingFile = (error: unknown): boolean => (error as NodeJS.ErrnoException).code === 'ENOENT';

/** A handler for `catch` that returns undefined if the file does not exist, and rethrows any other error. */
export function ignoreMissing(error: unknown): undefined {
  if (!isMissingFile(error)) throw error;
}

/**
 * Whether a file is known to exist. Landlock restricts listing and opening, but not this check.
 */
export const isPresent = (path: string): Promise<boolean> =>
  stat(path).then(
    () => true,
    () => false,
  );

/** Returns the names in a folder, or none if it has been removed. */
export const listIfExists = async (folder: string): Promise<readonly string[]> =>
  (await readdir(folder).catch(ignoreMissing)) ?? [];
