/**
 * Gives the CloudHSM service read access to the images (backups) of its HSM clusters in the backup
 * repository.
 */
import { ServiceError } from '@lockholm/base/errors';
import { FairQueue } from '@lockholm/base/scheduling/fair-queue';
import type { ImageRepository, StoredImage } from '@lockholm/cloudhsm';
import { readCopy } from './repository/copies.ts';
import type { Repository } from './repository/repository.ts';
import type { Backup } from './write/backup.ts';

const MAX_OPEN_READS = 2;
const refusal = () =>
  new ServiceError(
    'ThrottlingException',
    `An account may read ${MAX_OPEN_READS} images at a time. Try again later.`,
  );

export function imageRepository(
  backup: Backup,
  isOnDataDisk: () => boolean,
  refusesInOutage: () => boolean,
): ImageRepository {
  // Accounts can trigger these reads. Run one at a time, so that they cannot slow down the backup. `party` is
  // the caller whose turn the queue schedules.
  const reads = new FairQueue(1, { open: { max: MAX_OPEN_READS, refusal } });
  return {
    get images() {
      const { newest, leftImages = [] } = backup.state;
      const isSuperseded = (left: StoredImage) =>
        newest?.clusters.some(
          ({ clusterId, created }) => clusterId === left.clusterId && created >= left.created,
        );
      return newest && [...leftImages.filter((left) => !isSuperseded(left)), ...newest.clusters];
    },
    get isFailing() {
      return backup.state.problem !== undefined;
    },
    get isOnDataDisk() {
      return isOnDataDisk();
    },
    get refusesInOutage() {
      return refusesInOutage();
    },
    read: (party, copy, at, size) =>
      reads.run(party, () =>
        backup.read((repository) => readPart(repository, copy, at, size)).catch(() => undefined),
      ),
    probe: () => backup.probe(),
    wake: () => backup.wake(),
  };
}

/**
 * Returns `size` bytes of the repository file `copy`, starting at `at`. It reads the whole file, because the
 * checksum is at the end.
 */
async function readPart(repository: Repository, copy: string, at: number, size: number): Promise<Buffer> {
  const parts: Buffer[] = [];
  await readCopy(repository, copy, (chunk, offset) => {
    const part = chunk.subarray(Math.max(0, at - offset), Math.max(0, at + size - offset));
    if (part.length > 0) parts.push(part);
  });
  return Buffer.concat(parts);
}
