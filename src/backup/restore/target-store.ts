/**
 * Restores into PostgreSQL, in two steps. The restore command loads the database rows. It cannot load the
 * audit log, because authenticating the log needs the seal, and the database is not trusted to keep an
 * unauthenticated log. So the audit log stays in a data folder, and the first node that starts there imports
 * it.
 */

import { rm } from 'node:fs/promises';
import { moveBundles } from '@lockholm/audit-tree/tree/bundle-store';
import { databasePath, TILES_FOLDER } from '@lockholm/base/files/data-files';
import { hasVolumeHost, listDisks } from '@lockholm/ebs';
import type { Database } from '@lockholm/platform/database/postgres';
import { lastRestore, loadRows } from '@lockholm/platform/database/restore';
import { openUnverifiedRows } from '@lockholm/platform/database/sqlite/inspect';
import { openSqliteStore } from '@lockholm/platform/database/sqlite/store';
import { generationOf } from '@lockholm/s3';
import { BackupError, ignoreDamage } from '../errors.ts';
import type { RecoveryPoint } from '../repository/recovery-point.ts';
import type { RequiredContent } from './content.ts';
import { isOfSingleServer, type PendingRestore, readPendingRestore } from './pending-restore.ts';

/** Rejects with BackupError if the backup has anything that only a data folder can hold. */
export async function requireNoLocalData(
  { clusters, staleClusters }: RecoveryPoint,
  wanted: RequiredContent,
  folder: string,
  { hasBucket, hasVolumeFolder }: Readonly<Record<'hasBucket' | 'hasVolumeFolder', boolean>>,
): Promise<void> {
  const refuse = (what: string, advice: string) =>
    new BackupError('target', `the backup has ${what}, and nodes keep nothing on disk. ${advice}`);
  const remove = (what: string) =>
    `Restore it into a folder, or delete ${what} on the server first (docs/deployment/high-availability.md)`;
  const [cluster] = [...clusters.filter(({ remote }) => remote === undefined), ...staleClusters];
  if (cluster)
    throw refuse(`HSMs of the server's own machine (${cluster.clusterId})`, remove('those clusters'));
  using rows = openUnverifiedRows(databasePath(folder));
  const [disk] = await listDisks(rows);
  if (disk && !hasVolumeFolder && !(await hasVolumeHost(rows)))
    throw refuse(`volumes or snapshots (${disk.id})`, 'Name a folder for a volume host with --volume-data');
  for (const [, ref] of wanted.entries('')) {
    if (ref.path.startsWith(`${TILES_FOLDER}/`)) continue;
    if (generationOf(ref) === undefined) throw refuse(`the file of ${ref.row}`, remove('that'));
    if (!hasBucket)
      throw refuse(
        'objects',
        'Name a bucket for them with --objects, --objects-endpoint and --objects-credentials. A restore does not take these from the settings',
      );
  }
}

/**
 * Moves the rows and the tiles (the hashes of the audit log's Merkle tree) of a restored folder into an empty
 * database.
 */
export async function moveRows(folder: string, database: Database, { id }: PendingRestore): Promise<void> {
  await using closing = new AsyncDisposableStack();
  closing.defer(() => removeRows(folder));
  const store = closing.adopt(await openSqliteStore(databasePath(folder)), (open) => open.close());
  await moveBundles(folder, database);
  await loadRows(
    database,
    closing.adopt(await store.readSnapshot(), (readSnapshot) => readSnapshot.close()),
    id,
  );
}

async function removeRows(folder: string): Promise<void> {
  for (const suffix of ['', '-wal', '-shm']) await rm(databasePath(folder) + suffix, { force: true });
}

/**
 * If a restore was killed after `moveRows` had committed, cleans up its folder and returns the description of
 * that restore.
 */
export async function findLoadedRestore(
  folder: string,
  database: Database,
): Promise<PendingRestore | undefined> {
  const pendingRestore = await readPendingRestore(folder).catch(ignoreDamage);
  if (pendingRestore === undefined || (await lastRestore(database))?.id !== pendingRestore.id)
    return undefined;
  await removeRows(folder);
  return pendingRestore;
}

/**
 * Returns whether another node has yet to complete a restore of the database. Rejects with BackupError if the
 * data folder belongs to the restore of another database.
 */
export async function awaitsRestore(data: string, database: Database | undefined): Promise<boolean> {
  const pendingRestore = await readPendingRestore(data);
  const last = database && (await lastRestore(database));
  if (pendingRestore === undefined) return last?.isComplete === false;
  if (database === undefined ? isOfSingleServer(pendingRestore) : last?.id === pendingRestore.id)
    return false;
  throw new BackupError(
    'target',
    `${data} completes the restore of another database: start it with the --store that it was restored with`,
  );
}
