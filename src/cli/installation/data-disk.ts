/** Finds out whether a file is on the same disk as the server's data. */
import { shareDisk } from '@lockholm/base/files/disks';
import { isBucketUrl } from '@lockholm/platform/bucket/settings';
import type { Settings } from '@lockholm/settings/settings';

/**
 * Returns a folder that is on the same disk as `path`, and whose data could be decrypted with the seal (the
 * file that protects the root key). Returns undefined if there is no such folder. The data folder of a
 * high-availability node does not count, because its keys are in PostgreSQL.
 */
export function findDataBeside(
  path: string,
  { data, hsmFiles, store, backup }: Settings,
): string | undefined {
  const folders = [
    ...(store === null ? [data, hsmFiles ?? data] : []),
    ...(backup === null || isBucketUrl(backup) ? [] : [backup]),
  ];
  return folders.find((folder) => shareDisk(path, folder));
}
