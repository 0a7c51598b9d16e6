import type { RecoveryPoint } from '../repository/recovery-point.ts';
import type { RepositoryAccess } from '../repository/removals.ts';
import { numberedName } from '../repository/repository.ts';
import type { BackupSource } from './source.ts';

const IMAGE_COPY = /^clusters\/\d{12}-backup-\w+$/;

/**
 * Copies the images (backups) of HSMs on other machines for the recovery point `number`. An on-demand backup
 * skips them: those HSMs survive the loss of the server, and a tenant could not restore from an on-demand
 * backup.
 */
export function takeRemoteImages(
  source: BackupSource,
  repository: RepositoryAccess,
  clusters: RecoveryPoint['clusters'],
  number: number,
): Promise<RecoveryPoint['clusters']> {
  // Keep these images across a rotation of the seal, because the image of a lost machine cannot be made
  // again. The last recovery point cannot be authenticated then, but the tenant's secrets authenticate each
  // image.
  const known = clusters.filter(({ remote, copy }) => remote && IMAGE_COPY.test(copy));
  return source.clusters.takeRemote(known, async (image, bytes) => {
    const copy = numberedName('clusters', number, image.backupId);
    await repository.copy(copy, bytes);
    return { ...image, copy };
  });
}
