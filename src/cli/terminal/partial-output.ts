/**
 * Names the file in which a command writes its output until that is complete, and removes those that killed
 * commands have left. The name contains `lockholm`, so that a user's own `report.2024.new` is never removed.
 */
import { lstat, readdir, unlink } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';

export const partialPathOf = (output: string, pid: number = process.pid): string =>
  `${output}.lockholm.${pid}.new`;

/** Removes the partial files of `output` whose processes have ended, as far as this user may. */
export async function removeAbandonedOutputs(output: string): Promise<void> {
  const folder = dirname(output);
  // A user may be allowed to write to a folder, but not to list it.
  for (const name of await readdir(folder).catch(() => [])) {
    const pid = Number(name.split('.').at(-2));
    if (pid > 0 && name === partialPathOf(basename(output), pid))
      await removeIfAbandoned(join(folder, name), pid).catch(() => undefined);
  }
}

async function removeIfAbandoned(path: string, pid: number): Promise<void> {
  try {
    process.kill(pid, 0);
  } catch (error) {
    // If the ID now belongs to another user's process, that process has not written a file of this user.
    const hasEnded =
      (error as NodeJS.ErrnoException).code === 'ESRCH' || (await lstat(path)).uid === process.getuid?.();
    if (hasEnded) await unlink(path);
  }
}
