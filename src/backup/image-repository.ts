/** Lets CloudHSM see and read the images of its clusters in the repository. */
import { TaskQueue } from '../core/task-queue.ts';
import type { ImageRepository } from '../services/cloudhsm/index.ts';
import { readCopy } from './repository/copies.ts';
import type { Repository } from './repository/repository.ts';
import type { Backup } from './write/backup.ts';

export function imageRepository(backup: Backup, refusesInOutage: () => boolean): ImageRepository {
  // Tenants cause these reads, so only one at a time competes with the writer.
  const reads = new TaskQueue();
  return {
    get images() {
      return backup.state.newest?.clusters ?? [];
    },
    get refusesInOutage() {
      return refusesInOutage();
    },
    read: (copy, at, size) =>
      reads
        .run(() => backup.read((repository) => readPart(repository, copy, at, size)))
        .catch(() => undefined),
    wake: () => backup.wake(),
  };
}

/** Reads the whole copy, because its checksum is at its end. */
async function readPart(repository: Repository, copy: string, at: number, size: number): Promise<Buffer> {
  const parts: Buffer[] = [];
  await readCopy(repository, copy, (chunk, offset) => {
    const part = chunk.subarray(Math.max(0, at - offset), Math.max(0, at + size - offset));
    if (part.length > 0) parts.push(part);
  });
  return Buffer.concat(parts);
}
