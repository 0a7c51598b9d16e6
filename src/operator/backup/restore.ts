/**
 * Restores a backup into a new data folder, without a server: docs/backup.md. The folder gets its name only when it is
 * complete. It still needs the seal, which no backup contains. The first start checks the manifest's MAC and replays
 * later changes from the journal (finish-restore.ts).
 */

import { mkdir, readdir, rename, rm, stat } from 'node:fs/promises';
import { basename, dirname, join, resolve } from 'node:path';
import type { Clock } from '../../core/clock.ts';
import { hsmBackupsPath } from '../../hsm-host/files.ts';
import { JournalError } from '../../platform/audit/contract.ts';
import { readJournalFiles } from '../../platform/audit/journal/read-files.ts';
import { openDataFolder } from '../../platform/database/data-folder.ts';
import { replaceFileDurably, syncFolder } from '../../platform/database/durable-file.ts';
import { openUnverifiedRows } from '../../platform/database/sqlite/inspect.ts';
import { bucketTable } from '../../services/s3/index.ts';
import { JOURNAL_FOLDER, journalPath, nodePath, storePath } from '../data-files.ts';
import { type BucketWarning, planBuckets } from './bucket-plan.ts';
import { type CheckedBackup, checkBackup, checkFile } from './check.ts';
import { copyHashed } from './copy-file.ts';
import { BackupError } from './errors.ts';
import { checkJournal, journalUpTo, leafAt } from './journal-files.ts';
import { type Manifest, STORE_COPY } from './manifest.ts';
import { findObjectsAtRisk, type ObjectsAtRisk } from './objects-at-risk.ts';
import { readReplayState } from './replay-state.ts';
import { writeRestoreMark } from './restore-mark.ts';
import { findUnreplayed, type UnreplayedChange } from './unreplayed.ts';

export interface RestoreOptions {
  readonly backup: string;
  /** The data folder to restore into. It must be empty or not exist. */
  readonly data: string;
  /** A journal of the same server that has later entries than the backup. */
  readonly journal?: string;
  readonly clock: Clock;
  readonly progress?: (done: number, total: number) => void;
}
export interface Restored {
  /** Absolute. */
  readonly data: string;
  readonly manifest: Manifest;
  /** The number of entries in the restored journal. */
  readonly entries: number;
  /** Paths of HSM backups that were left out, because they are damaged or missing in the backup. */
  readonly damagedHsmBackups: readonly string[];
  /** Later changes that may have taken access away, and that the first start will not replay. */
  readonly unreplayed: readonly UnreplayedChange[];
  readonly objectsAtRisk: readonly ObjectsAtRisk[];
  /** Buckets that the first start will not bring to their owner's last settings. */
  readonly bucketWarnings: readonly {
    readonly Bucket: string;
    readonly Account: string;
    readonly Warning: BucketWarning;
  }[];
}

/** Checks a backup and copies it into a new data folder. If it rejects with BackupError, nothing was changed. */
export async function restoreBackup(options: RestoreOptions): Promise<Restored> {
  const data = resolve(options.data);
  await requireEmptyFolder(data);
  const read = await checkBackup(options.backup, options.progress);
  const { manifest } = read;
  const surviving =
    options.journal === undefined ? undefined : await checkSurviving(options.journal, manifest);
  const partial = join(dirname(data), `.${basename(data)}.restoring-${manifest.id}`);
  await rm(partial, { recursive: true, force: true });
  try {
    await openDataFolder(partial).catch((error: unknown) => {
      throw new BackupError('target', `no folder can be made beside ${data}: ${String(error)}`, error);
    });
    await copyFiles(options, read, partial, surviving);
    const warnings = await findWarnings(partial, manifest.journal.inStore);
    const survivingJournal = surviving !== undefined;
    await writeRestoreMark(partial, { ...read, restored: options.clock.now(), survivingJournal });
    // This replaces an empty folder, but fails for any other (rename(2)).
    await rename(partial, data).catch((error: NodeJS.ErrnoException) => {
      throw new BackupError('target', `${data} cannot be put in place (${error.code}): it is in use`, error);
    });
    await syncFolder(dirname(data));
    const { damagedHsmBackups } = read;
    return { data, manifest, entries: surviving ?? manifest.journal.end, damagedHsmBackups, ...warnings };
  } catch (error) {
    await rm(partial, { recursive: true, force: true });
    throw error;
  }
}

