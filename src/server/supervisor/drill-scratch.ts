/**
 * Creates and removes the temporary folder that a restore drill restores into.
 *
 * The copy is encrypted like the data folder, but if it were forgotten, it would preserve keys that are later
 * destroyed. So the drill removes the copy when it ends. If the drill is killed, a cleaner process removes
 * it. After a power failure, the next drill or server start removes it, and finds it through the link `drill`
 * in the data folder.
 */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { lstat, mkdir, readlink, rm, symlink } from 'node:fs/promises';
import { basename, join, resolve } from 'node:path';
import { randomUUID } from '@lockholm/base/crypto/random';
import { DataFolderError } from '@lockholm/base/files/data-folder';
import { lockDataFolder } from '@lockholm/base/files/data-lock';
import { syncFolder } from '@lockholm/base/files/durable-file';
import { ignoreMissing } from '@lockholm/base/files/missing-files';
import { hardened } from '@lockholm/base/processes/hardening';

const PREFIX = 'lockholm-drill-';
const linkPath = (data: string): string => join(data, 'drill');
const hasLink = async (data: string) => (await lstat(linkPath(data)).catch(ignoreMissing))?.isSymbolicLink();

/**
 * The script of the cleaner process. Its standard input closes when the drill ends. The drill's child
 * processes may write for a moment longer, so the removal is repeated.
 */
const CLEANER = `
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => {});
  const remove = () => fs.rm(process.argv[1], { recursive: true, force: true, maxRetries: 5 }, () => {});
  process.stdin.resume().on('close', () => [0, 1000, 5000].forEach((ms) => setTimeout(remove, ms)));`;

/**
 * Creates a private folder in `parent`, which `closing` removes. Rejects if another drill uses the data
 * folder.
 */
export async function createScratch(data: string, parent: string, closing: AsyncDisposableStack) {
  const unlock = await tryLock(data);
  if (unlock === undefined)
    throw new Error(`Another drill is running on ${data}, or a retrieval. Wait until it has ended.`);
  closing.defer(unlock);
  await removeScratch(data);
  const folder = join(parent, PREFIX + randomUUID());
  const cleaner = spawn(process.execPath, hardened(['--eval', CLEANER, folder]), {
    detached: true,
    env: {},
    stdio: ['pipe', 'ignore', 'ignore'],
  });
  await once(cleaner, 'spawn');
  closing.defer(() => void cleaner.kill('SIGKILL'));
  closing.defer(() => removeScratch(data));
  // If the data folder is moved or copied, a relative link still leads to the copy in it, and to no other.
  await symlink(parent === data ? basename(folder) : folder, linkPath(data));
  await syncFolder(data);
  await mkdir(folder, { mode: 0o700 });
  return folder;
}

/** Removes the copy that a drill left behind, unless that drill is still running. */
export async function removeAbandonedScratch(data: string): Promise<void> {
  const unlock = (await hasLink(data)) && (await tryLock(data));
  if (unlock) await removeScratch(data).finally(unlock);
}

const tryLock = (data: string) =>
  lockDataFolder(data, 'drill-lock').catch((error: unknown) => {
    if (error instanceof DataFolderError && error.code === 'locked') return undefined;
    throw error;
  });

async function removeScratch(data: string): Promise<void> {
  if (!(await hasLink(data))) return;
  const folder = await readlink(linkPath(data));
  if (basename(folder).startsWith(PREFIX))
    await rm(resolve(data, folder), { recursive: true, force: true, maxRetries: 5 });
  await rm(linkPath(data));
}
