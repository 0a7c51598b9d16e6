/** Finds out whether a file is on the same disk as the server's data. */
import { shareDisk } from '../../base/files/disks.ts';
import { isBucketUrl } from '../../server/platform/bucket/settings.ts';
import type { Settings } from '../../server/settings/settings.ts';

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