/** Predicts the result of replaying the journal from index `from`, so that the operator can act before the start. */
async function findWarnings(data: string, from: number) {
  const read = () => readJournalFiles(journalPath(data), { from });
  using rows = openUnverifiedRows(storePath(data));
  const { buckets } = await planBuckets(read(), (name) => rows.get(bucketTable, name));
  return {
    unreplayed: await findUnreplayed(read()),
    objectsAtRisk: await findObjectsAtRisk(rows, await readReplayState({ read }, from)),
    bucketWarnings: buckets.flatMap(({ stored, warnings }) =>
      warnings.map((Warning) => ({ Bucket: stored.id, Account: stored.value.account, Warning })),
    ),
  };
}

async function requireEmptyFolder(data: string): Promise<void> {
  const found = await stat(data).catch(() => undefined);
  const used = found !== undefined && (!found.isDirectory() || (await readdir(data)).length > 0);
  if (used)
    throw new BackupError(
      'target',
      `${data} exists and is not empty: a backup is restored into a new folder. Nothing was changed`,
    );
}

async function copyFiles(
  { backup, journal }: RestoreOptions,
  { manifest, damagedHsmBackups }: CheckedBackup,
  partial: string,
  surviving: number | undefined,
): Promise<void> {
  const folder = journalPath(partial);
  await mkdir(folder, { mode: 0o700 });
  await replaceFileDurably(nodePath(partial), `${manifest.journal.node}\n`, 0o600);
  await mkdir(hsmBackupsPath(partial), { mode: 0o700 });
  for (const file of manifest.files) {
    if (damagedHsmBackups.includes(file.path)) continue;
    const isStore = file.path === STORE_COPY;
    if (dirname(file.path) === JOURNAL_FOLDER && journal !== undefined) continue;
    const target = isStore ? storePath(partial) : join(partial, file.path);
    // The file may have been changed since it was checked.
    checkFile(backup, file, await copyHashed(join(backup, file.path), target));
  }
  if (journal !== undefined && surviving !== undefined) {
    for (const { name, size } of (await journalUpTo(journal, surviving)).files)
      await copyHashed(join(journal, name), join(folder, name), { size });
  }
  for (const each of [folder, hsmBackupsPath(partial), partial]) await syncFolder(each);
}

/**
 * Checks that a surviving journal is from the same server and contains the backup's last entry. Returns the index after
 * the journal's last entry.
 */
async function checkSurviving(journal: string, manifest: Manifest): Promise<number> {
  try {
    const found = await checkJournal(journal, true);
    const { node, end, lastLeaf } = manifest.journal;
    if (found.end < end)
      throw new BackupError(
        'mismatch',
        `the journal ${journal} ends at entry ${found.end}, the backup's at ${end}: restore without --journal, and ` +
          'its own is used',
      );
    if (found.first >= end)
      throw new BackupError(
        'mismatch',
        `the journal ${journal} begins at entry ${found.first}, after the end of the backup's: what was deleted and ` +
          'disabled between is not known. Restore a later backup',
      );
    if (found.node !== node || (await leafAt(journal, end - 1)) !== lastLeaf)
      throw new BackupError(
        'mismatch',
        `the journal ${journal} is not from the server that made this backup`,
      );
    return found.end;
  } catch (error) {
    if (error instanceof JournalError) throw new BackupError('mismatch', error.message, error);
    if ((error as NodeJS.ErrnoException).code === 'ENOENT')
      throw new BackupError('mismatch', `${journal} is not a journal`, error);
    throw error;
  }
}
