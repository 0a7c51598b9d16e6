/**
 * Creates, opens and verifies backup repositories without a running server. Failures are BackupErrors.
 *
 * A repository in a folder is opened with `folderRepository`, and needs a `RepositoryCipher`, made from the
 * seal's backup key, only for its rows and audit log. A repository in a bucket is encrypted as a whole, and
 * so is a copy of that bucket in a folder. Either is an `ObjectStore`, which `bucketRepository` opens.
 */

import type { ObjectStore } from './repository/bucket.ts';
import type { RepositoryCipher } from './repository/cipher.ts';
import { folderRepository } from './repository/folder.ts';
import { withProgress } from './repository/progress.ts';
import type { VerifyResult } from './verify/repository.ts';

// Creating an empty repository.

export { newBackupId } from './repository/backup-id.ts';
export { initBucketRepository } from './repository/bucket.ts';
export { initRepository } from './repository/folder.ts';

// Opening a repository.

export { bucketRepository, type ObjectStore } from './repository/bucket.ts';
export { RepositoryCipher } from './repository/cipher.ts';
export { folderRepository } from './repository/folder.ts';
export type { WritableRepository } from './repository/repository.ts';
export { hasUnencryptedPoints } from './repository/unencrypted-points.ts';

// The copies that an off-site backup host has pulled.

export { isOffSiteRun, oldestTimeIn, openCopyOfBucket } from './repository/off-site-runs.ts';

// Copying last copies to a new repository.

export { carryOver } from './last-copies/carry.ts';

// Verification. Its code is loaded on demand, because most commands only open a repository.

export type { VerifyResult } from './verify/repository.ts';

/** Called with the number of bytes read so far. */
type Progress = (bytes: number) => void;

/**
 * Checks every retained file of a repository against its hash. `place` is the path of a folder, or an
 * encrypted repository, whose files are also authenticated. Damage is reported in the result.
 * With `cipher`, the result for a folder names the rows that it lacks.
 */
export async function verifyBackup(
  place: string | { readonly client: ObjectStore; readonly cipher: RepositoryCipher },
  progress: Progress,
  cipher?: RepositoryCipher,
): Promise<VerifyResult> {
  if (typeof place === 'string') {
    const { verifyRepository } = await import('./verify/repository.ts');
    return verifyRepository(withProgress({ ...folderRepository(place), cipher }, progress));
  }
  const { verifyBucket } = await import('./verify/bucket.ts');
  return verifyBucket(place.client, place.cipher, progress);
}

/** Checks the hashes of an encrypted repository's objects, and that no recovery point is missing. */
export async function verifyWithoutSeal(
  client: ObjectStore,
  progress: Progress,
): Promise<Pick<VerifyResult, 'points' | 'damage'>> {
  const { verifyCiphertext } = await import('./verify/bucket.ts');
  return verifyCiphertext(client, progress);
}
