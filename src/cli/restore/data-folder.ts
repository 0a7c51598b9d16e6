/**
 * Restores a backup into a new data folder or an empty PostgreSQL database, without setting up the machine.
 */

import { dirname, resolve } from 'node:path';
import {
  bucketRepository,
  isOffSiteRun,
  type ObjectStore,
  type RepositoryCipher,
} from '@lockholm/backup/repositories';
import type { RestoreOptions, RestoreResult } from '@lockholm/backup/restore';
import { checkStoreHosts, type StoreHostSettings } from '@lockholm/operator/unlisted-hosts';
import { isBucketUrl } from '@lockholm/platform/bucket/settings';
import { connectToStore } from '@lockholm/platform/database/postgres/connect';
import type { Settings } from '@lockholm/settings/settings';
import { findKnownTheft } from '../setup/recovery-folder.ts';
import { announceOutage } from '../terminal/outage.ts';
import { printNotice } from '../terminal/output.ts';

/** A backup, with access to the seal that decrypts it. */
export interface RestoreSource {
  /** The path of a folder, or s3://BUCKET/PREFIX. */
  readonly location: string;
  /** Opens a bucket, or a copy of a bucket. Returns undefined for an ordinary repository in a folder. */
  openEncrypted(): Promise<ObjectStore | undefined>;
  /** Returns the cipher of an encrypted repository. */
  openCipher(): Promise<RepositoryCipher>;
  /** Returns the path of the seal, or undefined if the seal is on a key host. */
  findSeal(): string | undefined;
  readonly openSeal: NonNullable<RestoreOptions['openSeal']>;
}

/** The time to restore to, and the folders, database and bucket that receive the data. */
type RestoreTarget = Pick<RestoreOptions, 'at' | 'data' | 'objectBucket' | 'volumeData'> &
  Pick<Settings, 'store' | 'storePasswordFile'>;

/** Receives the progress and the result of a restore. */
export interface RestoreListener extends Required<Pick<RestoreOptions, 'chosen' | 'progress'>> {
  /** Called when reading has ended, even if it has failed. */
  readonly readingEnded: () => void;
  /** Called when the data is restored, before the database is closed. `seal` is the path of the seal. */
  readonly restored: (result: RestoreResult, seal: string | undefined) => Promise<void>;
}

/** Restores a backup, and reports to `listener`. `restoreBackup` describes what a failure leaves behind. */
export async function restoreDataFolder(
  source: RestoreSource,
  { store, storePasswordFile, ...target }: RestoreTarget,
  listener: RestoreListener,
): Promise<void> {
  const { location } = source;
  // The backup is opened first, because connecting creates the tables of a new database.
  const encrypted = await source.openEncrypted();
  await using closing = new AsyncDisposableStack();
  const postgres =
    store === null
      ? undefined
      : closing.adopt(await connectToRestore(store, storePasswordFile), (open) => open.close());
  const seal = source.findSeal();
  const repository = encrypted && bucketRepository(encrypted, await source.openCipher());
  // These modules are imported late because they load the services, which other commands do not need.
  const { restoreBackup } = await import('@lockholm/backup/restore');
  const { allTables } = await import('@lockholm/operator/subsystems');
  const result = await restoreBackup({
    ...target,
    backup: encrypted?.url ?? resolve(location),
    repository,
    isCopy: !isBucketUrl(location) && (encrypted !== undefined || isOffSiteRun(location)),
    knownTheft: seal === undefined ? undefined : findKnownTheft(dirname(seal)),
    keepsRetention: true,
    tables: allTables,
    database: postgres?.database,
    // A bucket has its cipher already, and opens only with the right seal.
    ...(encrypted === undefined && { openSeal: source.openSeal }),
    progress: listener.progress,
    chosen: listener.chosen,
    onOutage: announceOutage,
    isResumable: isBucketUrl(location),
  }).finally(listener.readingEnded);
  await listener.restored(result, seal);
}

/** Names the restored external key stores whose hosts the settings do not list. */
export async function showUnlistedHosts(settings: StoreHostSettings): Promise<void> {
  for (const { advice } of await checkStoreHosts(settings)) printNotice(advice);
}

/** Opens the database that a restore fills, and creates its schema. */
export const connectToRestore = (url: string, passwordFile: string | null) =>
  connectToStore(url, passwordFile, async (address) =>
    (await import('@lockholm/platform/database/postgres')).openPostgresStore(address),
  );
