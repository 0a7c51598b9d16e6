/**
 * Implements `--data :memory:`, a data folder that lasts for one run. It is created in /dev/shm if that has
 * enough space, so that commits do not wait for a disk, and otherwise in the system's temporary folder.
 */
import { accessSync, constants, mkdtempSync, readdirSync, rmSync, statfsSync } from 'node:fs';
import { join } from 'node:path';
import { findTemporaryFolder, SHARED_MEMORY } from '@lockholm/base/files/temporary-folder';
import type { RunningServer } from './running-server.ts';

/** The free bytes required in /dev/shm. Containers often have only 64 MiB there, too little for objects. */
const MIN_FREE_BYTES = 1024 ** 3;
const NAME = /^lockholm-run-([0-9]+)-/;

/**
 * Calls `serve` with a new temporary data folder, and removes the folder when the server stops or fails to
 * start.
 */
export async function inTemporaryFolder(
  serve: (data: string) => Promise<RunningServer>,
): Promise<RunningServer> {
  const parent = hasFreeSpace(SHARED_MEMORY) ? SHARED_MEMORY : findTemporaryFolder();
  removeAbandoned(parent);
  const folder = mkdtempSync(join(parent, `lockholm-run-${process.pid}-`));
  const remove = (): void => rmSync(folder, { recursive: true, force: true });
  try {
    const served = await serve(join(folder, 'data'));
    return { ...served, stopped: served.stopped.finally(remove) };
  } catch (error) {
    remove();
    throw error;
  }
}

function hasFreeSpace(folder: string): boolean {
  try {
    accessSync(folder, constants.W_OK);
    const { bavail, bsize } = statfsSync(folder);
    return bavail * bsize >= MIN_FREE_BYTES;
  } catch {
    return false;
  }
}

/** Removes the folders that killed servers left behind. */
function removeAbandoned(parent: string): void {
  for (const name of readdirSync(parent)) {
    const pid = Number(NAME.exec(name)?.[1] ?? 0);
    if (pid === 0 || isRunning(pid)) continue;
    try {
      rmSync(join(parent, name), { recursive: true, force: true });
    } catch {
      // Skip a folder that cannot be removed, because it belongs to another user.
    }
  }
}

function isRunning(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return true;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code !== 'ESRCH';
  }
}
