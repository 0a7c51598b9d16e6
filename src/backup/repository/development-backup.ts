/** Checks a backup before a command that needs it writes anything, or asks for the seal. */
import { BucketClient } from '@lockholm/platform/bucket/client';
import type { BucketSettings } from '@lockholm/platform/bucket/settings';
import { folderReader } from './folder-reader.ts';
import { refuseDevelopmentBucket, refuseDevelopmentRepository } from './identity.ts';

/**
 * Rejects with BackupError `development` if a development version wrote the backup in this folder or bucket.
 * A backup that cannot be read passes, because the code that uses it reports the cause.
 */
export async function refuseDevelopmentBackup(place: string | BucketSettings): Promise<void> {
  if (typeof place === 'string') return refuseDevelopmentRepository(folderReader(place), place);
  const client = new BucketClient(place, { attempts: 1 });
  await refuseDevelopmentBucket(client).finally(() => client.close());
}
