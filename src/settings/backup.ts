/** Checks and combines the settings of the backup, which rows/backup.ts declares. */
import { proxiesIn } from '@lockholm/base/net/proxy';
import { type BucketSettings, isBucketUrl } from '@lockholm/platform/bucket/settings';
import type { Settings } from './table.ts';

/** Returns a message for each invalid combination of these settings. */
export function backupSettingProblems({
  backup,
  backupEndpoint,
  objects,
  objectsEndpoint,
}: Settings): readonly string[] {
  if (!backup || !isBucketUrl(backup)) return [];
  if (backupEndpoint === null)
    return [`backup-endpoint must name the store of ${backup}, such as https://s3.eu-west-1.amazonaws.com`];
  const overlaps = `${backup}/`.startsWith(`${objects}/`) || `${objects}/`.startsWith(`${backup}/`);
  return overlaps && backupEndpoint === objectsEndpoint
    ? ['backup and objects need separate prefixes, and are best kept in separate stores']
    : [];
}

/**
 * Returns the connection settings of the backup repository's bucket, or undefined if it is not in a bucket.
 */
export function backupBucket(settings: Settings): BucketSettings | undefined {
  const { backup: url, backupEndpoint: endpoint, backupCa: ca, backupCredentials: credentials } = settings;
  return url !== null && endpoint !== null && isBucketUrl(url)
    ? { url, endpoint, ca, credentials, proxies: proxiesIn(settings) }
    : undefined;
}
