/** A repository in a folder. Its file system must support hard links, which make `publish` exclusive. */

import type { Dirent, Stats } from 'node:fs';
import type { FileHandle } from 'node:fs/promises';
import { constants, lchown, link, mkdir, open, readdir, rmdir, stat, statfs, unlink } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { messageOf } from '../../../base/errors.ts';
import { syncFile, syncFolder, writeWhole } from '../../../base/files/durable-file.ts';
import { actAsOwner } from '../../../base/files/folder-owner.ts';
import { ignoreMissing, listIfExists } from '../../../base/files/missing-files.ts';
import { TaskQueue } from '../../../base/scheduling/task-queue.ts';
import { BackupError, damagedFile } from '../errors.ts';
import type { WritableRepository } from './repository.ts';
import { IDENTITY_FILE, identityText, newUpload, putFile } from './repository.ts';
import { backupReserveOf } from './reserve.ts';

/** Uploads are flushed at this interval, so that the final flush is not mistaken for a hung disk. */
const FLUSH_BYTES = 16 * 1024 * 1024;

const RESERVED_FILES = 1000;

/** Joins a path that was read from a repository to a folder. Throws if it could leave the folder. */
export function pathWithin(folder: string, path: string): string {
  if (path.split('/').some((part) => part === '' || part === '.' || part === '..'))
    throw new BackupError('damaged', `the backup names the invalid path ${path}`);
  return join(folder, path);
}

function ignoreExisting(error: NodeJS.ErrnoException): false {
  if (error.code !== 'EEXIST') throw error;
  return false;
}

/** A symbolic link in place of an upload would redirect the write to any file of the server. */
const APPEND = constants.O_WRONLY | constants.O_NOFOLLOW;

/**
 * Reports an I/O error as `unavailable`, not `damaged`, because the file may be readable once its disk is
 * back. Callers skip damaged files. If a disk that drops out counted as damage, a restore would lose content,
 * and pruning could remove a snapshot.
 */
const explainReadError =
  (name: string) =>
  (error: NodeJS.ErrnoException): never => {
    if (error.code === 'EIO')
      throw new BackupError(
        'unavailable',
        `${name} cannot be read, because its disk reports an I/O error: check the disk, and mount it again. ` +
          'If the error stays, copy the readable files to another disk, and use that copy',
        error,
      );
    throw ['EBADMSG', 'ELOOP', 'ENOTDIR'].includes(error.code ?? '') ? damagedFile(name) : error;
  };

export function folderRepository(root: string): WritableRepository {
  const pathOf = (name: string): string => pathWithin(root, name);
  const remove = (name: string): Promise<void> => unlink(pathOf(name)).catch(ignoreMissing);

  /** Folders are created on demand, because copying tools drop empty ones. */
  async function ensureFolder(folder: string): Promise<void> {
    if (folder === '.' || (await stat(pathOf(folder)).catch(ignoreMissing))) return;
    // Fail if the repository is not mounted, instead of writing into the empty mount point.
    await stat(pathOf(IDENTITY_FILE));
    await ensureFolder(dirname(folder));
    await mkdir(pathOf(folder), { mode: 0o700 }).catch(ignoreExisting);
    await syncFolder(dirname(pathOf(folder)));
  }
  const folders = new TaskQueue();

  const repository: WritableRepository = {
    remove,
    // A folder is not encrypted.
    outline: async () => undefined,
    removeEarlierCopies: async () => undefined,
    async spaceForContent() {
      const { bavail, blocks, bsize, files, ffree } = await statfs(root);
      // Some network file systems report no size.
      if (blocks === 0) return Number.MAX_SAFE_INTEGER;
      if (files > 0 && ffree < RESERVED_FILES) return 0;
      return Math.max(0, bavail * bsize - backupReserveOf(blocks * bsize));
    },
    async probe() {
      const upload = newUpload('');
      await repository.append(upload, 0, Buffer.alloc(4096));
      await remove(upload.id);
    },
    list: async (folder) => (await listIfExists(pathOf(folder))).map((name) => `${folder}/${name}`).sort(),
    async size(name) {
      const found = await stat(pathOf(name)).catch(ignoreMissing).catch(explainReadError(name));
      // Opening a named pipe would block for ever.
      if (found?.isFile() === false) throw damagedFile(name);
      return found?.size;
    },
    async read(name, at, size) {
      await using file = await open(pathOf(name), 'r').catch(explainReadError(name));
      return await readUpTo(file, at, size).catch(explainReadError(name));
    },
    async append({ id: upload }, at, bytes) {
      if (at === 0) await ensureFolder(dirname(upload));
      await using file = await open(pathOf(upload), at === 0 ? 'wx' : APPEND, 0o600);
      await writeWhole(file, Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length), at);
      if ((at % FLUSH_BYTES) + bytes.length >= FLUSH_BYTES) await file.datasync();
    },
    async publish({ id: upload, name }) {
      await syncFile(pathOf(upload));
      await folders.run(() => ensureFolder(dirname(name)));
      const isNew = await link(pathOf(upload), pathOf(name)).then(() => true, ignoreExisting);
      await syncFolder(dirname(pathOf(name)));
      await remove(upload);
      return isNew;
    },
  };
  return repository;
}

/**
 * Removes a folder with all its content, one file at a time, and calls `progress` after each. Symbolic links
 * in it are not followed. The identity goes last, so that an interrupted removal can be repeated.
 */
export async function removeFolder(folder: string, progress: () => void): Promise<void> {
  const entries = await readdir(folder, { withFileTypes: true });
  const rank = ({ name }: Dirent): number => (name === IDENTITY_FILE ? 1 : 0);
  for (const entry of entries.sort((a, b) => rank(a) - rank(b))) {
    const path = join(folder, entry.name);
    await (entry.isDirectory() ? removeFolder(path, progress) : unlink(path)).catch(ignoreMissing);
    progress();
  }
  await rmdir(folder);
}

/** Reads `size` bytes, or fewer at the end of the file. */
export async function readUpTo(file: FileHandle, at: number, size: number): Promise<Buffer> {
  const buffer = Buffer.allocUnsafe(size);
  let done = 0;
  while (done < size) {
    const { bytesRead } = await file.read(buffer, done, size - done, at + done);
    if (bytesRead === 0) break;
    done += bytesRead;
  }
  return buffer.subarray(0, done);
}

/**
 * Creates an empty repository in a new or empty folder. It belongs to `owner`, which only root can pass, or
 * else to the folder's owner. Rejects with BackupError `target`.
 */
export async function initRepository(
  root: string,
  id: string,
  owner?: Pick<Stats, 'uid' | 'gid'>,
): Promise<void> {
  try {
    await mkdir(root, { mode: 0o700 }).catch(ignoreExisting);
    if ((await readdir(root)).some((name) => name !== 'lost+found')) throw new Error('it is not empty');
    if (owner !== undefined) await lchown(root, owner.uid, owner.gid);
    using _asOwner = actAsOwner(root);
    await mkdir(join(root, 'partial'), { mode: 0o700 });
    await putFile(folderRepository(root), IDENTITY_FILE, identityText(id));
    await syncFolder(dirname(root));
  } catch (error) {
    const advice = 'Name a new or empty folder that this user can write, on a file system with hard links';
    throw new BackupError('target', `${root} cannot be used: ${messageOf(error)}. ${advice}`, error);
  }
}
