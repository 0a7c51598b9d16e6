/** Makes `lockholm init` refuse the data of a development version, before it writes the first file. */

import { join } from 'node:path';
import { refuseDevelopmentBackup } from '@lockholm/backup/repositories';
import { refuseDevelopmentHsmHome } from '@lockholm/keys/hsm-host/home';
import { refuseSealOfOtherVersion } from '@lockholm/keys/seal/other-version';
import { BucketClient } from '@lockholm/platform/bucket/client';
import { StoreError } from '@lockholm/platform/database/contract';
import { refuseDevelopmentServer } from '@lockholm/platform/database/development-folder';
import { connectToStore } from '@lockholm/platform/database/postgres/connect';
import { backupBucket } from '@lockholm/settings/backup';
import type { Settings } from '@lockholm/settings/settings';
import { SEAL_COPY } from './recovery-folder.ts';

/**
 * Rejects if a development version wrote the data folder, the folder of the HSMs' files, the database, the
 * backup or the object storage that the settings name. It only reads. Whatever cannot be reached passes,
 * because the step that needs it reports the cause.
 */
export async function refuseDevelopmentData(settings: Settings): Promise<void> {
  const { data, store, backup } = settings;
  refuseDevelopmentServer(data);
  refuseDevelopmentHsmHome(settings);
  if (backup !== null) await refuseDevelopmentBackup(backupBucket(settings) ?? backup);
  if (store !== null) await refuseDevelopmentDatabase(store, settings);
  if (settings.objects !== null) await refuseDevelopmentObjects(settings);
}

async function refuseDevelopmentDatabase(url: string, { storePasswordFile }: Settings): Promise<void> {
  const { isNewDatabase } = await import('@lockholm/platform/database/postgres');
  await connectToStore(url, storePasswordFile, isNewDatabase).catch((error: unknown) => {
    if (error instanceof StoreError && error.code === 'development') throw error;
  });
}

async function refuseDevelopmentObjects(settings: Settings): Promise<void> {
  const { contentBucketOf, OtherFormatError, refuseOtherFormat } = await import('@lockholm/s3');
  const bucket = contentBucketOf(settings);
  if (bucket === undefined) return;
  const client = new BucketClient(bucket, { attempts: 1 });
  try {
    await refuseOtherFormat(client);
  } catch (error) {
    if (error instanceof OtherFormatError) throw error;
  } finally {
    client.close();
  }
}

/**
 * Throws SealError if the copy of the seal shows that another version wrote the recovery folder. Call
 * it before the folder's settings are read, because this version may not know all of them.
 */
export function refuseDevelopmentRecoveryFolder(folder: string): void {
  refuseSealOfOtherVersion(join(folder, SEAL_COPY));
}
