/**
 * Restores one recovery point into a new data folder, without a server. It needs the seal to decrypt the
 * rows and the audit log (unseal.ts).
 *
 * A server must never start on half a restore, so the work is done in a temporary folder, which is renamed at
 * the end. The steps are:
 *
 * 1. Choose the recovery point, and the snapshot and earlier points that lead to it (plan.ts).
 * 2. Apply those in order, which gives the database rows and the audit log.
 * 3. Copy the objects, volumes and HSM backups that belong to that point (fill-folder.ts).
 * 4. Write the *pending restore*, a file that tells the first start to complete the restore
 *    (pending-restore.ts).
 *
 * Only the snapshot and the points after it must be intact. Other damage is reported as a loss.
 *
 * No engine runs here, so only hashes are checked. The pending restore carries the MACs of the archives to
 * the first start, which verifies them before it serves any request.
 */

import { existsSync } from 'node:fs';
import { mkdir, readdir, rename, rm, stat, writeFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import { messageOf } from '@lockholm/base/errors';
import { pendingRestorePath } from '@lockholm/base/files/data-files';
import { openDataFolder, refuseUnknownFolder } from '@lockholm/base/files/data-folder';
import { syncFolder } from '@lockholm/base/files/durable-file';
import { ignoreMissing } from '@lockholm/base/files/missing-files';
import { isDiskFull } from '@lockholm/base/outage';
import { canonicalJson } from '@lockholm/base/text/canonical-json';
import { requireEmpty } from '@lockholm/platform/database/restore';
import { BackupError } from '../errors.ts';
import { refuseUnknownRepository } from '../repository/identity-check.ts';
import { fillFolder, repositoryOf } from './fill-folder.ts';
import { explainFullDisk } from './full-disk.ts';
import type { RestoreOptions, RestoreResult } from './options.ts';
import { lockPartialFolder, partialFolder } from './partial-folder.ts';
import { TargetBucket } from './target-bucket.ts';
import { syncTree } from './target-files.ts';
import { findLoadedRestore, moveRows } from './target-store.ts';
import { TargetVolumes } from './target-volumes.ts';

const UNKNOWN_LOSSES =
  'the list of what the interrupted restore lacked: lockholm admin scrub names such objects';

/**
 * Restores a backup. If it rejects, nothing was changed, because the folder is renamed only when it is
 * complete. There are two exceptions, in which the partial folder is kept for the next run, as after a crash:
 * the rows may have been committed to `database`, or `objectBucket` cannot be emptied.
 */
export const restoreBackup = (options: RestoreOptions): Promise<RestoreResult> =>
  restoreAtomically(options).catch(explainFullDisk(options));

async function restoreAtomically(options: RestoreOptions): Promise<RestoreResult> {
  const { data, database } = options;
  // An interrupted restore of an unknown version must be neither completed nor discarded.
  refuseUnknownFolder(partialFolder(data));
  await refuseUnknownRepository(repositoryOf(options));
  const found = await stat(data).catch(ignoreMissing);
  if (found !== undefined && (!found.isDirectory() || (await readdir(data)).length > 0))
    throw new BackupError(
      'target',
      `${data} exists and is not empty: a backup is restored into a new folder. Nothing was restored`,
    );
  using _lock = lockPartialFolder(data);
  const partial = partialFolder(data);
  const loaded = database && (await findLoadedRestore(partial, database));
  if (loaded) {
    await renameDurably(partial, data);
    return { pendingRestore: loaded, losses: [UNKNOWN_LOSSES] };
  }
  if (database) await requireEmpty(database, database.name);
  using bucket = options.objectBucket && new TargetBucket(options.objectBucket, partial, options.onOutage);
  await bucket?.discardInterrupted(partial);
  await rm(partial, { recursive: true, force: true });
  await mkdir(partial, { mode: 0o700 });
  let volumes: TargetVolumes | undefined;
  try {
    if (options.volumeData !== undefined) volumes = await TargetVolumes.open(options.volumeData, data);
    await openDataFolder(partial);
    const restored = await fillFolder(options, partial, bucket, volumes);
    await writeFile(pendingRestorePath(partial), `${canonicalJson(restored.pendingRestore)}\n`, {
      mode: 0o600,
    });
    await syncTree(partial);
    await volumes?.finish();
    if (database) await moveRows(partial, database, restored.pendingRestore).catch(blameDatabase);
    await renameDurably(partial, data);
    return restored;
  } catch (error) {
    // A database that does not answer may have committed the rows.
    if (database && (await findLoadedRestore(partial, database).catch(() => true)))
      throw new BackupError(
        'target',
        `${messageOf(error)}\nThe database ${database.name} may already have the restored rows, which need the files in ${partial}. Keep both, fix the error, and repeat the command`,
      );
    if (await discard(partial, bucket, volumes)) throw error;
    throw new BackupError(
      'target',
      `${messageOf(error)}\n${options.objectBucket?.url} could not be emptied. Repeat the command, which empties it first. Otherwise, empty that prefix, and remove ${partial}`,
    );
  }
}

/**
 * Removes what a failed restore has written. Returns false if the bucket cannot be emptied. The partial
 * folder is then kept, because only its marker lets the next run recognize the prefix as its own.
 */
async function discard(partial: string, bucket?: TargetBucket, volumes?: TargetVolumes): Promise<boolean> {
  if (!existsSync(partial)) return true;
  const isEmptied = (await bucket?.discard()) ?? true;
  try {
    await volumes?.discard();
  } finally {
    if (isEmptied) await rm(partial, { recursive: true, force: true });
  }
  return isEmptied;
}

/** A handler for `catch` that keeps a full database from being reported as a full data folder. */
function blameDatabase(error: unknown): never {
  throw isDiskFull(error) ? new BackupError('target', messageOf(error)) : error;
}

/** Renames the folder durably. rename(2) replaces an empty target, but fails if the target has any files. */
async function renameDurably(partial: string, data: string): Promise<void> {
  await rename(partial, data);
  await syncFolder(dirname(data));
}
