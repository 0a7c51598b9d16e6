/**
 * The files of the HSMs of a data folder (docs/internals/formats/hsm-store.md). The host opens them, because
 * an HSM's sandbox can neither open nor sync a file.
 */
import {
  closeSync,
  constants,
  existsSync,
  fstatSync,
  mkdirSync,
  openSync,
  rmSync,
  statSync,
  writeSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { syncFolder } from '../seal/file/sync-folder.ts';

/** Returns the folder that contains one subfolder of four files for each HSM. */
export const hsmsPath = (data: string): string => join(data, 'hsm');
/**
 * Returns the folder of rollback marks. It is separate, so that restoring old HSM files leaves the marks
 * intact.
 */
export const hsmMarksPath = (data: string): string => join(data, 'hsm-marks');
export const HSM_BACKUPS_FOLDER = 'hsm-backups';
/**
 * The id of a backup that is copied into a backup of the server and then removed. Tenants cannot restore it.
 */
export const IMAGE_BACKUP_ID = 'backup-imageinprogress';
/** Returns the folder that contains one file for each backup, named by its id. */
export const hsmBackupsPath = (data: string): string => join(data, HSM_BACKUPS_FOLDER);

/** Returns the folders that the host writes to. */
export const hsmFolders = (data: string) => [
  { id: 'hsm', folder: hsmsPath(data) },
  { id: 'hsm-marks', folder: hsmMarksPath(data) },
  { id: 'hsm-backups', folder: hsmBackupsPath(data) },
];

const names = ['log', 'slot-a', 'slot-b', 'audit'] as const;
/** File descriptors, in the order of keys/hsm/protocol/ipc.ts, `descriptors`. */
export type HsmFiles = readonly [log: number, slotA: number, slotB: number, audit: number];

const FLAGS = constants.O_RDWR | constants.O_CREAT | constants.O_DSYNC | constants.O_NOFOLLOW;
const PRIVATE_FILE = 0o600;
const PRIVATE_FOLDER = 0o700;
const CHUNK = 1024 * 1024;

const folderOf = (data: string, hsmId: string): string => join(hsmsPath(data), hsmId);

/** Whether the data folder has a store of the HSM. */
export const hasHsmStore = (data: string, hsmId: string): boolean =>
  ['slot-a', 'slot-b'].some((name) => existsSync(join(folderOf(data, hsmId), name)));

/**
 * Returns the size of the HSM's files in bytes. A file that cannot be reached counts as empty; the HSM
 * reports that.
 */
export function hsmFileBytes(data: string, hsmId: string): number {
  return names.reduce((sum, name) => {
    try {
      return sum + statSync(join(folderOf(data, hsmId), name)).size;
    } catch {
      return sum;
    }
  }, 0);
}

/** Opens the HSM's files, durably creating any that are missing. The caller closes the descriptors. */
export function openHsmFiles(data: string, hsmId: string): HsmFiles {
  const folder = folderOf(data, hsmId);
  mkdirSync(folder, { recursive: true, mode: PRIVATE_FOLDER });
  const opened: number[] = [];
  try {
    for (const name of names) opened.push(openSync(join(folder, name), FLAGS, PRIVATE_FILE));
    for (const each of [folder, dirname(folder), data]) syncFolder(each);
  } catch (error) {
    closeAll(opened);
    throw error;
  }
  return opened as unknown as HsmFiles;
}

export function closeAll(files: readonly number[]): void {
  for (const fd of files) closeSync(fd);
}

/** Overwrites the files, then removes them. The HSM's process MUST have ended. */
export function eraseHsmFiles(data: string, hsmId: string): void {
  const folder = folderOf(data, hsmId);
  const files = openHsmFiles(data, hsmId);
  try {
    for (const fd of files) overwrite(fd);
  } finally {
    closeAll(files);
  }
  rmSync(folder, { recursive: true });
  syncFolder(dirname(folder));
}

function overwrite(fd: number): void {
  const { size } = fstatSync(fd);
  const zeros = Buffer.alloc(Math.min(size, CHUNK));
  for (let at = 0; at < size; ) at += writeSync(fd, zeros, 0, Math.min(zeros.length, size - at), at);
}
