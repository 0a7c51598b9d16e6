/**
 * Checks that a backup is complete and matches its manifest, without a server and without a seal. Only an unsealed
 * engine has the key of the manifest's MAC. So the first start after a restore checks whether manifest and files were
 * changed together.
 */
import { existsSync } from 'node:fs';
import { readdir, readFile } from 'node:fs/promises';
import { dirname, join, relative } from 'node:path';
import { HSM_BACKUPS_FOLDER } from '../../hsm-host/files.ts';
import { JournalError } from '../../platform/audit/contract.ts';
import { StoreError } from '../../platform/database/contract.ts';
import { inspectStore } from '../../platform/database/sqlite/inspect.ts';
import { JOURNAL_FOLDER } from '../../platform/files/data-files.ts';
import { decodeState } from '../../seal/domain-keys/state-row.ts';
import { BackupError, damagedBackup } from '../errors.ts';
import { type Copied, hashFile } from './copy-file.ts';
import { checkJournal, leafAt } from './journal-files.ts';
import {
  type BackupFile,
  MAC_FILE,
  MANIFEST_FILE,
  type Manifest,
  parseManifest,
  STORE_COPY,
} from './manifest.ts';

export interface ReadBackup {
  readonly manifest: Manifest;
  /** The manifest exactly as stored, which is what the MAC covers. */
  readonly bytes: Buffer;
  /** Hex. */
  readonly mac: string;
}
export interface CheckedBackup extends ReadBackup {
  /** Paths of the HSM backups in it that are damaged or missing. Everything else can be restored without them. */
  readonly damagedHsmBackups: readonly string[];
}

/** Reads the manifest and its MAC, without verifying the MAC. Rejects with BackupError. */
export async function readBackup(backup: string): Promise<ReadBackup> {
  const read = (name: string): Promise<Buffer> =>
    readFile(join(backup, name)).catch((error: NodeJS.ErrnoException) => {
      if (error.code !== 'ENOENT' && error.code !== 'ENOTDIR')
        throw new BackupError('unavailable', `${join(backup, name)} cannot be read: ${error.code}`, error);
      throw new BackupError('damaged', `${backup} is not a backup: it has no ${name}`, error);
    });
  const bytes = await read(MANIFEST_FILE);
  const mac = (await read(MAC_FILE)).toString().trim();
  if (!/^[0-9a-f]{66}$/.test(mac)) throw damagedBackup(backup, `${MAC_FILE} is not a MAC`);
  return { manifest: parseManifest(bytes, backup), bytes, mac };
}

/**
 * Checks every file against the manifest. Rejects with BackupError at the first damaged file, but only lists damaged
 * HSM backups. `progress` receives the number of bytes read and the total.
 */
export async function checkBackup(
  backup: string,
  progress: (done: number, total: number) => void = () => {},
): Promise<CheckedBackup> {
  const read = await readBackup(backup);
  const { files } = read.manifest;
  await checkNames(backup, files);
  const total = files.reduce((sum, { size }) => sum + size, 0);
  const damagedHsmBackups: string[] = [];
  let done = 0;
  const reportProgress = (bytes: number): void => {
    done += bytes;
    progress(done, total);
  };
  for (const file of files) {
    try {
      checkFile(backup, file, await hashFile(join(backup, file.path), { progress: reportProgress }));
    } catch (error) {
      if (!isHsmBackup(file.path)) throw error;
      damagedHsmBackups.push(file.path);
    }
  }
  await checkContents(backup, read.manifest);
  return { ...read, damagedHsmBackups };
}

const isHsmBackup = (path: string): boolean => dirname(path) === HSM_BACKUPS_FOLDER;

/** Throws BackupError `damaged` unless the file's size and hash match the manifest. */
export function checkFile(backup: string, { path, size, sha256 }: BackupFile, found: Copied): void {
  if (found.size !== size)
    throw damagedBackup(backup, `${path} has ${found.size} bytes, and had ${size} when it was made`);
  if (found.sha256 !== sha256) throw damagedBackup(backup, `${path} does not match its hash in the manifest`);
}

/** Ignores empty folders, because copying tools add or omit them. */
async function checkNames(backup: string, files: readonly BackupFile[]): Promise<void> {
  const expected = new Set([MANIFEST_FILE, MAC_FILE, ...files.map(({ path }) => path)]);
  const entries = await readdir(backup, { recursive: true, withFileTypes: true });
  const names = new Set(
    entries
      .filter((entry) => !entry.isDirectory())
      .map(({ parentPath, name }) => relative(backup, join(parentPath, name))),
  );
  const foreign = [...names].find((name) => !expected.has(name));
  if (foreign !== undefined) throw damagedBackup(backup, `${foreign} is not part of it`);
  const missing = [...expected].find((name) => !names.has(name) && !isHsmBackup(name));
  if (missing !== undefined) throw damagedBackup(backup, `${missing} is missing`);
}

/** Checks the content too, because the server may have been damaged when the backup was made. */
async function checkContents(backup: string, { store, journal, domain }: Manifest): Promise<void> {
  const mismatch = (what: string) => damagedBackup(backup, `its ${what} does not match its manifest`);
  try {
    const found = inspectStore(join(backup, STORE_COPY), true);
    const state = found.domain && decodeState(found.domain);
    if (found.position !== store.position || found.schema !== store.schema || state?.epoch !== domain.epoch)
      throw mismatch('store');
    const folder = join(backup, JOURNAL_FOLDER);
    const { node, first, end } = await checkJournal(folder, false);
    if (node !== journal.node || first !== journal.first || end !== journal.end) throw mismatch('journal');
    if ((await leafAt(folder, end - 1)) !== journal.lastLeaf) throw mismatch('journal');
  } catch (error) {
    if (error instanceof StoreError && error.code === 'newer-schema')
      throw new BackupError('newer', error.message, error);
    if (error instanceof StoreError || error instanceof JournalError)
      throw damagedBackup(backup, error.message);
    throw error;
  }
}

/** Whether a folder is a backup in the format of earlier versions. */
export const isLegacyBackup = (folder: string): boolean => existsSync(join(folder, MANIFEST_FILE));
