/** Writes files atomically and durably, so that both their content and their name survive a power cut. */
import { closeSync, constants, fstatSync, fsyncSync, openSync, type Stats, statSync } from 'node:fs';
import { copyFile, type FileHandle, link, open, readFile, rename, rm, unlink } from 'node:fs/promises';
import { dirname } from 'node:path';
import { ignoreMissing } from './missing-files.ts';

/** Syncs a folder's entries, so that file creations, renames and removals survive a power cut. */
export async function syncFolder(path: string): Promise<void> {
  // Windows, where only client commands run, cannot sync a folder.
  if (process.platform === 'win32') return;
  const handle = await open(path, 'r');
  try {
    await handle.sync();
  } finally {
    await handle.close();
  }
}

/** Like `syncFolder`, for a caller that cannot wait for a promise. */
export function syncFolderNow(path: string): void {
  const folder = openSync(path, 'r');
  try {
    fsyncSync(folder);
  } finally {
    closeSync(folder);
  }
}

/**
 * Throws if the file at `path` is no longer the one that was opened. If the file was removed or replaced,
 * anything written to it is lost when it is closed. The check is synchronous because it takes less time than
 * a call to another thread.
 */
export function checkNotReplaced(path: string, opened: FileHandle): void {
  const named = statSync(path, { bigint: true, throwIfNoEntry: false });
  const { dev, ino } = fstatSync(opened.fd, { bigint: true });
  if (named?.ino !== ino || named.dev !== dev)
    throw new Error(`${path} is no longer there: it was removed or replaced while it was written`);
}

/** Makes a file's content durable. */
export async function syncFile(path: string): Promise<void> {
  const handle = await open(path, 'r+');
  try {
    await handle.sync();
  } finally {
    await handle.close();
  }
}

/**
 * The flag that makes each write return once it is durable, or 0 where the system has none. It saves a second
 * call to the thread pool.
 */
export const syncsOnWrite = process.platform === 'linux' ? constants.O_DSYNC : 0;

/**
 * Writes all bytes, or rejects. On an almost full disk, a single write stores only a part of them and reports
 * no error.
 */
export async function writeWhole(file: FileHandle, bytes: Uint8Array, position: number): Promise<void> {
  for (let at = 0; at < bytes.length; ) {
    const { bytesWritten } = await file.write(bytes, at, bytes.length - at, position + at);
    if (bytesWritten === 0) throw new Error('nothing was written');
    at += bytesWritten;
  }
}

/** Writes to a file that was opened with `syncsOnWrite`, and resolves when the bytes are durable. */
export async function writeDurably(file: FileHandle, bytes: Buffer, position: number): Promise<void> {
  await writeWhole(file, bytes, position);
  if (syncsOnWrite === 0) await file.datasync();
}

/** The content of a file. If an iterable throws, writing has failed. */
type Content = Uint8Array | string | AsyncIterable<Uint8Array>;

/**
 * Atomically creates or replaces `path`: a reader sees either the old or the new content. `mode` is applied
 * regardless of the umask. If writing fails, the old content is intact and the temporary file is removed.
 *
 * @param owner The user and group that the file gets before it appears. The default is those of the process.
 */
export const replaceFileDurably = (
  path: string,
  bytes: Content,
  mode: number,
  owner?: Owner,
): Promise<void> => placeFile(path, bytes, mode, rename, { owner });

/** Like `replaceFileDurably`, but rejects if `path` exists. */
export const createFileDurably = (path: string, bytes: Content, mode: number): Promise<void> =>
  placeFile(path, bytes, mode, renameUnlessTaken);

/** Like `replaceFileDurably` or `createFileDurably`, for a caller that names the temporary file. */
export const writeFileDurably = (
  path: string,
  bytes: Content,
  mode: number,
  { temporary, mayReplace }: { readonly temporary: string; readonly mayReplace: boolean },
): Promise<void> => placeFile(path, bytes, mode, mayReplace ? rename : renameUnlessTaken, { temporary });

async function renameUnlessTaken(temporary: string, path: string): Promise<void> {
  // Unlike a rename, a link never replaces a file. FAT, which most removable disks have, has no links.
  await link(temporary, path).catch(() => copyFile(temporary, path, constants.COPYFILE_EXCL));
  await syncFile(path);
  await rm(temporary);
}

type Owner = Pick<Stats, 'uid' | 'gid'>;

/** Changes the owner only if it differs, because some file systems reject every `chown`. */
async function setOwner(file: FileHandle, { uid, gid }: Owner): Promise<void> {
  const current = await file.stat();
  if (current.uid !== uid || current.gid !== gid) await file.chown(uid, gid);
}

async function placeFile(
  path: string,
  bytes: Content,
  mode: number,
  place: (temporary: string, path: string) => Promise<void>,
  { owner, temporary = `${path}.${process.pid}.new` }: { owner?: Owner | undefined; temporary?: string } = {},
): Promise<void> {
  await unlink(temporary).catch(ignoreMissing);
  try {
    const handle = await open(temporary, 'wx', mode);
    try {
      if (owner !== undefined) await setOwner(handle, owner);
      await handle.chmod(mode);
      await handle.writeFile(bytes);
      await handle.sync();
    } finally {
      await handle.close();
    }
    await place(temporary, path);
  } catch (error) {
    await rm(temporary, { force: true });
    throw error;
  }
  await syncFolder(dirname(path));
}

/**
 * Returns the text of a file, or undefined if there is no such file. Rejects with any other error of the
 * system.
 */
export const readFileIfExists = (path: string): Promise<string | undefined> =>
  readFile(path, 'utf8').catch(ignoreMissing);
