/**
 * A backup repository in a folder. Its file system must support hard links, which `publish` uses to name a
 * file atomically without overwriting an existing one.
 */

import type { Dirent, Stats } from 'node:fs';
import {
  constants,
  type FileHandle,
  lchown,
  link,
  mkdir,
  open,
  readdir,
  rename,
  rmdir,
  stat,
  statfs,
  unlink,
} from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { messageOf } from '@lockholm/base/errors';
import { AlignedBuffers, DirectIo, isAligned } from '@lockholm/base/files/direct-io';
import { syncFile, syncFolder, writeWhole } from '@lockholm/base/files/durable-file';
import { actAsOwner } from '@lockholm/base/files/folder-owner';
import { ignoreMissing, listIfExists } from '@lockholm/base/files/missing-files';
import { TaskQueue } from '@lockholm/base/scheduling/task-queue';
import { BackupError } from '../errors.ts';
import { COPY_CHUNK } from './copies.ts';
import { folderReader, pathWithin } from './folder-reader.ts';
import { IDENTITY_FILE, identityText } from './identity.ts';
import type { WritableRepository } from './repository.ts';
import { isObjectCopy, newUpload, putFile } from './repository.ts';
import { BULK_RESERVES } from './reserve.ts';
import { backupReserveOf } from './reserve-size.ts';

/** Uploads are flushed at this interval, so that the final flush is not mistaken for a hung disk. */
const FLUSH_BYTES = 16 * 1024 * 1024;

/**
 * The content of objects and volumes is not backed up while the file system has fewer free inodes than this.
 */
const RESERVED_FILES = 1000;

function ignoreExisting(error: NodeJS.ErrnoException): false {
  if (error.code !== 'EEXIST') throw error;
  return false;
}

/**
 * The flags for appending. They refuse a symbolic link, which would redirect the write to any file of the
 * server.
 */
const APPEND = constants.O_WRONLY | constants.O_NOFOLLOW;

const MAX_IDLE_BUFFERS = 4;
const chunkBuffers = new AlignedBuffers(COPY_CHUNK, MAX_IDLE_BUFFERS);

/** Writes with direct I/O. A chunk that another process has sent is first copied to aligned memory. */
async function writeDirectly(file: FileHandle, bytes: Uint8Array, at: number): Promise<void> {
  using aligned = bytes.length === COPY_CHUNK && !isAligned(bytes) ? chunkBuffers.borrow() : undefined;
  aligned?.bytes.set(bytes);
  await using direct = new DirectIo(file);
  await direct.write(aligned?.bytes ?? bytes, at);
}

export function folderRepository(root: string): WritableRepository {
  const pathOf = (name: string): string => pathWithin(root, name);
  const remove = (name: string): Promise<void> => unlink(pathOf(name)).catch(ignoreMissing);

  /** Creates a folder of the repository if it is missing, because copying tools drop empty folders. */
  async function ensureFolder(folder: string): Promise<void> {
    if (folder === '.' || (await stat(pathOf(folder)).catch(ignoreMissing))) return;
    // Fail if the repository is not mounted, instead of writing into the empty mount point.
    await stat(pathOf(IDENTITY_FILE)).catch((error: unknown) =>
      stat(pathOf('points')).catch(() => Promise.reject(error)),
    );
    await ensureFolder(dirname(folder));
    await mkdir(pathOf(folder), { mode: 0o700 }).catch(ignoreExisting);
    await syncFolder(dirname(pathOf(folder)));
  }
  const folders = new TaskQueue();

  const repository: WritableRepository = {
    ...folderReader(root),
    remove,
    // In a folder, only rows and the audit log are encrypted (encrypted-records.ts). Every seal can read the
    // summaries and the copies of content, so no outlines are needed, and a rotation leaves no copy behind.
    outline: async () => undefined,
    removeEarlierCopies: async () => undefined,
    keepsVersions: async () => false,
    async spaceForContent(isBulk = false) {
      const { bavail, blocks, bsize, files, ffree } = await statfs(root);
      // Some network file systems report no size.
      if (blocks === 0) return Number.MAX_SAFE_INTEGER;
      if (files > 0 && ffree < RESERVED_FILES) return 0;
      return bavail * bsize - backupReserveOf(blocks * bsize) * (isBulk ? BULK_RESERVES : 1);
    },
    // One sync is enough, because the file was synced when it was created, and has no content. A power cut
    // before that sync leaves the earlier name, as a crash before the call would.
    async moveMarker(from, to) {
      const isMoved = await rename(pathOf(from), pathOf(to)).then(() => true, ignoreMissing);
      if (isMoved) await syncFolder(dirname(pathOf(to)));
      return isMoved ?? false;
    },
    async probe() {
      const upload = newUpload('');
      await repository.append(upload, 0, Buffer.alloc(4096));
      await remove(upload.id);
    },
    list: async (folder) => (await listIfExists(pathOf(folder))).map((name) => `${folder}/${name}`).sort(),
    async append({ id: upload, name }, at, bytes) {
      if (at === 0) await ensureFolder(dirname(upload));
      await using file = await open(pathOf(upload), at === 0 ? 'wx' : APPEND, 0o600);
      await (isObjectCopy(name) ? writeDirectly : writeWhole)(file, bytes, at);
      if ((at % FLUSH_BYTES) + bytes.length >= FLUSH_BYTES) await file.datasync();
    },
    async publish({ id: upload, name, replaces }) {
      await syncFile(pathOf(upload));
      await folders.run(() => ensureFolder(dirname(name)));
      const isNew = await (replaces ? rename : link)(pathOf(upload), pathOf(name)).then(
        () => true,
        ignoreExisting,
      );
      await syncFolder(dirname(pathOf(name)));
      await remove(upload);
      return isNew;
    },
  };
  return repository;
}

/**
 * Removes a folder with all its content, one file at a time, and calls `progress` after each. Symbolic links
 * in it are not followed. The identity file is removed last, so that an interrupted removal can be repeated.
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

/**
 * Creates an empty repository in a new or empty folder. The repository belongs to `owner` (which only root
 * can pass), or else to the folder's owner. Rejects with BackupError `target`.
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
